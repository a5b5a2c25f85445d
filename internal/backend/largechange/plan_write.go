package largechange

import (
	"cmp"
	"context"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// PlanWrite summarizes a transaction that has only updates, only deletes, or one move. It admits the
// transaction, but leaves its validation to Preview. The plan lists no updates, and needs no Close.
func (s *Runner) PlanWrite(ctx context.Context, t Target, snap *replica.Snapshot, tx store.Transaction) (*Plan, error) {
	if min(len(tx.Updates), 1)+min(len(tx.Deletes), 1)+len(tx.Moves) > 1 {
		return nil, apiconv.Invalid("a plan is for only updates, only deletes, or one move")
	}
	if err := t.admit(ctx, &tx); err != nil {
		return nil, err
	}
	if len(tx.Updates) == 0 { // a small write, such as a revocation, must not wait for long work
		done, err := s.Work(ctx, backend.LongWork)
		if err != nil {
			return nil, err
		}
		defer done()
	}
	p := &Plan{Change: Change{Target: t, At: snap.Revision()}, Summary: bulk.NewSummary()}
	filters := filtersOf(&tx)
	var err error
	switch {
	case len(tx.Moves) > 0:
		return p, s.summarizeMove(ctx, snap, tx.Moves[0], p.Summary)
	case len(filters) > 0:
		err = s.summarizeFilters(ctx, snap, tx, p)
	default:
		err = s.summarizeUpdates(snap, tx.Updates, p.Summary)
	}
	if err != nil {
		return nil, err
	}
	if compared, err := s.compareForPlan(ctx, snap, tx, p); compared || err != nil {
		return p, err
	}
	each := func(visit func(engine.Relationship) error) error {
		for _, u := range tx.Updates { // a touch with a past expiration deletes too
			if err := visit(u.Relationship); err != nil {
				return err
			}
		}
		return eachMatch(ctx, snap, filters, visit)
	}
	p.DeletesMayGrant, err = s.deletesMayGrant(ctx, t, snap, plannedDeletes{kinds: p.Summary.DeletedKinds, filters: filters, each: each})
	return p, err
}

func (s *Runner) summarizeFilters(ctx context.Context, snap *replica.Snapshot, tx store.Transaction, p *Plan) error {
	filters := filtersOf(&tx)
	review, err := s.newReview(ctx, p.Target, snap, filters)
	if review != nil {
		p.Verdict, err = review.Review(ctx)
	}
	if err != nil {
		return err
	}
	if err := s.refusal(ctx, p.Target, snap, tx, p.Verdict); err != nil {
		return err
	}
	if t, inStore := p.Target.(*StoreTarget); inStore {
		return s.summarizeTuples(ctx, t, snap, tx, p)
	}
	count := s.summarizeDelete(p.Summary)
	return eachMatch(ctx, snap, filters, func(r engine.Relationship) error {
		if p.Verdict.Keeps(&r) {
			return nil
		}
		return count(r)
	})
}

// summarizeTuples lists the matches, because only they show whether a source owns one, and their order.
func (s *Runner) summarizeTuples(ctx context.Context, t *StoreTarget, snap *replica.Snapshot, tx store.Transaction, p *Plan) (err error) {
	d := s.newDeleter(t, tx, nil)
	c := d.change()
	if err := d.listAt(ctx, snap, &c, p.Summary, p.Verdict.Keeps); err != nil {
		return err
	}
	defer c.Updates.Close()
	if _, err := t.Models(ctx, snap); err != nil { // the usersets of all count
		return err
	}
	p.Usersets, err = t.RemainingUsersets(ctx, snap, d.filters)
	if err != nil || c.Updates.Len() <= min(s.Limits.Delete, s.Replica.MaxAtomic()) {
		return err
	}
	return s.CheckChange(ctx, c)
}

func filtersOf(tx *store.Transaction) (filters []store.Filter) {
	for _, d := range tx.Deletes {
		filters = append(filters, d.Filter)
	}
	return filters
}

// eachMatch visits each stored match once, although the filters may overlap.
func eachMatch(ctx context.Context, snap *replica.Snapshot, filters []store.Filter, visit func(engine.Relationship) error) error {
	for i, f := range filters {
		for r, err := range snap.Relationships(ctx, f, nil) {
			if err := cmp.Or(err, backend.Pause(ctx)); err != nil {
				return err
			}
			if slices.ContainsFunc(filters[:i], func(earlier store.Filter) bool { return earlier.Matches(&r) }) {
				continue
			}
			if err := visit(r); err != nil {
				return err
			}
		}
	}
	return nil
}

// summarizeDelete returns a function that counts the delete of a stored relationship.
func (s *Runner) summarizeDelete(summary *bulk.Summary) func(engine.Relationship) error {
	now := s.Now()
	return func(r engine.Relationship) error {
		if !r.Trait.Alive(now) {
			return nil
		}
		return summary.Add(store.Update{Op: store.Delete, Relationship: r})
	}
}

// summarizeUpdates counts the last update of each relationship.
func (s *Runner) summarizeUpdates(snap *replica.Snapshot, updates []store.Update, summary *bulk.Summary) error {
	last := make(map[engine.Relationship]int, len(updates))
	for i := range updates {
		last[updates[i].Relationship.Key()] = i
	}
	for i, u := range updates {
		if last[u.Relationship.Key()] != i {
			continue
		}
		if err := s.summarizeUpdate(snap, u, summary); err != nil {
			return err
		}
	}
	return nil
}

func (s *Runner) summarizeUpdate(snap *replica.Snapshot, u store.Update, summary *bulk.Summary) error {
	stored := u.Relationship
	trait, exists, err := snap.Find(stored.Resource, stored.Relation, stored.Subject)
	if err != nil {
		return err
	}
	stored.Trait = trait
	now := s.Now()
	exists = exists && trait.Alive(now)
	wanted := u.Op != store.Delete && u.Relationship.Trait.Alive(now)
	switch {
	case exists && !wanted:
		return summary.Add(store.Update{Op: store.Delete, Relationship: stored})
	case wanted && !exists:
		return summary.Add(store.Update{Op: store.Create, Relationship: u.Relationship})
	case exists && effect.Replacing(trait, u.Relationship.Trait) != 0:
		return cmp.Or(summary.Overwrites(stored), summary.Add(store.Update{Op: store.Touch, Relationship: u.Relationship}))
	}
	summary.Unchanged++
	return nil
}

// summarizeMove counts a delete and a touch for each source.
func (s *Runner) summarizeMove(ctx context.Context, snap *replica.Snapshot, m store.Move, summary *bulk.Summary) error {
	now := s.Now()
	return eachMatch(ctx, snap, moveSources(m), func(source engine.Relationship) error {
		if !source.Trait.Alive(now) {
			return nil
		}
		target := source
		if source.Resource.Type == m.Type && source.Relation == m.From {
			target.Relation = m.To
		}
		if m.Subjects && source.Subject.Type == m.Type && source.Subject.Relation == m.From {
			target.Subject.Relation = m.To
		}
		return cmp.Or(summary.Add(store.Update{Op: store.Delete, Relationship: source}),
			s.summarizeUpdate(snap, store.Update{Op: store.Touch, Relationship: target}, summary))
	})
}
