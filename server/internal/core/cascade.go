package core

import (
	"cmp"
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/store"
)

// A cascade deletes in rounds. Each plans at one revision, and writes one large change.
//
// Invariants:
//
//   - Before a transaction that may not be the last, the journal has all objects of the round.
//   - Before each transaction, the round has seen the writes since its plan. It ends early if one
//     gives an object a surviving parent, or if the transaction would lift a ban from one.
//   - The call succeeds only after a round during which nobody has written to its objects.
//   - A repeated call finds only what remains, so only the completion has the idempotency key.

// CascadeProgress is told about each plan, and each transaction that deletes relationships.
type CascadeProgress struct {
	Planned func(*CascadePlan) error
	Deleted func(Written) error
}

var errCascadeOvertaken = errors.New("concurrent writes require a new plan")

// DeleteCascade deletes an object and those that belong to it, as resources and as subjects.
func (s *Backend) DeleteCascade(ctx context.Context, c Cascade, progress CascadeProgress) (Written, error) {
	q := &sequence{Backend: s, done: Written{What: "deleted", Next: "repeat the call to delete the rest"}, progress: progress.Deleted}
	// A consistent read makes this node know the completion of an earlier call.
	if _, _, err := s.storedSchema(ctx); err != nil {
		return q.done, err
	}
	if q.earlierStep(ctx) != noStep {
		return q.done, s.completeCascade(ctx, c) // it fails if the key was used for another request
	}
	smallest := 0
	for idle := 0; idle < maxIdlePlans; idle++ {
		round := &cascadeRound{sequence: q, cascade: c}
		err := round.run(ctx, progress.Planned)
		if err == nil {
			err = cmp.Or(s.EndSuspension(ctx, c.operation()), s.removeJournal(ctx, c))
		}
		if err == nil {
			err = s.completeCascade(ctx, c)
		}
		if !errors.Is(err, errCascadeOvertaken) {
			return q.done, err
		}
		if smallest == 0 || round.plan.Total < smallest {
			smallest = round.plan.Total
			idle = 0
		}
	}
	return q.done, status.Errorf(codes.Aborted, "other clients keep writing to %s or its objects; stop these writes, and repeat the call", c.Root)
}

// completeCascade records the call's idempotency key, if it has one.
func (s *Backend) completeCascade(ctx context.Context, c Cascade) (err error) {
	if wire.Header(ctx, wire.IdempotencyKey) != "" {
		_, err = s.Propose(ctx, store.Transaction{Metadata: map[string]any{"pemba-completes": c.journal()}})
	}
	return err
}

type cascadeRound struct {
	*sequence
	cascade Cascade
	plan    *CascadePlan
	atomic  bool

	seen       store.Revision
	late       *lateMatches
	incomplete bool // there are late matches
}

func (r *cascadeRound) run(ctx context.Context, planned func(*CascadePlan) error) error {
	snap, err := r.snapshotAt(ctx, 0)
	if err != nil {
		return err
	}
	r.seen = snap.Revision()
	r.plan, err = r.planCascade(ctx, snap, r.cascade)
	snap.Close()
	if err != nil {
		return err
	}
	defer r.plan.Close()
	r.late = newLateMatches(r.plan.Schema)
	r.atomic = r.plan.isAtomic()
	if err := planned(r.plan); err != nil || r.plan.Total == 0 {
		return err
	}
	if err := r.write(ctx); err != nil {
		return err
	}
	if err := r.prepare(ctx, nil); err != nil || !r.incomplete {
		return err
	}
	return errCascadeOvertaken
}

func (r *cascadeRound) write(ctx context.Context) error {
	c := r.plan.change
	if !r.atomic {
		c.Write = r.deletePart
		return r.WriteChange(ctx, c)
	}
	all, err := c.Updates.Updates()
	if err != nil {
		return err
	}
	return r.deletePart(ctx, all)
}

func (r *cascadeRound) deletePart(ctx context.Context, part []store.Update) error {
	if err := cmp.Or(r.Access.Recheck(ctx), r.prepare(ctx, part)); err != nil {
		return err
	}
	tx := store.Transaction{Updates: part, Bulk: true, Metadata: map[string]any{cascadeKey: r.plan.Journal}}
	result, err := r.ProposeKeyed(ctx, tx, "")
	if _, violated := errors.AsType[*store.ConstraintError](err); violated {
		return errCascadeOvertaken // the next plan reports the violation, if it remains
	} else if err != nil {
		return err
	}
	return r.committed(ctx, result, result.Deleted)
}

// prepare establishes the first two invariants.
func (r *cascadeRound) prepare(ctx context.Context, part []store.Update) error {
	err := r.observe(ctx, part)
	if r.atomic && !r.incomplete && err == nil {
		return nil
	}
	if err != nil && part != nil {
		return err
	}
	return cmp.Or(r.writeJournal(ctx), err, r.observe(ctx, part))
}

// observe reads what others have written since it last looked.
func (r *cascadeRound) observe(ctx context.Context, part []store.Update) error {
	snap, err := r.snapshotAt(ctx, 0)
	if err != nil {
		return err
	}
	defer snap.Close()
	for record, err := range snap.Records(ctx, r.seen, Pause) {
		if err != nil {
			return err
		}
		if record.Revision == r.done.Revision {
			continue
		}
		for change := range record.Changes(store.AllRelationships) {
			if change.Op == store.Delete || !r.plan.Deletes(change.Relationship) {
				continue
			}
			if r.plan.Rescues(&change.Relationship) {
				return errCascadeOvertaken
			}
			r.incomplete = true
			r.late.add(&change.Relationship)
		}
		if err := record.Err(); err != nil {
			return err
		}
	}
	r.seen = snap.Revision()
	state, err := r.suspensionAt(snap)
	if err == nil && !r.late.permit(state.original, part) {
		err = errCascadeOvertaken
	}
	return cmp.Or(r.plan.Err(), err)
}
