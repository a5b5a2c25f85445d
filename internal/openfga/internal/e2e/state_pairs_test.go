package e2e

import (
	"slices"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// wantComparison expects the numbers of gains and losses, and the related store and model ids.
func (n *node) wantComparison(t *testing.T, r *pembav1.CompareAccessRequest, gained, lost uint64, related ...string) {
	t.Helper()
	all, err := receiveAll(pembav1.NewAccessServiceClient(n.conn).CompareAccess(t.Context(), r))
	must(t, err)
	s := all[len(all)-1].Summary
	var counts [2]uint64
	for _, p := range s.Permissions {
		counts = [2]uint64{counts[0] + p.Gained, counts[1] + p.Lost}
	}
	same := func(c *pembav1.RelatedComparison, want string) bool { return c.StoreId+c.ModelId == want }
	if !s.Complete || counts != [2]uint64{gained, lost} || !slices.EqualFunc(s.Coverage.GetRelated(), related, same) {
		t.Errorf("got %v, want %d gains, %d losses and the related %v", s, gained, lost, related)
	}
}

func between(from, to *v1.Consistency, storeID, modelID string) *pembav1.CompareAccessRequest {
	return &pembav1.CompareAccessRequest{StoreId: storeID, ModelId: modelID, Consistency: from, After: &pembav1.CompareAccessRequest_Revision{Revision: to}}
}

func TestRelatedStores(t *testing.T) {
	n := start(t, server.Config{})
	const tuple = "page:1#reader@user:jo"
	n.newStore(t, pages, tuple)
	changed, deleted := n.newStore(t, pages), n.newStore(t, pages, tuple)
	from := n.exactHead()
	n.load(t, changed, tuple)
	created := n.newStore(t, pages, tuple)
	_, err := n.DeleteStore(t.Context(), &fga.DeleteStoreRequest{StoreId: deleted})
	must(t, err)
	to := n.exactHead()
	n.wantComparison(t, between(from, to, "", ""), 0, 0, changed, deleted, created)
	for id, gained := range map[string]uint64{changed: 1, created: 1, deleted: 0} {
		forward, backward := between(from, to, id, ""), between(to, from, id, "")
		forward.Permissions, backward.Permissions = []string{"page#reader"}, []string{"page#reader"}
		n.wantComparison(t, forward, gained, 1-gained)
		n.wantComparison(t, backward, 1-gained, gained)
	}
}

func TestRelatedModels(t *testing.T) {
	n := start(t, server.Config{})
	id := n.newStore(t, "")
	model := func(relation string) string {
		written, err := n.writeModel(t.Context(), id, parseModel(t, "type user\ntype page\n relations\n  define "+relation+": [user]"))
		must(t, err)
		return written
	}
	model("owner")
	early := n.exactHead()
	model("editor")
	pinned := model("editor")
	n.load(t, id, "page:1#editor@user:jo")
	model("writer")
	n.wantComparison(t, between(early, n.exactHead(), id, ""), 0, 0, id+pinned)
	n.wantComparison(t, between(early, n.exactHead(), id, pinned), 1, 0)

	migration := &pembav1.CompareAccessRequest_Write{Write: &pembav1.ProposedWrite{}}
	for relation, op := range map[string]v1.RelationshipUpdate_Operation{"editor": v1.RelationshipUpdate_OPERATION_DELETE, "writer": v1.RelationshipUpdate_OPERATION_CREATE} {
		migration.Write.Updates = append(migration.Write.Updates, &v1.RelationshipUpdate{Operation: op, Relationship: &v1.Relationship{
			Resource: &v1.ObjectReference{ObjectType: "page", ObjectId: "1"}, Relation: relation,
			Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "jo"}},
		}})
	}
	n.wantComparison(t, &pembav1.CompareAccessRequest{StoreId: id, After: migration}, 1, 0, id+pinned)
	n.wantComparison(t, &pembav1.CompareAccessRequest{StoreId: id, After: migration, Permissions: []string{"page#writer"}}, 1, 0)
	n.wantComparison(t, &pembav1.CompareAccessRequest{StoreId: id, After: migration, ModelId: pinned}, 0, 1)

	before := uint64(n.replica.Head())
	n.load(t, id, "-page:1#editor@user:jo")
	undo := &pembav1.CompareAccessRequest_Undo{Undo: n.since(before)}
	n.wantComparison(t, &pembav1.CompareAccessRequest{StoreId: id, After: undo}, 0, 0, id+pinned)
	n.wantComparison(t, &pembav1.CompareAccessRequest{StoreId: id, After: undo, ModelId: pinned}, 1, 0)
}
