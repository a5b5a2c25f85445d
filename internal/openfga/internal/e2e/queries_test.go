package e2e

import (
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestEachPageOfASearchHasItsOwnContext(t *testing.T) {
	n := start(t, server.Config{})
	id := n.newStore(t, "type user\ntype doc\n relations\n  define view: [user, user with early]\ncondition early(hour: int) {\n hour < 12\n}",
		"doc:a#view@user:jo?early", "doc:b#view@user:jo?early", "doc:c#view@user:jo")
	first := func(user string, hour float64, after *v1.Cursor) (*pembav1.SearchResponse, error) {
		stream, err := pembav1.NewStoreQueryServiceClient(n.conn).Search(t.Context(), &pembav1.SearchRequest{
			StoreId: id, OptionalCursor: after, Query: &pembav1.StoreQuery{
				ObjectType: "doc", Relation: "view", UserType: "user", UserId: user,
				Context: &structpb.Struct{Fields: map[string]*structpb.Value{"hour": structpb.NewNumberValue(hour)}},
			},
		})
		must(t, err)
		return stream.Recv()
	}
	a, err := first("jo", 11, nil)
	must(t, err)
	if next, err := first("jo", 12, a.AfterResultCursor); err != nil || a.Id != "a" || next.Id != "c" {
		t.Errorf("%q, and an hour later %q: %v", a.Id, next.GetId(), err)
	}
	if _, err := first("al", 11, a.AfterResultCursor); err == nil {
		t.Error("the cursor continued the search for another user")
	}
}

func TestLaterPagesOfASearchSeeRevocations(t *testing.T) {
	n := start(t, server.Config{})
	id := n.newStore(t, "type user\ntype doc\n relations\n  define view: [user]",
		"doc:a#view@user:jo", "doc:b#view@user:jo", "doc:c#view@user:jo", "doc:d#view@user:jo", "doc:e#view@user:jo", "doc:f#view@user:jo")
	var cursor *v1.Cursor
	for _, step := range []struct{ want, revoked string }{{"a", "b"}, {"c", "d"}, {"e", "f"}} {
		stream, err := pembav1.NewStoreQueryServiceClient(n.conn).Search(headers.ExpectPage(t.Context(), 1), &pembav1.SearchRequest{
			StoreId: id, OptionalCursor: cursor, Query: &pembav1.StoreQuery{ObjectType: "doc", Relation: "view", UserType: "user", UserId: "jo"},
		})
		must(t, err)
		found, err := stream.Recv()
		must(t, err)
		if found.Id != step.want {
			t.Fatalf("the page begins with %s, want %s", found.Id, step.want)
		}
		cursor = found.AfterResultCursor
		_, err = pembav1.NewStoreServiceClient(n.conn).DeleteTuples(t.Context(), &pembav1.DeleteTuplesRequest{StoreId: id, Object: "doc:" + step.revoked})
		must(t, err)
	}
}

func TestDeleteOfAllUsersNeedsAPlan(t *testing.T) {
	n := start(t, server.Config{})
	id := n.newStore(t, "type user\ntype doc\n relations\n  define view: [user]", "doc:a#view@user:jo", "doc:b#view@user:al")
	stores := pembav1.NewStoreServiceClient(n.conn)
	request := &pembav1.DeleteTuplesRequest{StoreId: id, Object: "doc:", User: "user:"}
	if _, err := stores.DeleteTuples(t.Context(), request); err == nil || !strings.Contains(err.Error(), "expected_digest") {
		t.Fatalf("without a plan: %v", err)
	}
	request.DryRun = true
	planned, err := stores.DeleteTuples(t.Context(), request)
	must(t, err)
	request.DryRun = false
	request.ExpectedDigest = planned.Plan.Digest
	done, err := stores.DeleteTuples(t.Context(), request)
	if err != nil || done.Deleted != 2 {
		t.Errorf("with a plan: %v, %v", done, err)
	}
}
