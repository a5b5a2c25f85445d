package pembaapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/relproto"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/accessdiff"
	"github.com/pemba-authz/pemba/server/internal/bulk"
	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/scope"
	"github.com/pemba-authz/pemba/server/internal/undo"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/openfga"
	"github.com/pemba-authz/pemba/server/openfga/model"
	"github.com/pemba-authz/pemba/server/store"
)

const (
	undoExamples = 10
	undoPartSize = 1_000

	undoBatchBytes = 1 << 20 // of a dry run
	undoBuffers    = 16      // share the request's memory, with room for a part and its order
	minUndoBuffer  = 256 << 10
	maxUndoBuffer  = 4 << 20
)

func toUndoSelection(ctx context.Context, in *openfga.State, s *pembav1.UndoSelection) (undo.Selection, error) {
	if n := len(s.GetRevisions()); n == 0 || n > maxChanges {
		return undo.Selection{}, wire.Invalid("the selection has %d ranges of revisions; specify 1 to %d", n, maxChanges)
	}
	var ranges []undo.Range
	for _, r := range s.Revisions {
		first := r.GetFirst()
		last := cmp.Or(r.GetLast(), first)
		if first == 0 || last < first {
			return undo.Selection{}, wire.Invalid("the range %d..%d is invalid: first must be at least 1, and not greater than last", first, last)
		}
		ranges = append(ranges, undo.Range{First: store.Revision(first), Last: store.Revision(last)})
	}
	excluded, err := toExcluded(in, s.ExcludedSubjects)
	if err != nil {
		return undo.Selection{}, err
	}
	filters, err := optionalFilter(ctx, in, s.Filter)
	return undo.Selection{Ranges: ranges, Actor: s.Actor, Filters: filters, Force: s.Force, Excluded: excluded}, err
}

func toExcluded(in *openfga.State, texts []string) (excluded []engine.Object, _ error) {
	if len(texts) > maxChanges {
		return nil, wire.Invalid("the selection excludes %d subjects; the maximum is %d", len(texts), maxChanges)
	}
	parse := engine.ParseObject
	if in != nil {
		parse = model.ParseObject
	}
	for _, text := range texts {
		if object, _, isUserset := strings.Cut(text, "#"); isUserset {
			return nil, wire.Invalid("the excluded subject %.200q has a relation; specify %.200q, which includes its usersets", text, object)
		}
		if strings.HasSuffix(text, ":"+engine.Wildcard) {
			return nil, wire.Invalid("the excluded subject %.200q is a wildcard; specify one object, as TYPE:ID", text)
		}
		o, err := parse(text)
		if err != nil {
			return nil, wire.Invalid("the excluded subject %.200q is not TYPE:ID: %v", text, err)
		}
		excluded = append(excluded, engine.Object{Type: in.StoredType(o.Type), ID: o.ID})
	}
	return excluded, nil
}

// undoScratch configures the files of a plan. Like a delete, a plan may use the disk's reserve.
func undoScratch(b *core.Backend) bulk.Scratch {
	scratch := b.NewSpool(store.Delete).Scratch
	if memory := b.Limits.Engine.CandidateBytes; memory > 0 {
		scratch.Memory = int(min(max(memory/undoBuffers, minUndoBuffer), maxUndoBuffer))
	}
	return scratch
}

// planUndo returns a validated plan, which the caller must close.
func planUndo(ctx context.Context, b *core.Backend, v *core.ReadView, sel *pembav1.UndoSelection) (*undo.Plan, error) {
	selection, err := toUndoSelection(ctx, v.Store, sel)
	if err != nil {
		return nil, err
	}
	if err := b.Gates.Memory.Check(true); err != nil {
		return nil, b.Overloaded(err)
	}
	var key *scope.Scope
	schemas, err := v.Store.Models(ctx)
	if err != nil {
		return nil, err
	} else if v.Store == nil {
		schemas = []*schema.Schema{b.Unsuspended(v.Engine.Schema)}
		key = scope.Of(ctx)
	}
	moves, err := v.Snap.RecordedMoves()
	if err != nil {
		return nil, err
	}
	plan, err := undo.New(ctx, undoSource{v.Snap.Snapshot, b, v.Store}, selection, undo.Config{
		Schemas: schemas, Engine: v.Engine, Now: b.Now, Pause: core.Pause, Legacy: !b.Replica.KeepsRevocations(),
		Namespace: v.Store.Filter().Namespace, Moves: moves, Scope: key, Caller: core.CallerName(ctx), Scratch: undoScratch(b),
	})
	if _, refused := errors.AsType[*undo.RefusedError](err); refused {
		return nil, undoRefusal(v.Store, err)
	} else if err != nil {
		return nil, err
	}
	first := slices.MinFunc(selection.Ranges, func(a, b undo.Range) int { return cmp.Compare(a.First, b.First) }).First
	err = checkNotRenamed(b, v, first, plan)
	if err == nil {
		err = plan.Validate(v.Snap, undoBatchBytes, func(batch []store.Update) error { return judgeUndo(ctx, b, v, schemas, batch) })
	}
	if e, ok := errors.AsType[*store.ConstraintError](err); ok {
		err = constraintRefusal(plan, e.Resource, err)
	}
	if err != nil {
		plan.Close()
		return nil, err
	}
	return plan, nil
}

// judgeUndo returns the refusal of some updates, so that an undo does not stop halfway.
func judgeUndo(ctx context.Context, b *core.Backend, v *core.ReadView, models []*schema.Schema, updates []store.Update) (err error) {
	var refused engine.Relationship
	if v.Store == nil && len(updates) > 0 {
		tx := store.Transaction{Updates: updates, Bulk: true}
		if err := b.CheckWrite(ctx, &tx); err != nil {
			return err
		}
		_, err = b.Replica.Judge(ctx, v.Snap, tx)
		if e, ok := errors.AsType[*store.UpdateError](err); ok {
			refused = e.Update.Relationship
			err = e.Err
		} else if err != nil {
			return err
		}
	}
	for _, u := range updates {
		allows := func(m *schema.Schema) bool {
			r := m.Relation(u.Relationship.Resource.Type, u.Relationship.Relation)
			return r != nil && engine.Conforms(r, &u.Relationship.Subject, u.Relationship.Trait)
		}
		if err == nil && v.Store != nil && u.Op != store.Delete && !slices.ContainsFunc(models, allows) {
			refused = u.Relationship
			err = v.Store.Allows(u.Relationship)
		}
	}
	if err != nil {
		return undoRefusal(v.Store, fmt.Errorf("the schema no longer allows %s: %s; restore the schema first, or undo the rest with a filter", refused.Key(), core.ErrorText(ctx, err)))
	}
	return core.Pause(ctx)
}

func constraintRefusal(plan *undo.Plan, resource engine.Object, err error) error {
	c, found := plan.ConflictOn(resource)
	if found && c.By.Revision == 0 {
		return status.Errorf(codes.FailedPrecondition, "%v, and %s is skipped because a subject is excluded; correct that resource first, or exclude fewer subjects", err, c.Relationship)
	}
	if found {
		err = fmt.Errorf("%w, and %s is skipped because it conflicts with revision %d", err, c.Relationship, c.By.Revision)
	}
	return status.Errorf(codes.FailedPrecondition, "%v; also select the later changes to that resource, or correct it first", err)
}

func undoRefusal(in *openfga.State, err error) error {
	return status.Error(codes.FailedPrecondition, wire.Shorten(in.Reword(err.Error())))
}

// undoChange returns the updates of a plan, for WriteChange or CheckChange.
func (s *changeService) undoChange(ctx context.Context, in *openfga.State, plan *undo.Plan) (c core.Change, err error) {
	c = core.Change{Operation: core.Operation{Name: "undo", Input: plan.String()}, PartSize: min(undoPartSize, s.Replica.MaxAtomic())}
	if c.Models, err = in.Models(ctx); err != nil {
		return c, err
	} else if in != nil {
		c.Input += " " + in.ID
	}
	c.Updates = s.NewSpool(store.Touch)
	for u := range plan.Updates() {
		if err := c.Updates.Add(u); err != nil {
			c.Updates.Close()
			return c, err
		}
	}
	if err := plan.Err(); err != nil {
		c.Updates.Close()
		return c, err
	}
	return c, nil
}

// proposeUndo applies an undo to the second state of a comparison. The caller must close the plan
// after the comparison.
func proposeUndo(ctx context.Context, b *core.Backend, v *core.ReadView, sel *pembav1.UndoSelection, c *accessdiff.Comparison) (*undo.Plan, error) {
	plan, err := planUndo(ctx, b, v, sel)
	if err != nil {
		return nil, err
	}
	plan.Propose(c)
	return plan, nil
}

// PlanUndo implements pemba.v1.
func (s *changeService) PlanUndo(ctx context.Context, req *pembav1.PlanUndoRequest) (*pembav1.PlanUndoResponse, error) {
	resp := &pembav1.PlanUndoResponse{StoreId: req.StoreId}
	return resp, s.withLatest(ctx, req.StoreId, func(v *core.ReadView) error {
		plan, err := planUndo(ctx, s.Backend, v, req.Selection)
		if err != nil {
			return err
		}
		defer plan.Close()
		c, err := s.undoChange(ctx, v.Store, plan)
		if err == nil {
			err = s.CheckChange(ctx, c)
		}
		if err != nil {
			return err
		}
		for u := range plan.Updates() {
			example, err := exampleUpdate(v.Store, u)
			if err != nil {
				return err
			}
			resp.Examples = append(resp.Examples, example)
			if len(resp.Examples) == undoExamples {
				break
			}
		}
		for _, subject := range plan.Unaffected() {
			resp.UnaffectedSubjects = append(resp.UnaffectedSubjects, v.Store.PlainType(subject.Type)+":"+subject.ID)
		}
		resp.ReadAt = v.Token()
		resp.ChangedAt = wire.FromTime(plan.ChangedAt)
		resp.RequestsRecorded = !plan.Unrecorded
		resp.Summary, err = undoSummary(v.Store, plan)
		return err
	})
}

func undoCounts(plan *undo.Plan, c undo.Counts) *pembav1.UndoSummary {
	out := &pembav1.UndoSummary{
		Revisions: uint64(plan.Revisions), Restored: c[undo.Restored], Reverted: c[undo.Reverted], Deleted: c[undo.Deleted],
		Unchanged: c[undo.Unchanged], Expired: c[undo.Expired], Conflicted: c[undo.Conflicted],
	}
	if plan.Excludes() {
		out.Excluded = new(c[undo.Excluded])
	}
	return out
}

func undoSummary(in *openfga.State, plan *undo.Plan) (*pembav1.UndoSummary, error) {
	counts, conflicts := plan.Summary(maxChanges)
	out := undoCounts(plan, counts)
	for _, c := range conflicts {
		r, err := wire.FromRelationship(in.Plain(c.Relationship))
		if err != nil {
			return nil, err
		}
		conflict := &pembav1.UndoConflict{Relationship: r, Revision: uint64(c.By.Revision), Actor: c.By.Actor}
		if c.By.Revision != 0 {
			conflict.Time = wire.FromTime(c.By.Time)
		}
		out.Conflicts = append(out.Conflicts, conflict)
	}
	count, leavers := plan.Leavers(maxChanges)
	out.PossibleLeaverCount = uint64(count)
	size := 0
	for _, l := range leavers {
		if size > changesBytes/2 { // with the conflicts, long ids could exceed a client's limit for messages
			break
		}
		plain := in.Plain(l.Relationship)
		lost, err := wire.FromRelationship(plain)
		if err != nil {
			return nil, err
		}
		out.PossibleLeavers = append(out.PossibleLeavers, &pembav1.PossibleLeaver{
			Subject: relproto.Object(plain.Subject.Object), Updates: l.Updates,
			Lost: lost, Revision: uint64(l.By.Revision), Actor: l.By.Actor, Time: wire.FromTime(l.By.Time),
		})
		size += proto.Size(out.PossibleLeavers[len(out.PossibleLeavers)-1])
	}
	return out, plan.Err()
}

// Undo implements pemba.v1.
func (s *changeService) Undo(req *pembav1.UndoRequest, stream pembav1.ChangeService_UndoServer) error {
	ctx := stream.Context()
	t := &undoTarget{backend: s.Backend, stream: stream, done: core.Written{What: "changed", Next: "repeat the undo to finish it"}}
	err := s.withLatest(ctx, req.StoreId, func(v *core.ReadView) (err error) {
		t.in = v.Store
		t.plan, err = planUndo(ctx, s.Backend, v, req.Selection)
		return err
	})
	if t.plan != nil {
		defer t.plan.Close()
	}
	if err != nil {
		return err
	}
	c, err := s.undoChange(ctx, t.in, t.plan)
	if err != nil {
		return err
	}
	c.Write = t.writePart
	t.remaining = c.Updates.Len()
	if err := s.WriteChange(ctx, c); err != nil {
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
	remaining   int
	read        store.Revision
	first, last store.Revision
}

func (t *undoTarget) Read(ctx context.Context, f func(undo.Source) error) error {
	snap, err := t.backend.Snapshot(ctx, wire.FullyConsistent)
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
	return f(undoSource{snap.Snapshot, t.backend, t.in})
}

func (t *undoTarget) Write(ctx context.Context, tx store.Transaction) error {
	result, err := t.propose(ctx, tx)
	if err != nil {
		return err
	}
	t.first, t.last = cmp.Or(t.first, result.Revision), result.Revision
	t.done.Add(result, result.Created+result.Touched+result.Deleted)
	core.CallOf(ctx).Committed.Store(new(t.done))
	return nil
}

func (t *undoTarget) writePart(ctx context.Context, part []store.Update) error {
	written, err := t.plan.Write(ctx, t, part)
	if err != nil {
		return err
	}
	t.remaining -= len(part)
	return t.send(&pembav1.UndoResponse{Summary: undoCounts(t.plan, written), Remaining: uint64(t.remaining)})
}

func (t *undoTarget) send(r *pembav1.UndoResponse) error {
	head := t.backend.Replica.Token(t.backend.Replica.Head()) // it includes the end of a suspension
	r.WrittenAt, r.FirstRevision, r.LastRevision = wire.FromToken(head), uint64(t.first), uint64(t.last)
	if t.in != nil {
		r.StoreId = t.in.ID
	}
	return t.stream.Send(r)
}
