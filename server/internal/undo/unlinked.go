package undo

import (
	"context"
	"time"
)

// Below cluster version 10, nothing links the transactions of an import, a replacement or a cascade.
// Selection.Whole cannot find them, and a part may restore grants without their bans. So it is
// refused where the selection separates a large transaction from the next one of its actor.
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
	large := map[string]cause{} // by actor, if it is the latest
	for r, err := range (&related{mergeRanges(nearby)}).records(ctx, src, p.config, floor, p.config.Unlabeled) {
		if err != nil {
			return err
		}
		if r.Len == 0 || r.Expiry {
			continue
		}
		before, follows := large[r.Actor]
		delete(large, r.Actor)
		separated := follows && r.Time.Sub(time.UnixMilli(before.millis)) < maxPartInterval &&
			s.includes(before.revision, r.Actor) != s.includes(r.Revision, r.Actor)
		if !separated && r.Len <= maxOrdinaryChanges || len(r.Deletions()) > 0 { // filters link a delete
			continue
		}
		if separated {
			return refuse("revisions %d and %d may belong to one change, but were written below cluster version 10, which did not record that; "+
				"list them with \"pemba relationship changes\", and undo all revisions of the change without --whole", before.revision, r.Revision)
		}
		large[r.Actor] = p.newCause(r.Revision, r.Time, r.Actor)
	}
	return nil
}
