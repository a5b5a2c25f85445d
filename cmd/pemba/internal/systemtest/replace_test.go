package systemtest

import (
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// replaceMatching sends some of the stored matches and new ones, with duplicates, and then again.
func (w *world) replaceMatching() {
	filters := []*v1.RelationshipFilter{w.drawFilter(), oneOf(w.random, w.drawFilter(), &v1.RelationshipFilter{ResourceType: w.drawType()})}
	selected := func(r engine.Relationship) bool { return matches(filters[0], r) || matches(filters[1], r) }
	input := slices.DeleteFunc(slices.Concat(w.alive(nil, w.began), w.drawDistinct(60)), func(r engine.Relationship) bool {
		return !selected(r) || w.random.IntN(4) == 0
	})
	w.note("%v with %s", filters, abbreviate(texts(input)))
	// Expired matches may or may not remain stored, as at any other time.
	w.removeAll(func(r engine.Relationship) bool { return selected(r) && r.Trait.Alive(w.now()) })
	for _, r := range input {
		w.put(r)
	}
	call := cli.ReplaceCall{
		Options:  &pembav1.ReplaceOptions{Filters: filters, AllowEmpty: true, AllowDeletes: true, BatchSize: oneOf[uint32](w.random, 0, 7)},
		Response: func(*pembav1.ReplaceResponse) {},
		Input: func(yield func(engine.Relationship, error) bool) {
			for _, r := range input {
				if !yield(r, nil) {
					return
				}
			}
		},
	}
	must(w.primary.Replace(w.ctx, call))
	if again := must(w.primary.Replace(w.ctx, call)); again.Transactions > 0 {
		failf("the same input has a difference again: %v", again)
	}
	w.undoable = nil
}
