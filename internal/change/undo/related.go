package undo

import (
	"context"
	"iter"
	"maps"
	"math"
	"slices"
	"sort"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// related has the revisions that can affect a plan, so that a plan for one resource or subject
// does not read the changes of all others.
type related struct {
	ranges []Range // ascending and disjoint
}

func (l *related) add(revisions []store.Revision, ranges ...Range) {
	for _, rev := range revisions {
		l.ranges = append(l.ranges, Range{rev, rev})
	}
	l.ranges = mergeRanges(append(l.ranges, ranges...))
}

func (l *related) addAll() { l.ranges = []Range{{0, math.MaxUint64}} }

func (l *related) hasAll() bool { return len(l.ranges) > 0 && l.ranges[0] == Range{0, math.MaxUint64} }

func (l *related) has(rev store.Revision) bool { return l.next(rev) == rev }

// hasAny takes ranges of one revision each.
func (l *related) hasAny(revisions []Range) bool {
	return slices.ContainsFunc(revisions, func(r Range) bool { return l.has(r.First) })
}

// next returns the first related revision that is not before rev.
func (l *related) next(rev store.Revision) store.Revision {
	i := sort.Search(len(l.ranges), func(i int) bool { return l.ranges[i].Last >= rev })
	if i == len(l.ranges) {
		return math.MaxUint64
	}
	return max(rev, l.ranges[i].First)
}

// relateChanges finds the revisions that collect must read. They include all changes of the entries.
func (p *Plan) relateChanges(ctx context.Context, src Source) error {
	objects := p.selection.anyRelation()
	for i, f := range objects {
		if f.Subject != nil && len(p.config.Moves) > 0 { // a move can rename the subject's relation too
			objects[i].Subject = &store.SubjectFilter{Type: f.Subject.Type, ID: f.Subject.ID}
		}
	}
	revisions, ok, err := src.RevisionsOf(ctx, objects)
	if !ok {
		p.related.addAll()
		return err
	}
	revisions = slices.AppendSeq(revisions, maps.Keys(p.selection.single)) // they select their commands
	p.related.add(revisions, Range{src.Revision() + 1, math.MaxUint64})
	if !p.config.Scope.Writes("", "") { // see confine
		p.related.add(nil, p.selection.Ranges...)
	}
	return nil
}

// addRequests adds the revisions that can cover an entry without changing it, or reveal a leaver.
func (l *related) addRequests(src Source, after store.Revision, entries *tables) {
	if l.hasAll() {
		return
	}
	keys := func(yield func(engine.Relationship) bool) {
		for e := range entries.scan(nil, "") {
			if !yield(e.key) {
				return
			}
		}
	}
	revisions, known := src.RequestsFor(after, keys, nil)
	l.add(revisions, Range{after, known})
}

// seekDistance is the number of revisions or changes from which a seek is cheaper than skipping
// records one at a time. A seek discards that many records that the store has read ahead.
const seekDistance = 128

// records yields the related records in (after, last].
func (l *related) records(ctx context.Context, src Source, c *Config, after, last store.Revision) iter.Seq2[*store.RecordReader, error] {
	return func(yield func(*store.RecordReader, error) bool) {
		for at := after; at < last && l.next(at+1) <= last; {
			at = l.readUntilSeek(src.Records(ctx, l.next(at+1)-1, c.Pause), last, yield)
		}
	}
}

// readUntilSeek returns the revision after which to continue.
func (l *related) readUntilSeek(records iter.Seq2[*store.RecordReader, error], last store.Revision, yield func(*store.RecordReader, error) bool) store.Revision {
	for r, err := range records {
		if err != nil {
			yield(nil, err)
			return last
		}
		next := l.next(r.Revision)
		if next > last {
			return last
		}
		if next == r.Revision && !yield(r, nil) {
			return last
		}
		skipped := int(next-r.Revision) * max(r.Len, 1) // if the next records are as large as this one
		if skipped >= seekDistance {
			return next - 1
		}
	}
	return last
}
