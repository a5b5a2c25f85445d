package e2e

import (
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"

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
