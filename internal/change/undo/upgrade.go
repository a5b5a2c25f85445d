package undo

import (
	"context"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// Below cluster version 10, nothing links the transactions of an import, a replacement or a cascade.
// Selection.Whole cannot find them, and a partial undo may restore grants without their bans. So it is
// refused where the selection separates a large transaction from its actor's next one, or next large one.
const (
	maxOrdinaryChanges = 1000 // of a write, by default
	maxPartInterval    = time.Minute
	maxPartDistance    = 10_000 // revisions
)

func (p *Plan) checkUnlinked(ctx context.Context, src Source) error {
	s := &p.selection
	floor, _, err := src.Retained()
	if err != nil || s.Ranges[0].First > p.config.Unlabeled {
		return err
	}
	var nearby []Range
	for _, r := range s.Ranges {
		nearby = append(nearby, Range{r.First - min(r.First-1, maxPartDistance), r.Last + maxPartDistance})
	}
	latest := map[string]largeTransaction{} // by actor
	for r, err := range (&related{mergeRanges(nearby)}).records(ctx, src, p.config, floor, p.config.Unlabeled) {
		if err != nil {
			return err
		}
		before := latest[r.Actor]
		isLarge := r.Len > maxOrdinaryChanges
		if r.Len == 0 || r.Expiry || (!isLarge && !before.isLast) || len(r.Deletions()) > 0 { // filters link a delete
			continue
		}
		by := authorOf(r)
		if r.Time.Sub(before.time) < maxPartInterval && s.includes(before.revision, by) != s.includes(r.Revision, by) {
			return refuse("revisions %d and %d may belong to one change, but were written below cluster version 10, which did not record that; "+
				"list them with \"pemba relationship changes\", and undo all revisions of the change without --whole", before.revision, r.Revision)
		}
		before.isLast = false
		if isLarge {
			before = largeTransaction{revision: r.Revision, time: r.Time, isLast: true}
		}
		latest[r.Actor] = before
	}
	return nil
}

type largeTransaction struct {
	revision store.Revision
	time     time.Time
	isLast   bool // its actor has written nothing since
}

// checkLegacy refuses what is unsafe without the requests that cluster version 7 records.
func (p *Plan) checkLegacy() error {
	if !p.Unrecorded {
		return nil
	}
	now := p.config.Now()
	p.Unrecorded = false
	for e := range p.selected {
		p.Unrecorded = p.Unrecorded || p.willGrant(e, now)
	}
	if p.Unrecorded && !p.selection.Force {
		return refuse("the undo could reverse a later revocation, because writes without effect are not recorded below cluster version 7; "+
			"pass --force, and then repeat the revocations and bans made since revision %d", p.selection.Ranges[0].First)
	}
	return nil
}
