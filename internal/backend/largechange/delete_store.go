package largechange

import (
	"cmp"
	"context"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/store"
)

// TupleDeleter deletes the tuples of a store that match a filter, in two passes: those at the start of
// the call, and then those that were written meanwhile.
type TupleDeleter struct {
	Verdict *gain.Verdict
	Done    backend.Written
	First   store.Revision // of the first transaction

	runner   *Runner
	target   *openfga.FilterDelete
	progress func() error // may be nil
}

// eachRelationship visits the relationships of a listing.
type eachRelationship func(visit func(engine.Relationship) error) error

// NewTupleDeleter reviews a delete, and fails if it is refused. An urgent one takes no digest: see gain.Delete.
func (s *Runner) NewTupleDeleter(ctx context.Context, target *openfga.FilterDelete, urgent bool) (*TupleDeleter, error) {
	verdict, err := s.reviewUnder(ctx, target.Snapshot, gain.NewRules(target.Models...), []store.Filter{target.Filter}, urgent)
	if err != nil {
		return nil, err
	}
	return &TupleDeleter{Verdict: verdict, runner: s, target: target}, verdict.Refusal(target.State.PlainType)
}

// Preview returns the closed plan of Delete, or the error with which that would fail.
func (d *TupleDeleter) Preview(ctx context.Context, digest string) (plan *Plan, _ error) {
	t := d.target
	err := d.runner.Run(ctx, Job{
		Produce: func(ctx context.Context) (*Plan, error) { return d.plan(d.matches(ctx), bulk.NewSummary()) },
		Digest:  digest,
		Review: func(p *Plan) (write bool, err error) {
			plan = p
			deletes := plannedDeletes{kinds: p.Summary.DeletedKinds, filters: []store.Filter{t.Filter}, each: d.matches(ctx), models: t.Models, namespace: t.Filter.Namespace}
			p.DeletesMayGrant, err = d.runner.deletesMayGrant(ctx, t.Snapshot, deletes)
			return false, err
		},
	})
	return plan, err
}

// Delete deletes the matches that the verdict does not keep. Unless digest is empty, it must be that of
// their plan. progress, unless it is nil, is called after each transaction.
func (d *TupleDeleter) Delete(ctx context.Context, digest string, progress func() error) error {
	d.progress = progress
	var summary *bulk.Summary
	if digest != "" {
		summary = bulk.NewSummary()
	}
	listed := func(ctx context.Context) (*Plan, error) { return d.plan(d.matches(ctx), summary) }
	late := func(ctx context.Context) (*Plan, error) { return d.planLate(ctx, digest != "") }
	err := d.runner.Run(ctx, Job{Produce: listed, Digest: digest})
	if err == nil && d.Verdict.Postponed() {
		d.Verdict, err = d.Verdict.Complete(ctx, d.target.Snapshot)
	}
	if err == nil {
		err = d.runner.Run(ctx, Job{Produce: late})
	}
	if err == nil {
		err = d.Verdict.Incomplete(d.target.State.PlainType)
	}
	if err != nil && d.Done.Count > 0 {
		return &openfga.StoppedDeleteError{Deleted: d.Done.Count, Token: d.Done.Token, Err: err}
	}
	return err
}

// matches are those at the start of the call.
func (d *TupleDeleter) matches(ctx context.Context) eachRelationship {
	return func(visit func(engine.Relationship) error) error {
		return eachMatch(ctx, d.target.Snapshot, []store.Filter{d.target.Filter}, visit)
	}
}

// plan also adds the deletes to a summary, unless that is nil.
func (d *TupleDeleter) plan(each eachRelationship, summary *bulk.Summary) (*Plan, error) {
	t := d.target
	p := &Plan{Summary: summary, Verdict: d.Verdict, Finish: d.finish, Change: Change{
		Updates: d.runner.NewSpool(store.Delete), PartSize: t.PartSize, Write: d.deletePart,
		Models: t.Models, SuspendStore: t.Suspend, CheckSuspendStore: t.CheckSuspend,
	}}
	count := d.runner.summarizeDelete(summary)
	err := each(func(r engine.Relationship) error {
		if d.Verdict.Keeps(&r) {
			return nil
		}
		if err := d.runner.CheckOwner(&r); err != nil {
			return openfga.ForDelete(err)
		}
		if err := p.Updates.Add(store.Update{Op: store.Delete, Relationship: r.Key()}); err != nil || summary == nil {
			return err
		}
		return count(r)
	})
	if err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// planLate plans the matches that were written since the listing. An undo may have restored some before
// the filter was first recorded. A confirmed delete counts as earlier than all concurrent writes, so only
// that undo must yield to it.
func (d *TupleDeleter) planLate(ctx context.Context, confirmed bool) (*Plan, error) {
	snap, err := d.runner.SnapshotForWrite(ctx, 0)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	return d.plan(func(visit func(engine.Relationship) error) error {
		if confirmed {
			return d.eachRestored(ctx, snap.Snapshot, visit)
		}
		return eachMatch(ctx, snap, []store.Filter{d.target.Filter}, visit)
	}, nil)
}

// eachRestored visits the matches that undos have created between the listing and the first transaction.
func (d *TupleDeleter) eachRestored(ctx context.Context, snap *store.Snapshot, visit func(engine.Relationship) error) error {
	for r, err := range snap.Records(ctx, d.target.Snapshot.Revision(), backend.Pause) {
		if err != nil || r.Revision >= d.First {
			return err
		}
		isUndo := r.Metadata()["undoes"] != nil
		for c := range r.Changes(store.Select(d.target.Filter)) {
			if !isUndo || c.Op != store.Create {
				continue
			}
			if err := visit(c.Relationship); err != nil {
				return err
			}
		}
		if err := r.Err(); err != nil {
			return err
		}
	}
	return nil
}

func (d *TupleDeleter) deletePart(ctx context.Context, part []store.Update, last bool) error {
	if err := d.runner.Access.Recheck(ctx); err != nil {
		return err
	}
	result, err := d.target.Commit(ctx, store.Transaction{Updates: part, Bulk: true, PartOf: []store.Deletion{{Filter: d.target.Filter, More: !last}}})
	if err != nil {
		return err
	}
	d.First = cmp.Or(d.First, result.Revision)
	d.Done.Add(result, result.Deleted)
	if d.progress == nil {
		return nil
	}
	return d.progress()
}

// finish records the filter even without a match, so that no undo restores what it selects.
func (d *TupleDeleter) finish(ctx context.Context) error {
	if d.First == 0 {
		if err := d.deletePart(ctx, nil, true); err != nil {
			return err
		}
	}
	return d.target.Resume(ctx)
}
