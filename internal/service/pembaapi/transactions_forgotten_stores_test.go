package pembaapi_test

import (
	"context"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestOffboardingNamesForgottenStores(t *testing.T) {
	s := servertest.StartStepper(t, 1000)
	s.WriteSchema("definition user {}\ndefinition org { relation member: user }\ndefinition doc { relation org: org }")
	s.Write("doc:plan#org@org:acme")
	holding := newTreeStore(s, olderTree)
	holding.add("doc:plan viewer user:bo")
	other := newTreeStore(s, olderTree)
	other.add("doc:plan viewer user:cy")

	transactions := pembav1.NewTransactionServiceClient(s.Conn)
	user := func(id string) *v1.ObjectReference { return servertest.Object(t, "user:"+id) }
	subject := func(id string) *v1.RelationshipFilter {
		return &v1.RelationshipFilter{OptionalSubjectFilter: &v1.SubjectFilter{SubjectType: "user", OptionalSubjectId: id}}
	}
	errorOf := func(_ any, err error) error { return err }
	for name, offboard := range map[string]func(ctx context.Context, id string) error{
		"object": func(ctx context.Context, id string) error {
			return errorOf(transactions.DeleteObject(ctx, &pembav1.DeleteObjectRequest{Object: user(id)}))
		},
		"matching": func(ctx context.Context, id string) error {
			return errorOf(transactions.DeleteMatching(ctx, &pembav1.DeleteMatchingRequest{Delete: &v1.DeleteRelationshipsRequest{RelationshipFilter: subject(id)}}))
		},
		"transaction": func(ctx context.Context, id string) error {
			return errorOf(transactions.WriteTransaction(ctx, &pembav1.WriteTransactionRequest{Deletes: []*v1.RelationshipFilter{subject(id)}}))
		},
		"member": func(ctx context.Context, id string) error {
			within := &pembav1.Cascade{Object: servertest.Object(t, "org:acme"), Relations: []string{"doc#org"}}
			stream, err := transactions.DeleteWithin(ctx, &pembav1.DeleteWithinRequest{Membership: &pembav1.Membership{Member: user(id), Within: within}})
			s.Require(err)
			return errorOf(servertest.Drain(stream))
		},
	} {
		with := func(header, value string) context.Context {
			return metadata.AppendToOutgoingContext(t.Context(), header, value)
		}
		s.Write("org:acme#member@user:bo")
		for range 2 {
			if err := offboard(with(headers.IdempotencyKey, name+"-deletes"), "bo"); err != nil {
				t.Errorf("%s that deletes something: %v", name, err)
			}
		}
		for range 2 {
			err := offboard(with(headers.IdempotencyKey, name+"-misses"), "bo")
			if !reason.Incomplete.Matches(err) || !strings.Contains(err.Error(), holding.id) || strings.Contains(err.Error(), other.id) {
				t.Errorf("%s that deletes nothing: %v", name, err)
			}
		}
		s.Require(offboard(with(headers.AllowRemaining, "true"), "bo"))
		s.Require(offboard(t.Context(), "stranger"))
	}

	s.Require(errorOf(transactions.DeleteObject(t.Context(), &pembav1.DeleteObjectRequest{Object: servertest.Object(t, "doc:plan")})))
	// A resource is not offboarded, so its stores do not matter.
	s.Require(errorOf(transactions.DeleteObject(t.Context(), &pembav1.DeleteObjectRequest{Object: servertest.Object(t, "doc:plan")})))

	narrow := subject("bo")
	narrow.ResourceType = "org"
	s.Require(errorOf(transactions.DeleteMatching(t.Context(), &pembav1.DeleteMatchingRequest{Delete: &v1.DeleteRelationshipsRequest{RelationshipFilter: narrow}})))

	// SpiceDB's call looks into no store.
	for range 2 {
		s.Require(errorOf(s.Permissions.DeleteRelationships(t.Context(), &v1.DeleteRelationshipsRequest{RelationshipFilter: subject("bo")})))
	}
}

func TestOffboardingNamesOnlyTheKeysStores(t *testing.T) {
	s := servertest.StartScopeServer(t, nil)
	own := s.AddTenant("one", "viewer")
	other := s.AddTenant("marker", "marker_viewer")
	s.SetKeys(t, "main types=user,one/*,marker/*", "one types=user,one/*,marker/* stores="+own)
	ana := "object { object_type: 'user' object_id: 'ana' }"
	s.Must("root", "/DeleteObject", ana)
	s.Must("main", "/DeleteObject", ana)
	_, err := s.Ask("one", "/DeleteObject", ana)
	if !reason.Incomplete.Matches(err) || !strings.Contains(err.Error(), own) || strings.Contains(err.Error(), other) {
		t.Errorf("got %v", err)
	}
}
