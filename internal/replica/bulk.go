package replica

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// maxUnstaged is the number of updates that one command is assumed to hold.
const maxUnstaged = 10_000

// MaxAtomic returns the maximum number of updates in a transaction with Bulk.
func (r *Replica) MaxAtomic() int {
	return r.config.MaxImport
}

// Scratch returns the directory for temporary files, "" for a node in memory, and a check of
// the free space that an operation requires.
func (r *Replica) Scratch(op store.Op) (dir string, checkSpace func() error) {
	check := func() error { return r.store.CheckSpace(&store.Transaction{Updates: []store.Update{{Op: op}}}) }
	if op != store.Delete {
		return r.config.Dir, check
	}
	return r.config.Dir, func() error { return r.space.await(r.ctx, check) }
}

// HasResult reports whether this node has applied a proposal with a retry key.
func (r *Replica) HasResult(identity, key string) bool {
	return r.machine.knowsOutcome(newIdempotencyKey(identity, key))
}

// ResultOf returns the result of the proposal with a retry key, if this node has applied it and it
// was not refused.
func (r *Replica) ResultOf(identity, key string) (Result, bool) {
	outcome, ok := r.machine.outcomeOf(newIdempotencyKey(identity, key))
	if !ok {
		return Result{}, false
	}
	return Result{Outcome: outcome, Token: r.Token(outcome.Revision), Repeated: true}, true
}

// RefusalOf returns the error of the proposal with a retry key, if this node has applied and refused it.
func (r *Replica) RefusalOf(identity, key string) error {
	return r.machine.refusalUnder(newIdempotencyKey(identity, key))
}

// stagedLenient marks the operation of a staged tuple.
const stagedLenient = 0x80

// relationshipBytes returns roughly the size of a transaction's updates.
func (c *command) relationshipBytes() int {
	size := 0
	for i := range c.tx.Updates {
		size += relationshipSize(&c.tx.Updates[i].Relationship)
	}
	for i := range c.tx.Tuples {
		size += relationshipSize(&c.tx.Tuples[i].Relationship)
	}
	return size
}

// proposeBulk sends the relationships of a large transaction ahead of it, as for an import.
func (r *Replica) proposeBulk(ctx context.Context, c *command) (a *applied, err error) {
	size := c.relationshipBytes()
	// Creates with a retry key are always staged, so that members of all versions recognize a repeated import.
	keyedImport := c.key != (idempotencyKey{}) && c.tx.OnlyCreates()
	if size <= maxCommand*3/4 && !keyedImport {
		return r.propose(ctx, c)
	}
	share := int64(min(size, maxStagingBytes))
	if err := r.admission.staging.Acquire(ctx, share); err != nil {
		return nil, err
	}
	defer r.admission.staging.Release(share)
	in := r.Import()
	in.deletes = c.tx.OnlyDeletes()
	defer func() { _ = in.Abort(context.WithoutCancel(ctx)) }() // otherwise the leader drops it later
	if c.tx.OnlyCreates() {
		c.kind = kindImport
	}
	stage := func(relationship engine.Relationship, op byte) {
		err = in.Add(ctx, relationship)
		if c.kind != kindImport {
			c.stagedOps = append(c.stagedOps, op)
		}
	}
	for ; len(c.tx.Updates) > 0 && err == nil; c.tx.Updates = c.tx.Updates[1:] {
		stage(c.tx.Updates[0].Relationship, byte(c.tx.Updates[0].Op))
	}
	// The last tuple stays in the command, and shows that the staged relationships are tuples.
	for ; len(c.tx.Tuples) > 1 && c.tx.Tuples[0].Time.IsZero() && err == nil; c.tx.Tuples = c.tx.Tuples[1:] {
		if u := c.tx.Tuples[0]; u.Lenient {
			stage(u.Relationship, byte(u.Op)|stagedLenient)
		} else {
			stage(u.Relationship, byte(u.Op))
		}
	}
	if err != nil {
		return nil, err
	}
	return in.commit(ctx, c)
}

// unstage completes the transaction of a command with its staged relationships.
func (s *stages) unstage(c *command) error {
	updates, err := s.take(c.stage, c.part)
	if err != nil || (c.kind != kindImport && len(updates) != len(c.stagedOps)) {
		return &ImportLostError{}
	}
	var tuples []store.TupleUpdate
	for i, op := range c.stagedOps {
		updates[i].Op = store.Op(op &^ stagedLenient)
		if len(c.tx.Tuples) > 0 {
			tuples = append(tuples, store.TupleUpdate{Op: updates[i].Op, Relationship: updates[i].Relationship, Lenient: op&stagedLenient != 0})
		}
	}
	c.tx.Tuples = slices.Concat(tuples, c.tx.Tuples)
	if len(tuples) == 0 {
		c.tx.Updates = updates
	}
	return nil
}

// isExtended reports whether a transaction needs the extension of formatExtended.
func (c *command) isExtended() bool {
	return len(c.stagedOps)+len(c.tx.PartOf) > 0 || c.tx.UnnamedSince != 0
}

// extension follows the proposal id in formatExtended, before the fields of the kind.
func (e *encoder) extension(c *command) {
	e.Uvarint(c.stage)
	e.Count(c.part)
	e.Bytes(c.stagedOps)
	e.Uvarint(uint64(c.tx.UnnamedSince))
	e.Count(len(c.tx.PartOf))
	for _, d := range c.tx.PartOf {
		e.filter(&d.Filter)
		e.String(string(d.Filter.Namespace))
		e.Bool(d.More)
	}
}

func (d *decoder) extension(c *command) {
	c.stage = d.Uvarint()
	c.part = d.number()
	c.stagedOps = d.Bytes()
	c.tx.UnnamedSince = store.Revision(d.Uvarint())
	c.tx.PartOf = list(d, func() store.Deletion {
		f := d.filter()
		f.Namespace = store.Namespace(d.String())
		return store.Deletion{Filter: f, More: d.Bool()}
	})
}
