package pembaapi

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/pemba-authz/pemba/schema"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/undo"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/openfga"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

const (
	undoExamples = 10
	undoPartSize = 1_000
)

func toUndoSelection(in *openfga.State, s *pembav1.UndoSelection) (undo.Selection, error) {
	if n := len(s.GetRevisions()); n == 0 || n > maxChanges {
		return undo.Selection{}, wire.Invalid("the selection has %d ranges of revisions; specify 1 to %d", n, maxChanges)
	}
	var ranges []undo.Range
	for _, r := range s.Revisions {
		first, last := r.GetFirst(), cmp.Or(r.GetLast(), r.GetFirst())
		if first == 0 || last < first {
			return undo.Selection{}, wire.Invalid("the range %d..%d is invalid: first must be at least 1, and not greater than last", first, last)
		}
		ranges = append(ranges, undo.Range{First: store.Revision(first), Last: store.Revision(last)})
	}
	filter, err := optionalFilter(in, s.Filter)
	return undo.Selection{Ranges: undo.Merge(ranges), Actor: s.Actor, Filter: filter}, err
}

func planUndo(ctx context.Context, b *core.Backend, v *core.ReadView, sel *pembav1.UndoSelection) (*undo.Plan, error) {
	selection, err := toUndoSelection(v.Store, sel)
	if err != nil {
		return nil, err
	}
	if err := b.Gates.Memory.Check(true); err != nil {
		return nil, b.Overloaded(err)
	}
	sources, err := b.Sources()
	if err != nil {
		return nil, err
	}
	allow := func(r *engine.Relationship) error { return cmp.Or(b.Reserved.Check(r), sources.Check(r)) }
	plan, err := undo.New(ctx, undoSource{v.Snap.Snapshot, v.Store}, selection, undo.Config{
		Schema: v.Engine.Schema, Now: b.Now, Allow: allow, Pause: core.Pause, Validate: v.Validate,
	})
	if _, refused := errors.AsType[*undo.RefusedError](err); refused {
		return nil, status.Error(codes.FailedPrecondition, wire.Shorten(v.Store.Reword(err.Error())))
	}
	return plan, err
}

// undoUpdates returns the updates that an undo would write at the revision of v.
func undoUpdates(ctx context.Context, b *core.Backend, v *core.ReadView, sel *pembav1.UndoSelection) ([]store.Update, error) {
	plan, err := planUndo(ctx, b, v, sel)
	if err != nil {
		return nil, err
	}
	return slices.Collect(plan.Updates()), nil
}

// PlanUndo implements pemba.v1.
func (s *changeService) PlanUndo(ctx context.Context, req *pembav1.PlanUndoRequest) (*pembav1.PlanUndoResponse, error) {
	resp := &pembav1.PlanUndoResponse{StoreId: req.StoreId}
	return resp, s.withLatest(ctx, req.StoreId, func(v *core.ReadView) error {
		plan, err := planUndo(ctx, s.Backend, v, req.Selection)
		if err != nil {
			return err
		}
		for u := range plan.Updates() {
			example, err := exampleUpdate(v.Store, u)
			if err != nil {
				return err
			}
			if resp.Examples = append(resp.Examples, example); len(resp.Examples) == undoExamples {
				break
			}
		}
		resp.ReadAt, resp.ChangedAt = v.Token(), wire.FromTime(plan.ChangedAt)
		resp.Summary, err = undoSummary(v.Store, plan)
		return err
	})
}

func undoCounts(plan *undo.Plan, c undo.Counts) *pembav1.UndoSummary {
	return &pembav1.UndoSummary{
		Revisions: uint64(plan.Revisions), Restored: c[undo.Restored], Reverted: c[undo.Reverted], Deleted: c[undo.Deleted],
		Unchanged: c[undo.Unchanged], Expired: c[undo.Expired], Conflicted: c[undo.Conflicted],
	}
}

func undoSummary(in *openfga.State, plan *undo.Plan) (*pembav1.UndoSummary, error) {
	counts, conflicts := plan.Summary(maxChanges)
	out := undoCounts(plan, counts)
	for _, c := range conflicts {
		r, err := wire.FromRelationship(in.Plain(c.Relationship))
		if err != nil {
			return nil, err
		}
		out.Conflicts = append(out.Conflicts, &pembav1.UndoConflict{Relationship: r, Revision: uint64(c.By.Revision), Actor: c.By.Actor, Time: wire.FromTime(c.By.Time)})
	}
	return out, nil
}

// Undo implements pemba.v1.
func (s *changeService) Undo(req *pembav1.UndoRequest, stream pembav1.ChangeService_UndoServer) error {
	ctx := stream.Context()
	t := &undoTarget{backend: s.Backend, stream: stream, done: core.Written{What: "changed", Next: "repeat the undo to finish it"}}
	err := s.withLatest(ctx, req.StoreId, func(v *core.ReadView) (err error) {
		t.token, t.in = v.Snap.Token(), v.Store
		t.plan, err = planUndo(ctx, s.Backend, v, req.Selection)
		return err
	})
	if err != nil {
		return err
	}
	if err := t.plan.Run(ctx, t); err != nil {
		return t.done.Stopped(err)
	}
	summary, err := undoSummary(t.in, t.plan)
	if err != nil {
		return err
	}
	return t.send(&pembav1.UndoResponse{Summary: summary, Complete: true})
}

// undoTarget is the undo.Target of one call.
type undoTarget struct {
	backend     *core.Backend
	stream      pembav1.ChangeService_UndoServer
	in          *openfga.State // nil for the main schema
	plan        *undo.Plan
	done        core.Written
	token       string // of the last state read
	first, last store.Revision
}

func (t *undoTarget) Read(ctx context.Context, f func(undo.Source) error) error {
	snap, err := t.backend.Replica.Snapshot(ctx, replica.Consistency{Mode: replica.FullyConsistent})
	if err != nil {
		return err
	}
	defer snap.Close()
	if t.in != nil {
		if err := t.in.Recheck(ctx); err != nil {
			return err
		}
	}
	t.token = snap.Token()
	return f(undoSource{snap.Snapshot, t.in})
}

func (t *undoTarget) Split(ctx context.Context, updates iter.Seq[store.Update], write func(context.Context, []store.Update) error) error {
	c := core.Change{
		Operation: core.Operation{Name: "undo", Input: t.plan.String()},
		Updates:   t.backend.NewSpool(store.Touch), PartSize: min(undoPartSize, t.backend.Replica.MaxAtomic()), Write: write,
	}
	defer c.Updates.Close()
	if t.in != nil {
		c.Models = []*schema.Schema{t.in.Schema()}
	}
	for u := range updates {
		if err := c.Updates.Add(u); err != nil {
			return err
		}
	}
	return t.backend.WriteChange(ctx, c)
}

func (t *undoTarget) Write(ctx context.Context, tx store.Transaction) (store.Revision, error) {
	result, err := t.propose(ctx, tx)
	if err != nil {
		return 0, err
	}
	t.first, t.last = cmp.Or(t.first, result.Revision), result.Revision
	t.done.Add(result, len(tx.Updates))
	core.CallOf(ctx).Committed.Store(new(t.done))
	return result.Revision, nil
}

func (t *undoTarget) Progress(written undo.Counts, remaining int) error {
	return t.send(&pembav1.UndoResponse{Summary: undoCounts(t.plan, written), Remaining: uint64(remaining)})
}

func (t *undoTarget) send(r *pembav1.UndoResponse) error {
	r.WrittenAt, r.FirstRevision, r.LastRevision = wire.FromToken(t.token), uint64(t.first), uint64(t.last)
	if t.in != nil {
		r.StoreId = t.in.ID
	}
	return t.stream.Send(r)
}
