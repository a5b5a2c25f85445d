package largechange

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/change/cascade"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// A cascade deletes in rounds. Each plans at one revision, and writes one large change.
//
// Invariants:
//
//   - Before a transaction that may not be the last, the journal has all objects of the round.
//   - Before its first delete, a round has recorded its objects for later undos.
//   - Before each transaction, the round has seen the writes since its plan. It ends early if one
//     gives an object a surviving parent, or shares it, or if the transaction would lift a ban from one.
//   - The call succeeds only after a round during which nobody has written to its objects.
//   - A repeated call finds only what remains, so only the completion has the idempotency key.
//   - In a store, a round ends before its next transaction once there is a model that it did not consider.

// CascadeCall has the options of one call.
type CascadeCall struct {
	Digest  string                      // unless empty, the only plan that may be written
	Planned func(*CascadePlan) error    // for each plan
	Deleted func(backend.Written) error // for each transaction that deletes relationships
}

// DeleteCascade deletes an object and those that belong to it, as resources and as subjects, or
// removes a member from them.
func (s *Runner) DeleteCascade(ctx context.Context, c Cascade, call CascadeCall) (backend.Written, error) {
	done := backend.Written{What: "deleted", Next: "repeat the call to delete the rest"}
	q := &sequence{Runner: s, done: done, progress: call.Deleted, labels: backend.NewLabeler(c.operation())}
	// A consistent read makes this node know the completion of an earlier call.
	if _, _, err := s.StoredSchema(ctx); err != nil {
		return q.done, err
	}
	if q.earlierStep(ctx) != noStep {
		return q.done, q.completeCascade(ctx, c) // it fails if the key was used for another request
	}
	var round *cascadeRound
	var lifted error // of an earlier round, whose gain later plans no longer see
	err := s.Run(ctx, Job{
		Produce: func(ctx context.Context) (*Plan, error) {
			if round != nil {
				verdict, err := round.liftingVerdict(ctx)
				if err != nil {
					return nil, err
				}
				if verdict != nil {
					lifted = verdict.Incomplete(round.plan.names(ctx))
				}
			}
			// A removal always ends with another round, which must not record all objects again.
			covered := c.hasMember() && round != nil && round.covered
			round = &cascadeRound{sequence: q, cascade: c, confirmed: call.Digest != "", covered: covered, deletedBefore: q.done.Count}
			return round.produce(ctx)
		},
		Digest: call.Digest,
		Review: func(*Plan) (bool, error) {
			if err := round.plan.Refusal(ctx); err != nil {
				return false, err
			}
			return true, cmp.Or(round.checkJournal(), call.Planned(round.plan))
		},
		Contended: c.contended(),
	})
	if err == nil && !round.plan.Plan.Verdict.Uncompared() { // otherwise a repetition needs it
		err = s.removeJournal(ctx, round.plan.Journal)
	}
	if err != nil {
		return q.done, err
	}
	incomplete := round.plan.incomplete(ctx)
	if c.mayForgetStores(round.plan) { // a store also explains a tenant that is missing here
		incomplete = cmp.Or(s.CheckForgottenStores(ctx, c.Member, q.done), incomplete)
	}
	incomplete = cmp.Or(lifted, incomplete) // a repetition reports the latter, but not the former
	if incomplete != nil {
		return q.done, q.endIncomplete(ctx, incomplete)
	}
	return q.done, q.completeCascade(ctx, c) // only now, because a call that finds the journal continues the change
}

func (c Cascade) mayForgetStores(p *CascadePlan) bool {
	return c.hasMember() && c.StoreID == "" && len(p.Keeps.Remaining) == 0
}

// PreviewForgottenStores lets the dry run of a removal say that it would fail for the member's stores.
// It follows FindRemaining.
func (s *Runner) PreviewForgottenStores(ctx context.Context, c Cascade, p *CascadePlan) error {
	if !c.mayForgetStores(p) {
		return nil
	}
	err := s.CheckForgottenStores(ctx, c.Member, backend.Written{Count: uint64(p.Total)})
	if !reason.Incomplete.Matches(err) {
		return err
	}
	p.Keeps.Incomplete = status.Convert(err).Message()
	return nil
}

// endIncomplete ends the change without the idempotency key, so that a repeated call fails too.
func (q *sequence) endIncomplete(ctx context.Context, incomplete error) error {
	q.done.Next = ""
	if q.labels.Open() {
		return cmp.Or(q.endChange(ctx), incomplete)
	}
	return incomplete
}

func (c Cascade) contended() string {
	if c.hasMember() {
		return fmt.Sprintf("other clients keep adding %s to %s or its objects, or keep moving those objects; stop these writes, and repeat the call", c.Member, c.Root)
	}
	return fmt.Sprintf("other clients keep writing to %s or its objects; stop these writes, and repeat the call", c.Root)
}

// completeCascade records the end of the change and the call's idempotency key in one transaction,
// so that a repeated call either continues the change or does nothing.
func (q *sequence) completeCascade(ctx context.Context, c Cascade) error {
	if hasIdempotencyKey(ctx) {
		_, err := q.Propose(ctx, store.Transaction{Label: q.labels.Next(true), Metadata: map[string]any{"pemba-completes": c.journal(cascade.JournalPrefix)}})
		return err
	}
	if q.labels.Open() {
		return q.endChange(ctx)
	}
	return nil
}

func hasIdempotencyKey(ctx context.Context) bool {
	return apiconv.Header(ctx, headers.IdempotencyKey) != ""
}

type cascadeRound struct {
	*sequence
	cascade   Cascade
	confirmed bool // by a digest
	plan      *CascadePlan
	covered   bool // see cover

	deletedBefore uint64 // by earlier rounds

	seen       store.Revision
	late       *lateMatches
	incomplete bool // there are late matches, or the comparison is postponed
}

// liftingVerdict returns the round's verdict if it has begun a delete that may give its person access, or else nil.
func (r *cascadeRound) liftingVerdict(ctx context.Context) (*gain.Verdict, error) {
	if r.plan == nil || r.done.Count == r.deletedBefore || !r.plan.Plan.Verdict.MayLift() {
		return nil, nil
	}
	verdict := r.plan.Plan.Verdict
	if !verdict.Postponed() {
		return verdict, nil
	}
	snap, err := r.SnapshotForWrite(ctx, r.plan.Plan.At)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	verdict, err = verdict.Complete(ctx, snap)
	if !verdict.MayLift() {
		return nil, err
	}
	return verdict, nil
}

func (r *cascadeRound) produce(ctx context.Context) (*Plan, error) {
	snap, err := r.SnapshotForWrite(ctx, 0)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	r.seen = snap.Revision()
	r.plan, err = r.planCascade(ctx, snap, r.cascade, !r.confirmed)
	if err != nil {
		return nil, err
	}
	r.plan.hadMember = r.done.Count > 0
	if r.plan.Total == 0 {
		if err := r.FindRemaining(ctx, snap, r.plan); err != nil {
			r.plan.Close()
			return nil, err
		}
	}
	r.incomplete = r.plan.Plan.Verdict.Postponed()
	r.late = newLateMatches(r.plan.Schemas...)
	r.plan.Plan.Write = r.deletePart
	r.plan.Plan.Finish = r.finish
	return r.plan.Plan, nil
}

// checkJournal refuses to trust a journal that the history can no longer correct.
func (r *cascadeRound) checkJournal() error {
	if !r.plan.Stale || r.plan.Unlinked == 0 || r.confirmed {
		return nil
	}
	return backend.FailedPrecondition("an interrupted cascade that is older than the history lists %d objects that no link connects to %s, and they may have left it since; "+
		"review the dry run and confirm its digest, or abandon that cascade by deleting the documents under %s", r.plan.Unlinked, r.cascade.Root, r.plan.Journal)
}

func (r *cascadeRound) deletePart(ctx context.Context, part []store.Update, _ bool) error {
	covers, err := r.cover(ctx)
	if err != nil {
		return err
	}
	if err := cmp.Or(r.Access.Recheck(ctx), r.prepare(ctx, part)); err != nil {
		return err
	}
	last := r.plan.Plan.Atomic && !r.incomplete && !r.plan.Resumed && !hasIdempotencyKey(ctx)
	tx := store.Transaction{Updates: part, PartOf: covers, Label: r.labels.Next(last), Bulk: true, Metadata: map[string]any{cascadeKey: r.plan.Journal}}
	result, err := r.commit(ctx, r.plan.hold, tx)
	if _, violated := errors.AsType[*store.ConstraintError](err); violated {
		return ErrOutdated // the next plan reports the violation, if it remains
	} else if err != nil {
		return err
	}
	return r.committed(ctx, result, result.Deleted)
}

// commit proposes a transaction to the round's target. h may be nil.
func (r *cascadeRound) commit(ctx context.Context, h *hold, tx store.Transaction) (replica.Result, error) {
	r.target = r.plan.Target
	defer func() { r.target = nil }() // the end of a change does not depend on the store
	return r.commitHeld(ctx, h, tx, "")
}

func (r *cascadeRound) finish(ctx context.Context) error {
	if r.plan.Total == 0 {
		return r.TolerateFullDisk("cascade", r.coverOnly(ctx))
	}
	if r.cascade.hasMember() { // it ends only with a plan that is empty: see member.go
		return ErrOutdated
	}
	if err := r.prepare(ctx, nil); err != nil || !r.incomplete {
		return err
	}
	return ErrOutdated
}

// prepare establishes the invariants of the journal and of concurrent writes.
func (r *cascadeRound) prepare(ctx context.Context, part []store.Update) error {
	err := r.observe(ctx, part)
	if r.cascade.hasMember() {
		return err
	}
	if r.plan.Plan.Atomic && !r.incomplete && err == nil {
		return nil
	}
	if err != nil && part != nil {
		return err
	}
	return cmp.Or(r.writeJournal(ctx), err, r.observe(ctx, part))
}

// observe reads what others have written since it last looked.
func (r *cascadeRound) observe(ctx context.Context, part []store.Update) error {
	snap, err := r.SnapshotForWrite(ctx, 0)
	if err != nil {
		return err
	}
	defer snap.Close()
	selector := store.Select(r.plan.Store.Filter())
	for record, err := range snap.Records(ctx, r.seen, backend.Pause) {
		if err != nil {
			return err
		}
		if record.Revision == r.done.Revision {
			continue
		}
		for change := range record.Changes(selector) {
			if change.Op != store.Delete && !r.tolerates(&change.Relationship) {
				return ErrOutdated
			}
		}
		if err := record.Err(); err != nil {
			return err
		}
	}
	r.seen = snap.Revision()
	current := r.plan.Schemas[0] // a store checks its models when it commits
	if r.plan.Store == nil {
		state, err := r.SuspensionAt(snap)
		if err != nil {
			return err
		}
		current = state.Original
	}
	if !r.late.permit(current, part) {
		return cmp.Or(r.plan.Err(), ErrOutdated)
	}
	return r.plan.Err()
}

// tolerates takes a relationship that was written after the plan. It reports whether the plan still holds.
func (r *cascadeRound) tolerates(written *engine.Relationship) bool {
	// Until a confirmed plan has begun, it can still be refused as a whole.
	unbegun := r.confirmed && r.done.Transactions == 0
	if r.plan.Outdates(written) || (unbegun && r.plan.Deletes(*written)) {
		return false
	}
	if r.plan.MayDelete(*written) {
		r.incomplete = true
		r.late.add(written)
	}
	return true
}
