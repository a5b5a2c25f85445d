package spicedb_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// TestRoundedNumbers checks doubles beyond 2^53, which may have been rounded. They
// must be refused for an integer parameter, in checks, stored contexts and guards.
// As text they are exact, and as doubles they are accepted.
func TestRoundedNumbers(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(`caveat same(want int, got int) { want == got }
		caveat less(size double) { size < 1e18 }
		definition user {}
		definition doc {
			relation viewer: user with same
			relation weigher: user with less
		}`)
	h.Write(`doc:a#viewer@user:ann[same:{"want":"9007199254740993"}]`, `doc:a#weigher@user:ann[less]`)
	ctx := context.Background()
	check := func(permission, name string, v *structpb.Value) (v1.CheckPermissionResponse_Permissionship, error) {
		resp, err := h.Permissions.CheckPermission(ctx, &v1.CheckPermissionRequest{
			Consistency: servertest.FullyConsistent, Resource: servertest.Object(t, "doc:a"), Permission: permission, Subject: servertest.Subject(t, "user:ann"),
			Context: &structpb.Struct{Fields: map[string]*structpb.Value{name: v}},
		})
		return resp.GetPermissionship(), err
	}
	const allow = v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION
	refused := func(what string, err error) {
		t.Helper()
		if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "as text") {
			t.Errorf("%s: %v", what, err)
		}
	}
	if p, err := check("viewer", "got", structpb.NewStringValue("9007199254740993")); p != allow || err != nil {
		t.Errorf("as text: %v, %v", p, err)
	}
	if p, err := check("weigher", "size", structpb.NewNumberValue(1<<53)); p != allow || err != nil {
		t.Errorf("as a double: %v, %v", p, err)
	}
	_, err := check("viewer", "got", structpb.NewNumberValue(1<<53))
	refused("checked", err)
	rounded := &structpb.Struct{Fields: map[string]*structpb.Value{"want": structpb.NewNumberValue(1 << 53)}}
	written := servertest.Relationship(t, "doc:b#viewer@user:ann[same]")
	written.OptionalCaveat.Context = rounded
	updates := []*v1.RelationshipUpdate{{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: written}}
	_, err = h.Permissions.WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: updates})
	refused("written", err)
	_, err = pembav1.NewTransactionServiceClient(h.Conn).WriteTransaction(ctx, &pembav1.WriteTransactionRequest{
		Updates: []*v1.RelationshipUpdate{{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.Relationship(t, "doc:b#weigher@user:ann[less]")}},
		Guards: []*pembav1.PermissionGuard{{
			Requirement: pembav1.PermissionGuard_REQUIREMENT_MUST_HOLD,
			Resource:    servertest.Object(t, "doc:a"), Permission: "viewer", Subject: servertest.Subject(t, "user:ann"), Context: rounded,
		}},
	})
	refused("guarded", err)
}

// TestLookupLimit checks that the limit of a lookup applies to its results: a page
// must not be refused because of the number of candidates or of all results.
func TestLookupLimit(t *testing.T) {
	h := servertest.StartWithDefaultThresholds(t, func(c *server.Config) { c.Limits.Engine.Candidates = 20 })
	h.WriteSchema(`definition user {}
		definition doc {
			relation owner: user
			permission edit = owner
			permission view = edit
		}`)
	var all []string
	for i := range 30 {
		all = append(all, fmt.Sprintf("doc:d%02d#owner@user:many", i))
		if i < 20 {
			all = append(all, fmt.Sprintf("doc:d%02d#owner@user:some", i))
		}
	}
	h.Write(all...)
	look := func(who string, limit uint32) (int, error) {
		stream, err := h.Permissions.LookupResources(context.Background(), &v1.LookupResourcesRequest{
			Consistency: servertest.FullyConsistent, ResourceObjectType: "doc", Permission: "view", Subject: servertest.Subject(t, who), OptionalLimit: limit,
		})
		if err != nil {
			return 0, err
		}
		found, err := servertest.Drain(stream)
		return len(found), err
	}
	if n, err := look("user:some", 0); n != 20 || err != nil {
		t.Errorf("as many as the limit: %d, %v", n, err)
	}
	if n, err := look("user:many", 10); n != 10 || err != nil {
		t.Errorf("a page of more: %d, %v", n, err)
	}
	if _, err := look("user:many", 0); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "--max-lookup-candidates") {
		t.Errorf("more than the limit: %v", err)
	}
}

// TestStoppedLookupGoesOn stops reading a lookup and continues with its cursor. The
// candidates must not be collected again.
func TestStoppedLookupGoesOn(t *testing.T) {
	p := servertest.Listen(t, nil)
	conn := p.Dial(t)
	permissions, ctx := v1.NewPermissionsServiceClient(conn), t.Context()
	if _, err := v1.NewSchemaServiceClient(conn).WriteSchema(ctx, &v1.WriteSchemaRequest{
		Schema: "definition user {}\ndefinition doc {\n\trelation viewer: user\n}",
	}); err != nil {
		t.Fatal(err)
	}
	const docs = 20_000 // more than the buffers of a connection can hold
	for from := 0; from < docs; from += 1000 {
		r := &v1.WriteRelationshipsRequest{}
		for i := range 1000 {
			r.Updates = append(r.Updates, &v1.RelationshipUpdate{
				Operation:    v1.RelationshipUpdate_OPERATION_TOUCH,
				Relationship: servertest.Relationship(t, fmt.Sprintf("doc:%s%05d#viewer@user:ann", strings.Repeat("x", 200), from+i)),
			})
		}
		if _, err := permissions.WriteRelationships(ctx, r); err != nil {
			t.Fatal(err)
		}
	}
	reads := func() (sum float64, lookups uint64) {
		h := servertest.Scrape(t, p)["pemba_lookup_reads"].Metric[0].Histogram
		return h.GetSampleSum(), h.GetSampleCount()
	}
	r := &v1.LookupResourcesRequest{ResourceObjectType: "doc", Permission: "viewer", Subject: servertest.Subject(t, "user:ann"), Consistency: servertest.FullyConsistent}
	pageReads := func() float64 {
		before, count := reads()
		ctx, stop := context.WithCancel(ctx)
		stream, err := permissions.LookupResources(ctx, r)
		if err != nil {
			t.Fatal(err)
		}
		found, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		r.OptionalCursor = found.AfterResultCursor
		stop()
		testenv.Eventually(t, "the server stops reading", func() bool {
			_, now := reads()
			return now != count
		})
		after, _ := reads()
		return after - before
	}
	if pageReads() == 0 {
		t.Error("the first page took no reads")
	}
	// The writes are followed by merges of the graph, and each empties the result cache.
	const maxPages = 10
	for page := 2; pageReads() > 0; page++ {
		if page == maxPages {
			t.Fatalf("each of %d pages collected its candidates again", page)
		}
	}
}
