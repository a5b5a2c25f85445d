package undo

import (
	"context"
	"iter"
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

// skipsUntil returns a revision up to which skips is true for all that follow a skipped one.
func (l *related) skipsUntil(src Source, skipped store.Revision) store.Revision {
	end := min(src.OnlyWritesUntil(skipped), l.upTo)
	if next, _ := slices.BinarySearch(l.revisions, skipped); next < len(l.revisions) {
		return min(end, l.revisions[next]-1)
	}
	return end
}

// changesBeforeSeek are skipped one record at a time, because a seek discards that many records
// that the store has read ahead.
const changesBeforeSeek = 128

// records yields the unseen records up to a revision, without those that cannot affect the plan.
func (p *Plan) records(ctx context.Context, src Source, last store.Revision) iter.Seq2[*store.RecordReader, error] {
	return func(yield func(*store.RecordReader, error) bool) {
		for after := p.seen; after < last; {
			after = p.readUntilSeek(ctx, src, after, last, yield)
		}
	}
}

// readUntilSeek returns the revision after which to continue.
func (p *Plan) readUntilSeek(ctx context.Context, src Source, after, last store.Revision, yield func(*store.RecordReader, error) bool) store.Revision {
	skipped := 0
	for r, err := range src.Records(ctx, after, p.config.Pause) {
		switch {
		case err == nil && r.Revision > last:
			return last
		case err == nil && p.related.skips(r):
			skipped += max(r.Len, 1)
			if end := p.related.skipsUntil(src, r.Revision); skipped >= changesBeforeSeek && end > r.Revision {
				return end
			}
		case !yield(r, err):
			return last
		}
	}
	return last
}
