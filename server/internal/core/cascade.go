package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/server/internal/cascade"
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
//   - It uses no idempotency keys, because a repeated call finds only what remains.

// CascadeProgress is told about each plan, and each transaction that deletes relationships.
type CascadeProgress struct {
	Planned func(*CascadePlan) error
	Deleted func(Written) error
}

var errCascadeOvertaken = errors.New("concurrent writes require a new plan")

// DeleteCascade deletes an object and those that belong to it, as resources and as subjects.
func (s *Backend) DeleteCascade(ctx context.Context, c Cascade, progress CascadeProgress) (Written, error) {
	q := &sequence{Backend: s, done: Written{What: "deleted", Next: "repeat the call to delete the rest"}, progress: progress.Deleted}
	smallest := 0
	for idle := 0; idle < maxIdlePlans; idle++ {
		round := &cascadeRound{sequence: q, cascade: c}
		err := round.run(ctx, progress.Planned)
		if err == nil {
			err = cmp.Or(s.EndSuspension(ctx, c.operation()), s.removeJournal(ctx, c))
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
	result, err := r.ProposeKeyed(ctx, store.Transaction{Updates: part, Bulk: true}, "")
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

func (r *cascadeRound) writeJournal(ctx context.Context) error {
	number := 0
	for page, err := range r.plan.NewPages() {
		if err := cmp.Or(err, r.plan.Err()); err != nil {
			return err
		}
		number++
		key := fmt.Sprintf("%s%d-%d", r.cascade.journal(), r.plan.change.At, number)
		if err := r.changeJournal(ctx, store.DocumentUpdate{Key: key, Class: store.ClassOpen, Value: page}); err != nil {
			return err
		}
	}
	return nil
}

func (s *Backend) removeJournal(ctx context.Context, c Cascade) error {
	const pagesPerTransaction = 100
	snap, err := s.snapshotAt(ctx, 0)
	if err != nil {
		return err
	}
	defer snap.Close()
	var pages []store.DocumentUpdate
	for page, err := range snap.Documents(ctx, c.journal(), "") {
		if err != nil {
			return err
		}
		pages = append(pages, store.DocumentUpdate{Key: page.Key})
	}
	for part := range slices.Chunk(pages, pagesPerTransaction) {
		if err := s.changeJournal(ctx, part...); err != nil {
			return err
		}
	}
	return nil
}

func (s *Backend) changeJournal(ctx context.Context, pages ...store.DocumentUpdate) error {
	_, err := s.ProposeKeyed(WithWriter(ctx, byCascade), store.Transaction{Documents: pages}, "")
	return err
}

// checkJournals keeps clients from adding objects to somebody else's cascade.
func (a *admission) checkJournals(context.Context) error {
	for _, u := range a.tx.Documents {
		if u.Value != nil && strings.HasPrefix(u.Key, cascade.JournalPrefix) {
			return status.Errorf(codes.PermissionDenied, "the key %.200q is reserved for cascading deletes: choose another", u.Key)
		}
	}
	return nil
}
