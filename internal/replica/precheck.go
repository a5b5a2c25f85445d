package replica

import (
	"context"
	"errors"

	"github.com/pemba-authz/pemba/internal/store"
)

// asApplied returns a transaction with the rules and the time that the log would give it.
func (r *Replica) asApplied(tx store.Transaction) store.Transaction {
	r.setRulesAndTime(&tx)
	return tx
}

// setRulesAndTime is asApplied without the copies.
func (r *Replica) setRulesAndTime(tx *store.Transaction) {
	setRules(tx, max(r.version(), r.config.minWritable))
	tx.Time = r.config.Now()
	tx.ResetTime = r.clock.logAhead() > r.wall.Tolerance()
}

// Validate returns the changes that Propose would make if snap were the newest state, or its
// refusal. It writes nothing, does not block writes, and accepts any number of updates.
func (r *Replica) Validate(ctx context.Context, snap *Snapshot, tx store.Transaction) (*store.Verdict, error) {
	if err := r.clock.check(&command{tx: tx}, r.ClockFault()); err != nil {
		return nil, err
	}
	tx = r.asApplied(tx)
	verdict, err := snap.Validate(ctx, tx)
	if inUse, ok := errors.AsType[*store.SchemaInUseError](err); !ok || !inUse.Expiring() || !tx.OnlySchema() {
		return verdict, err
	}
	if err := r.RequireClock(); err != nil {
		return nil, err
	}
	for rel, err := range snap.Expiring(ctx) { // proposeSchema removes these first
		if err != nil {
			return nil, err
		}
		if !rel.Trait.Alive(tx.Time) {
			tx.Expired = append(tx.Expired, rel.Key())
		}
	}
	return snap.Validate(ctx, tx)
}

// ValidateInParts is Validate for deletes and moves of any size: see store.Snapshot.ValidateInParts.
func (r *Replica) ValidateInParts(ctx context.Context, snap *Snapshot, tx store.Transaction, partSize int, pause func(context.Context) error) error {
	return snap.ValidateInParts(ctx, r.asApplied(tx), partSize, pause)
}

// precheck refuses a command that the log would refuse anyway because of its
// preconditions, guards, types or documents, so that it takes no entry. It returns
// nil if only the log can decide. A command with a client's retry key always goes
// to the log, which remembers the refusal.
func (r *Replica) precheck(ctx context.Context, c *command) error {
	if c.kind != kindTransaction || c.tx.Bulk || c.key != (idempotencyKey{}) {
		return nil
	}
	if hasOpenConditions(&c.tx) {
		if !r.admission.prechecks.TryAcquire(1) {
			return nil
		}
		defer r.admission.prechecks.Release(1)
	}
	tx := c.tx
	r.setRulesAndTime(&tx)
	refusal, _ := r.refused(ctx, func() error { return r.store.Precheck(&tx) })
	return refusal
}

// refused validates something on the state of this node, and returns the refusal, nil
// for none. A node that lags behind may refuse what a newer write allows. So a
// refusal only counts if the state has everything that any node had acknowledged
// when the question was asked. doubt says why this could not be found out.
func (r *Replica) refused(ctx context.Context, validate func() error) (refusal, doubt error) {
	seen := r.Head()
	refusal = validate()
	if !store.IsRefusal(refusal) {
		return nil, nil
	}
	fresh, err := r.reads.readIndex(ctx, allVisible)
	if err != nil {
		return nil, err
	}
	if seen >= fresh {
		return refusal, nil
	}
	if err := r.reads.await(ctx, fresh); err != nil {
		return nil, err
	}
	refusal = validate()
	if !store.IsRefusal(refusal) {
		return nil, nil
	}
	return refusal, nil
}
