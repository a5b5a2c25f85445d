package undo

import (
	"context"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/internal/store"
)

// causesOf returns the conflicting revisions of some entries, in ascending order.
func (y *replay) causesOf(matches func(*entry) bool) []store.Revision {
	causes := map[store.Revision]bool{}
	for e := range y.selected {
		if e.other.revision != 0 && matches(e) {
			causes[e.other.revision] = true
		}
	}
	return slices.Sorted(maps.Keys(causes))
}

// searchRetractions reads the retractions, unless none can concern some revisions.
func (p *Plan) searchRetractions(ctx context.Context, src Source, revisions []store.Revision) (found bool, _ error) {
	if len(revisions) == 0 {
		return false, nil
	}
	if possible, err := p.mayBeRetracted(ctx, src, revisions); !possible {
		return false, err
	}
	err := p.readRetractions(ctx, src)
	return err == nil, err
}

// mayBeRetracted reads only the history of what the revisions changed: an undo changes that again.
func (p *Plan) mayBeRetracted(ctx context.Context, src Source, revisions []store.Revision) (bool, error) {
	in := p.config.Namespace
	var changed []store.Filter
	var causes related
	causes.add(revisions)
	for reader, err := range causes.records(ctx, src, p.config, revisions[0]-1, src.Revision()) {
		if err != nil {
			return false, err
		}
		r := &Record{RecordReader: reader}
		if r.Len == 0 || r.label().More || (r.Label.ID != 0 && !r.Label.First) || len(changed)+r.Len > maxRelevant {
			return true, nil
		}
		if p.deletesMissingResource(r) {
			return true, nil
		}
		for _, d := range r.deletions() { // it may be the last of several pages
			changed = append(changed, d.Filter)
		}
		for c := range r.Changes(store.Select(store.Filter{Namespace: in})) {
			changed = append(changed, store.FilterFor(in, c.Relationship))
		}
		if err := r.Err(); err != nil {
			return false, err
		}
	}
	if len(changed) == 0 {
		return false, nil
	}
	return p.hasOtherUndo(ctx, src, revisions[0]-1, changed)
}

// hasOtherUndo reports whether another undo may have changed any match after a revision.
func (p *Plan) hasOtherUndo(ctx context.Context, src Source, after store.Revision, filters []store.Filter) (bool, error) {
	revisions, ok, err := src.RevisionsOf(ctx, filters)
	if !ok {
		return err == nil, err
	}
	var history related
	history.add(revisions)
	for r, err := range history.records(ctx, src, p.config, after, src.Revision()) {
		if err != nil {
			return false, err
		}
		if undoes, _ := r.Metadata()[metadataKey].(string); undoes != "" && undoes != p.revisions {
			return true, nil
		}
		if err := r.Err(); err != nil {
			return false, err
		}
	}
	return false, nil
}
