package systemtest

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/cli"
)

func deleteRequest(f *v1.RelationshipFilter, limit uint32) *v1.DeleteRelationshipsRequest {
	return &v1.DeleteRelationshipsRequest{RelationshipFilter: f, OptionalLimit: limit, OptionalAllowPartialDeletions: limit > 0}
}

// deletePage reports whether more pages follow. The server chooses the relationships of a page, so
// the model adopts that choice, which must agree with the response.
func (w *world) deletePage(n *node, request *v1.DeleteRelationshipsRequest) (more bool) {
	f := request.RelationshipFilter
	response := must(w.sendKeyed(n, func(ctx context.Context, n *node) (proto.Message, error) {
		page, err := n.Permissions.DeleteRelationships(ctx, request)
		if err == nil {
			page.AfterResultCursor = nil // it contains the time of the call, so that of a retry differs
		}
		return page, err
	})).(*v1.DeleteRelationshipsResponse)
	w.undoable = nil
	if response.DeletionProgress == v1.DeleteRelationshipsResponse_DELETION_PROGRESS_COMPLETE {
		w.removeAll(func(r engine.Relationship) bool { return matches(f, r) })
		return false
	}

	remaining := map[engine.Relationship]bool{}
	read := &v1.ReadRelationshipsRequest{Consistency: cli.ConsistencyAt(""), RelationshipFilter: f}
	for _, m := range receiveAll(must(n.Permissions.ReadRelationships(w.ctx, read))) {
		remaining[cli.RelationshipFrom(m.Relationship).Key()] = true
	}
	var deleted uint64
	for _, r := range w.alive(f, w.now()) {
		if !remaining[r.Key()] {
			w.remove(r)
			deleted++
		}
	}
	if deleted != response.RelationshipsDeletedCount {
		failf("a page deleted %d relationships, but reports %d", deleted, response.RelationshipsDeletedCount)
	}
	return true
}

// deleteFirstPage also writes a deleted relationship again, as another client may, so that a match
// lies before the position of the delete.
func (w *world) deleteFirstPage(request *v1.DeleteRelationshipsRequest) (more bool) {
	w.note("%v", request)
	matching := w.alive(request.RelationshipFilter, w.now())
	if !w.deletePage(w.primary, request) {
		return false
	}
	check(w.primary.replica.Verify(w.ctx, nil)) // while the store remembers the progress
	for _, r := range matching {
		if _, stored := w.relationships[r.Key().String()]; !stored && isOwnType(r.Resource.Type) {
			w.update([]engine.Relationship{r}, nil)
			break
		}
	}
	return true
}

// deleteMatching deletes at once or in pages.
func (w *world) deleteMatching(f *v1.RelationshipFilter) {
	limit := oneOf[uint32](w.random, 0, 3, 10)
	if limit == 0 && must(apiconv.ToFilter(f)).LacksIDs() { // the server demands a limit
		limit = 1000
	}
	request := deleteRequest(f, limit)
	for more := w.deleteFirstPage(request); more; {
		more = w.deletePage(w.primary, request)
	}
}

// beginDelete leaves a delete unfinished. Its filter names no relation, so that it is valid under
// whichever schema a restore brings back.
func (w *world) beginDelete() {
	f := w.drawFilter()
	f.OptionalRelation = ""
	if len(w.alive(f, w.now())) < 3 {
		f = &v1.RelationshipFilter{ResourceType: f.ResourceType}
	}
	request := deleteRequest(f, uint32(1+len(w.alive(f, w.now()))/4))
	if w.deleteFirstPage(request) {
		w.deleting = request
	}
}

// continueDelete deletes one more page of the unfinished delete, if there is one.
func (w *world) continueDelete(n *node) {
	if w.deleting != nil && !w.deletePage(n, w.deleting) {
		r := &reader{world: w, node: n, want: w.model}
		r.listRelationships(w.deleting.RelationshipFilter, 0).finish(n)
		w.deleting = nil
	}
}

func (w *world) finishDelete() {
	for w.deleting != nil {
		w.continueDelete(w.primary)
	}
}
