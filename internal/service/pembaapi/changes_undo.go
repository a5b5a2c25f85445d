package pembaapi

import (
	"cmp"
	"context"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/change/undo"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const undoExamples = 10

// PlanUndo implements pemba.v1.
func (s *changeService) PlanUndo(ctx context.Context, req *pembav1.PlanUndoRequest) (*pembav1.PlanUndoResponse, error) {
	resp := &pembav1.PlanUndoResponse{StoreId: req.StoreId}
	return resp, s.WithLatest(ctx, req.StoreId, func(v *backend.ReadView) error {
		plan, err := planUndo(ctx, s.runner, v, req.Selection)
		if err != nil {
			return err
		}
		defer plan.Close()
		updates, err := s.runner.UndoUpdates(ctx, v.Store, plan)
		if err != nil {
			return err
		}
		defer updates.Close()
		if err := s.runner.CheckPlan(ctx, updates); err != nil {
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
		if len(resp.Examples) == 0 {
			resp.OnlyRecords, err = s.runner.UndoOnlyRecords(ctx, v, plan)
			if err != nil {
				return err
			}
		}
		resp.ReadAt = v.Token()
		resp.ChangedAt = apiconv.FromTime(plan.ChangedAt)
		resp.RequestsRecorded = !plan.Unrecorded
		resp.OtherRevisions = uint64(plan.OtherRevisions)
		if resp.Summary, err = undoSummary(ctx, v.Store, plan, req.Selection); err != nil {
			return err
		}
		updates.Summary.Unchanged = resp.Summary.Unchanged
		resp.Plan, err = fromPlan(s.Backend, v.Store, updates, v.Snap.Revision())
		return err
	})
}

// Undo implements pemba.v1.
func (s *changeService) Undo(req *pembav1.UndoRequest, stream pembav1.ChangeService_UndoServer) error {
	ctx := stream.Context()
	return s.runner.Undo(ctx, largechange.UndoCall{
		StoreID: req.StoreId,
		Digest:  req.ExpectedDigest,
		Select:  func(in *openfga.State) (undo.Selection, error) { return toUndoSelection(ctx, in, req.Selection) },
		Progress: func(state largechange.Undone) error {
			resp, err := s.undoResponse(ctx, state, req.Selection)
			if err != nil {
				return err
			}
			return stream.Send(resp)
		},
	})
}

func (s *changeService) undoResponse(ctx context.Context, state largechange.Undone, asked *pembav1.UndoSelection) (r *pembav1.UndoResponse, err error) {
	r = &pembav1.UndoResponse{
		Complete: state.Complete, Remaining: uint64(state.Remaining),
		FirstRevision: uint64(state.First), LastRevision: uint64(state.Last),
	}
	if state.Complete {
		r.Summary, err = undoSummary(ctx, state.Store, state.Plan, asked)
	} else {
		r.Summary = undoCounts(state.Plan, state.Written)
	}
	if state.Store != nil {
		r.StoreId = state.Store.ID
	}
	r.WrittenAt = apiconv.FromToken(s.Replica.Token(s.Replica.Head())) // it includes the end of a suspension
	return r, err
}

// planUndo returns a validated plan, which the caller must close.
func planUndo(ctx context.Context, runner *largechange.Runner, v *backend.ReadView, sel *pembav1.UndoSelection) (*undo.Plan, error) {
	selection, err := toUndoSelection(ctx, v.Store, sel)
	if err != nil {
		return nil, err
	}
	return runner.PlanUndo(ctx, v, selection)
}

// proposeUndo applies an undo to the second state of a comparison. The caller must close the plan
// after the comparison.
func proposeUndo(ctx context.Context, runner *largechange.Runner, v *backend.ReadView, sel *pembav1.UndoSelection, c *accessdiff.Comparison) (*undo.Plan, error) {
	plan, err := planUndo(ctx, runner, v, sel)
	if err != nil {
		return nil, err
	}
	plan.Propose(c)
	return plan, nil
}

func toUndoSelection(ctx context.Context, in *openfga.State, s *pembav1.UndoSelection) (undo.Selection, error) {
	if n := len(s.GetRevisions()); n == 0 || n > maxChanges {
		return undo.Selection{}, apiconv.Invalid("the selection has %d ranges of revisions; specify 1 to %d", n, maxChanges)
	}
	var ranges []undo.Range
	for _, r := range s.Revisions {
		first := r.GetFirst()
		last := cmp.Or(r.GetLast(), first)
		if first == 0 || last < first {
			return undo.Selection{}, apiconv.Invalid("the range %d..%d is invalid: first must be at least 1, and not greater than last", first, last)
		}
		ranges = append(ranges, undo.Range{First: store.Revision(first), Last: store.Revision(last)})
	}
	excluded, err := toUndoSubjects(in, "excluded", s.ExcludedSubjects)
	if err != nil {
		return undo.Selection{}, err
	}
	included, err := toUndoSubjects(in, "included", s.IncludedSubjects)
	if err != nil {
		return undo.Selection{}, err
	}
	filters, err := optionalFilter(ctx, in, s.Filter)
	return undo.Selection{
		Ranges: ranges, Actor: s.Actor, Filters: filters, Force: s.Force, Whole: s.Whole, Ineffective: s.Ineffective,
		Excluded: excluded, Included: included, IncludeLeavers: s.IncludeLeavers,
	}, err
}

func toUndoSubjects(in *openfga.State, adjective string, texts []string) (subjects []engine.Object, _ error) {
	if len(texts) > maxChanges {
		return nil, apiconv.Invalid("the selection has %d %s subjects; the maximum is %d", len(texts), adjective, maxChanges)
	}
	parse := engine.ParseObject
	if in != nil {
		parse = fgamodel.ParseObject
	}
	for _, text := range texts {
		if object, _, isUserset := strings.Cut(text, "#"); isUserset {
			return nil, apiconv.Invalid("the %s subject %.200q has a relation; specify %.200q, which includes its usersets", adjective, text, object)
		}
		if strings.HasSuffix(text, ":"+engine.Wildcard) {
			return nil, apiconv.Invalid("the %s subject %.200q is a wildcard; specify one object, as TYPE:ID", adjective, text)
		}
		o, err := parse(text)
		if err != nil {
			return nil, apiconv.Invalid("the %s subject %.200q is not TYPE:ID: %v", adjective, text, err)
		}
		subjects = append(subjects, engine.Object{Type: in.StoredType(o.Type), ID: o.ID})
	}
	return subjects, nil
}
