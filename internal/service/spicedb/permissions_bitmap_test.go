package spicedb_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/RoaringBitmap/roaring/v2/roaring64"
	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// TestBitmaps looks up ids as a bitmap, and refuses what is not a number.
func TestBitmaps(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(servertest.SetsSchema)
	h.Write("document:7#viewer@user:ana", "document:17592186044415#viewer@user:ana", "document:9#viewer@user:ana[limit]", "document:1#viewer@user:bo",
		"document:007#viewer@user:cy", "document:17592186044416#viewer@user:dee", "document:plan#viewer@user:eve")
	client := materialize.NewRoaringLookupResourcesServiceClient(h.Conn)
	ask := func(user string) ([]uint64, error) {
		resp, err := client.ExperimentalRoaringLookupResources(t.Context(), &materialize.ExperimentalRoaringLookupResourcesRequest{
			Consistency: servertest.FullyConsistent, ResourceObjectType: "document", Permission: "view", Subject: servertest.Subject(t, "user:"+user),
		})
		if err != nil {
			return nil, err
		}
		ids := roaring64.New()
		if err := ids.UnmarshalBinary(resp.Bitmap); err != nil {
			t.Fatal(err)
		}
		if resp.Cardinality != ids.GetCardinality() || resp.AtRevision.GetToken() == "" {
			t.Errorf("%s: %v", user, resp)
		}
		return ids.ToArray(), nil
	}
	for user, want := range map[string][]uint64{"ana": {7, 1<<44 - 1}, "bo": {1}, "nobody": nil} {
		if got, err := ask(user); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %v, %v, want %v", user, got, err, want)
		}
	}
	for user, id := range map[string]string{"cy": "document:007", "dee": "document:17592186044416", "eve": "document:plan"} {
		if _, err := ask(user); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), id) {
			t.Errorf("%s: %v, want a refusal that names %s", user, err, id)
		}
	}
}

// TestCountsByFilter leaves out what has expired.
func TestCountsByFilter(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(servertest.SetsSchema)
	h.Write("folder:a#viewer@user:ana", "folder:b#viewer@user:ana[expiration:2026-01-01T00:00:00Z]", "document:a#viewer@user:ana")
	client := materialize.NewRelationshipsServiceClient(h.Conn)
	for resourceType, want := range map[string]uint64{"folder": 1, "document": 1, "group": 0} {
		resp, err := client.ExperimentalCountRelationshipsByFilter(t.Context(), &materialize.ExperimentalCountRelationshipsByFilterRequest{
			RelationshipFilter: &v1.RelationshipFilter{ResourceType: resourceType},
		})
		if err != nil || resp.RelationshipCount != want || resp.ReadAt.GetToken() == "" {
			t.Errorf("%s: %v, %v, want %d", resourceType, resp, err, want)
		}
	}
	if _, err := client.ExperimentalCountRelationshipsByFilter(t.Context(), &materialize.ExperimentalCountRelationshipsByFilterRequest{}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("without a filter: %v", err)
	}
}
