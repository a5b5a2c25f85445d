package largechange

import (
	"cmp"
	"context"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/change/undo"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/store"
)

// UndoUpdates lists the updates of an undo. The caller must close the result, which leaves plan open.
func (s *Runner) UndoUpdates(ctx context.Context, in *openfga.State, plan *undo.Plan) (*Plan, error) {
	target := s.MainSchema()
	if in != nil {
		var err error
		target, err = s.OpenTarget(ctx, in.ID)
		if err != nil {
			return nil, err
		}
	}
	var err error
	p := &Plan{Summary: bulk.NewSummary(), Change: Change{
		Operation: undoOperation(in, plan.String()),
		Updates:   s.NewSpool(store.Touch), Target: target, PartSize: min(undoPartSize, s.Replica.MaxAtomic()), needsAnswers: in != nil,
	}}
	for u, visible := range plan.Effects {
		if visible { // otherwise its removal by the expiration sweep would change the digest
			err = p.Summary.Add(u)
		}
		if u.Op == store.Create { // an expired version may be stored
			u.Op = store.Touch
		}
		if err = cmp.Or(err, p.Updates.Add(u)); err != nil {
			break
		}
	}
	if err := cmp.Or(err, plan.Err()); err != nil {
		p.Close()
		return nil, err
	}
	p.DeletesMayGrant = p.Summary.Deleted > 0
	return p, nil
}

func undoOperation(in *openfga.State, identity string) backend.Operation {
	if in != nil {
		identity += " " + in.ID
	}
	return backend.Operation{Name: "undo", Input: identity}
}

// undoLabels returns undo.Config.LabelOf.
func undoLabels(in *openfga.State) func(identity string) uint64 {
	return func(identity string) uint64 {
		labels := backend.NewLabeler(undoOperation(in, identity))
		return labels.Next(true).ID
	}
}

// UndoCall is one call of an undo.
type UndoCall struct {
	StoreID string // empty for the main schema
	Digest  string // unless it is empty, it confirms a plan

	// Select returns what to undo, with the names of the store. That is nil for the main schema.
	Select func(*openfga.State) (undo.Selection, error)

	// Progress is called after each part, and once more when the undo is complete.
	Progress func(Undone) error
}

// Undone is the progress of an undo.
type Undone struct {
	Plan        *undo.Plan     // valid until Progress returns
	Store       *openfga.State // nil for the main schema
	First, Last store.Revision // that it has written; 0 if none
	Complete    bool

	// These are zero once the undo is complete. The plan then has the totals.
	Written   undo.Counts
	Remaining int
}

// Undo reverts the selected changes. Package undo decides what that writes.
func (s *Runner) Undo(ctx context.Context, call UndoCall) error {
	t := &undoTarget{runner: s, call: call, done: backend.Written{What: "changed", Next: "repeat the undo to finish it"}}
	err := s.Run(ctx, Job{
		Produce:   func(ctx context.Context) (*Plan, error) { return s.produceUndo(ctx, t) },
		Digest:    call.Digest,
		Contended: "other clients keep writing the relationships of this undo; stop them, and repeat it",
	})
	if err != nil {
		return t.done.Stopped(err)
	}
	return nil
}

func (s *Runner) produceUndo(ctx context.Context, t *undoTarget) (*Plan, error) {
	err := s.WithLatest(ctx, t.call.StoreID, func(v *backend.ReadView) error {
		t.in = v.Store
		selection, err := t.call.Select(v.Store)
		if err != nil {
			return err
		}
		t.plan, err = s.PlanUndo(ctx, v, selection)
		return err
	})
	if err != nil {
		return nil, err
	}
	p, err := s.UndoUpdates(ctx, t.in, t.plan)
	if err != nil {
		t.plan.Close()
		return nil, err
	}
	t.labels = backend.NewLabeler(p.Operation) // only an undo that has written nothing is planned again
	t.remaining = p.Updates.Len()
	p.Write = t.writePart
	p.Release = t.plan.Close
	p.Finish = func(ctx context.Context) error {
		if err := t.plan.RecordSelection(ctx, t); err != nil {
			return err
		}
		if err := t.plan.EndUnfinished(ctx, t); err != nil {
			return err
		}
		return t.report(Undone{Complete: true})
	}
	return p, nil
}

// undoTarget is the undo.Target of one call.
type undoTarget struct {
	runner      *Runner
	call        UndoCall
	in          *openfga.State // nil for the main schema
	plan        *undo.Plan
	labels      backend.Labeler
	lastPart    bool
	done        backend.Written
	remaining   int
	read        store.Revision
	first, last store.Revision
}

func (t *undoTarget) Read(ctx context.Context, f func(undo.Source) error) error {
	snap, err := t.runner.Snapshot(ctx, apiconv.FullyConsistent)
	if err != nil {
		return err
	}
	defer snap.Close()
	if t.in != nil {
		if err := t.in.Recheck(ctx); err != nil {
			return err
		}
	}
	t.read = snap.Revision()
	return f(undoSource{snap.Snapshot, t.runner.Backend, t.in})
}

func (t *undoTarget) Write(ctx context.Context, tx store.Transaction) error {
	if t.call.Digest != "" && t.first == 0 && t.plan.Revised {
		return ErrOutdated
	}
	if err := t.plan.RecordSelection(ctx, t); err != nil {
		return err
	}
	tx.Label = t.labels.Next(t.lastPart)
	result, err := t.propose(ctx, tx)
	if err != nil {
		return err
	}
	t.labels.Committed(&tx)
	t.first = cmp.Or(t.first, result.Revision)
	t.last = result.Revision
	t.done.Add(result, result.Created+result.Touched+result.Deleted)
	backend.CallOf(ctx).Committed.Store(new(t.done))
	return nil
}

func (t *undoTarget) Record(ctx context.Context, tx store.Transaction) error {
	_, err := t.propose(ctx, tx)
	return t.runner.TolerateFullDisk("undo", err)
}

func (t *undoTarget) writePart(ctx context.Context, part []store.Update, last bool) error {
	t.lastPart = last
	written, err := t.plan.Write(ctx, t, part)
	if err != nil {
		return err
	}
	t.remaining -= len(part)
	return t.report(Undone{Written: written, Remaining: t.remaining})
}

func (t *undoTarget) report(state Undone) error {
	state.Plan = t.plan
	state.Store = t.in
	state.First = t.first
	state.Last = t.last
	return t.call.Progress(state)
}
