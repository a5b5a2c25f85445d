package undo

import (
	"context"
	"errors"
	"iter"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

const (
	metadataKey = "undoes"
	moveKey     = "pemba-move"
	maxAttempts = 20     // for a part, without finding a new conflict
	maxGuarded  = 10_000 // updates of a transaction, when guardReplacements adds some
)

// Target is where an undo is written.
type Target interface {
	// Read calls f with a state that includes all acknowledged writes.
	Read(ctx context.Context, f func(Source) error) error

	// Write commits a transaction.
	Write(ctx context.Context, tx store.Transaction) error

	// Record commits a transaction without updates, which does not count as a part of the undo.
	Record(ctx context.Context, tx store.Transaction) error
}

// Write commits a part of Updates, without those that have become conflicts, and returns what
// the plan has written so far.
func (p *Plan) Write(ctx context.Context, t Target, part []store.Update) (Counts, error) {
	attempts := map[int]int{} // by the number of updates, which each conflict reduces
	for {
		if err := t.Read(ctx, func(src Source) error { return p.refresh(ctx, src, part) }); err != nil {
			return p.written, err
		}
		tx, outcomes := p.transaction(part)
		if err := p.Err(); err != nil || len(outcomes) == 0 {
			return p.written, err
		}
		err := t.Write(ctx, tx)
		attempts[len(outcomes)]++
		if overtaken(err) && attempts[len(outcomes)] < maxAttempts {
			continue
		}
		if err != nil {
			return p.written, err
		}
		p.markWritten(outcomes)
		return p.written, p.Err()
	}
}

// refresh brings the outcomes of a part up to date.
func (p *Plan) refresh(ctx context.Context, src Source, part []store.Update) error {
	if err := p.follow(ctx, src); err != nil {
		return err
	}
	p.exclude(p.entriesOf(part)) // an expiration may have turned an update into a grant
	return p.settle(ctx, src)
}

func (p *Plan) entriesOf(part []store.Update) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		for _, u := range part {
			if e := p.find(u.Relationship); e != nil && !yield(e) {
				return
			}
		}
	}
}

type keyOutcome struct {
	key     engine.Relationship
	outcome Outcome
}

func (p *Plan) markWritten(outcomes []keyOutcome) {
	for _, o := range outcomes {
		p.written[o.outcome]++
		if e := p.find(o.key); e != nil {
			e.written = o.outcome
			p.save(e)
		}
	}
}

func overtaken(err error) bool {
	return errors.As(err, new(*store.OvertakenError)) || errors.As(err, new(*store.AlreadyExistsError))
}

// transaction also returns the outcomes of the updates that are not guards.
func (p *Plan) transaction(part []store.Update) (tx store.Transaction, outcomes []keyOutcome) {
	tx = store.Transaction{Metadata: map[string]any{metadataKey: p.revisions}, Bulk: true}
	now := p.config.Now()
	for _, u := range part {
		e := p.find(u.Relationship)
		if e == nil || !e.next(now).writes() {
			continue
		}
		o := e.next(now)
		if o == Deleted || u.Op == store.Delete { // otherwise u already has the earlier trait
			u, _ = p.update(e, o)
		}
		if o == Restored && !e.have.stored {
			u.Op = store.Create
		}
		tx.Updates = append(tx.Updates, u)
		outcomes = append(outcomes, keyOutcome{e.key, o})
	}
	tx.UnnamedSince = p.seen
	p.guardReplacements(&tx)
	return tx, outcomes
}

// guardReplacements repeats the deletes of earlier parts between the same objects, so that the
// precondition also sees a revocation of the role that had replaced a restored one.
func (p *Plan) guardReplacements(tx *store.Transaction) {
	if p.written[Deleted] == 0 {
		return
	}
	added := map[engine.Relationship]bool{}
	for _, u := range tx.Updates {
		if u.Op == store.Delete {
			continue
		}
		for e := range p.between(u.Relationship.Resource, u.Relationship.Subject.Object) {
			if e.written == Deleted && !e.have.stored && !added[e.key] && len(tx.Updates) < maxGuarded {
				added[e.key] = true
				tx.Updates = append(tx.Updates, store.Update{Op: store.Delete, Relationship: e.key})
			}
		}
	}
}
