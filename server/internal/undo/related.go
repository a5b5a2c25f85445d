package undo

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/server/store"
)

// related lists the revisions that changed the objects of a selection's filters, so that a plan
// for one resource does not read the imports of all others.
type related struct {
	revisions []store.Revision
	upTo      store.Revision // later revisions are unknown
}

// findRelated leaves all revisions unknown if writes to other objects can affect the plan: through
// the other name of a moved relation, or as grants that a scoped key cannot undo.
func (p *Plan) findRelated(ctx context.Context, src Source) error {
	if len(p.config.Moves) > 0 || !p.config.Scope.Writes("", "") {
		return nil
	}
	revisions, ok, err := src.RevisionsOf(ctx, p.selection.anyRelation())
	if ok {
		p.related = related{revisions, src.Revision()}
	}
	return err
}

// skips reports whether a revision cannot affect the plan. Any delete can reveal a leaver, and a
// request without effect leaves no trace in an object's history, so those are always read.
func (l *related) skips(r *store.RecordReader) bool {
	_, found := slices.BinarySearch(l.revisions, r.Revision)
	return r.OnlyWrites && r.Revision <= l.upTo && !found
}
