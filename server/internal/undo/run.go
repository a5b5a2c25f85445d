package undo

import (
	"context"
	"errors"
	"iter"

	"github.com/pemba-authz/pemba/server/store"
)

// maxAttempts bounds how often a part is planned again without finding a changed relationship.
const maxAttempts = 10

// Target is where an undo is written.
type Target interface {
	// Read calls f with a state that includes all acknowledged writes.
	Read(ctx context.Context, f func(Source) error) error

	// Write commits a transaction, in which precondition i says whether the relationship of
	// update i exists. A *store.PreconditionError has the part planned again.
	Write(ctx context.Context, tx store.Transaction) (store.Revision, error)

	// Split calls write with the parts of the updates, in a safe order.
	Split(ctx context.Context, updates iter.Seq[store.Update], write func(context.Context, []store.Update) error) error

	// Progress is called after each part.
	Progress(written Counts, remaining int) error
}

// Run writes the plan.
func (p *Plan) Run(ctx context.Context, t Target) error {
	var written Counts
	planned, _ := p.Summary(0)
	remaining := int(planned[Restored] + planned[Reverted] + planned[Deleted])
	return t.Split(ctx, p.Updates(), func(ctx context.Context, updates []store.Update) error {
		part := make([]*entry, len(updates))
		for i, u := range updates {
			part[i] = p.byKey[u.Relationship.Key()]
		}
		if err := p.write(ctx, t, part); err != nil {
			return err
		}
		for _, e := range part {
			if e.written.writes() && !e.raced {
				written[e.written]++
			}
		}
		remaining -= len(part)
		return t.Progress(written, max(remaining, 0))
	})
}

// write plans and writes a part until nothing of it remains. Reading again after a commit
// finds the concurrent changes that it overwrote.
func (p *Plan) write(ctx context.Context, t Target, part []*entry) error {
	attempts := map[int]int{} // by the number of updates, which each conflict reduces
	for {
		if err := t.Read(ctx, func(src Source) error { return p.follow(ctx, src) }); err != nil {
			return err
		}
		tx, outcomes := p.transaction(part)
		if len(tx.Updates) == 0 {
			return nil
		}
		rev, err := t.Write(ctx, tx)
		attempts[len(tx.Updates)]++
		if _, failed := errors.AsType[*store.PreconditionError](err); failed && attempts[len(tx.Updates)] < maxAttempts {
			continue
		}
		if err != nil {
			return err
		}
		p.own = rev
		for e, o := range outcomes {
			e.written = o
		}
	}
}

func (p *Plan) transaction(part []*entry) (store.Transaction, map[*entry]Outcome) {
	tx := store.Transaction{Metadata: map[string]any{"undoes": p.selection.Revisions()}}
	now, outcomes := p.config.Now(), map[*entry]Outcome{}
	for _, e := range part {
		o, r := e.next(now), &e.key
		if !o.writes() || e.written.writes() && !e.repair {
			continue
		}
		outcomes[e] = o
		tx.Updates = append(tx.Updates, e.update(o))
		tx.Preconditions = append(tx.Preconditions, store.Precondition{MustMatch: e.have.alive(now), Filter: store.Filter{
			ResourceType: r.Resource.Type, ResourceID: r.Resource.ID, Relation: r.Relation,
			Subject: &store.SubjectFilter{Type: r.Subject.Type, ID: r.Subject.ID, Relation: &r.Subject.Relation},
		}})
	}
	return tx, outcomes
}
