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

	"github.com/pemba-authz/pemba/engine"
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
	return undo.Selection{Ranges: ranges, Actor: s.Actor, Filters: filters, Force: s.Force, Excluded: excluded, Whole: s.Whole, Ineffective: s.Ineffective}, err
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
	return validUndo(ctx, b, v, selection, undo.Config{
		Schemas: schemas, Engine: v.Engine, Now: b.Now, Pause: core.Pause, Legacy: !b.Replica.KeepsRevocations(),
		Namespace: v.Store.Filter().Namespace, Moves: moves, Scope: key, Caller: core.CallerName(ctx), Scratch: undoScratch(b),
		Unlabeled: v.Snap.LastUnlabeled(), LabelOf: undoLabels(v.Store),
	})
}

func validUndo(ctx context.Context, b *core.Backend, v *core.ReadView, selection undo.Selection, config undo.Config) (*undo.Plan, error) {
	plan, err := undo.New(ctx, undoSource{v.Snap.Snapshot, b, v.Store}, selection, config)
	if _, refused := errors.AsType[*undo.RefusedError](err); refused {
		return nil, undoRefusal(v.Store, err)
	} else if err != nil {
		return nil, err
	}
	err = checkNotRenamed(b, v, plan.FirstRevision(), plan)
	if err == nil {
		err = plan.Validate(v.Snap, undoBatchBytes, func(batch []store.Update) error { return judgeUndo(ctx, b, v, config.Schemas, batch) })
	}
	if plan.Inherits && isUndoRefusal(err) { // what another undo has skipped must not make this one fail
		plan.Close()
		config.NoInheritance = true
		return validUndo(ctx, b, v, selection, config)
	}
	if plan.Unsafe != nil && errors.As(err, new(*store.ConstraintError)) {
		plan.SkipAll()
		err = plan.Err()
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

// isUndoRefusal reports whether an error is due to the updates of a plan, and is not transient.
func isUndoRefusal(err error) bool {
	code := status.Code(err)
	return code == codes.FailedPrecondition || code == codes.PermissionDenied ||
		errors.As(err, new(*store.ConstraintError)) || errors.As(err, new(*store.AliasError))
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
