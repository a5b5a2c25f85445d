package largechange

import (
	"cmp"
	"context"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// plannedDeletes are the relationships that a plan deletes.
type plannedDeletes struct {
	kinds   map[effect.Kind]bool
	filters []store.Filter                                    // that select them, if any
	each    func(visit func(engine.Relationship) error) error // may visit others too
}

func spooledDeletes(kinds map[effect.Kind]bool, updates *bulk.Spool) plannedDeletes {
	each := func(visit func(engine.Relationship) error) error {
		return updates.EachPart(func(part []store.Update, _ bool) error {
			for _, u := range part {
				if u.Op != store.Delete {
					continue
				}
				if err := visit(u.Relationship); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return plannedDeletes{kinds: kinds, each: each}
}

// deletesMayGrant is bulk.Deletes.MayGrant.
func (s *Runner) deletesMayGrant(ctx context.Context, t Target, snap *replica.Snapshot, d plannedDeletes) (bool, error) {
	model, err := t.model(ctx, snap)
	if err != nil {
		return false, err
	}
	deletes := bulk.Deletes{
		Kinds: d.kinds, Filters: d.filters, Each: d.each, Model: model,
		Namespace: t.Store().Filter().Namespace, Visible: visibleIn(ctx, t.Store()),
	}
	deletes.EachMatch = func(f store.Filter, visit func(engine.Relationship) error) error {
		return cmp.Or(eachMatch(ctx, snap, []store.Filter{f}, visit), backend.Pause(ctx))
	}
	return deletes.MayGrant()
}
