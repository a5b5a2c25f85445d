package consoleapi

import (
	"context"
	"errors"
	"maps"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// ReviewSchema lists the changes that a schema text would make, and the stored
// relationships that prevent it from being written.
func (t *schemaTools) ReviewSchema(ctx context.Context, r *consolev1.ReviewSchemaRequest) (*consolev1.ReviewSchemaResponse, error) {
	r.SchemaText = unmarked(r.SchemaText)
	live, counts, err := t.newestStored(ctx)
	if err != nil {
		return nil, err
	}
	defer live.Close()
	plan, err := t.PreviewSchema(ctx, live, backend.SchemaWrite{Text: r.SchemaText, Parts: r.Parts, Renames: r.Renames})
	if err != nil {
		return nil, err
	}
	text, err := schema.Compile(*plan.Tx.Schema, schema.Options{Caveats: t.caveats})
	if err != nil {
		return nil, err
	}
	resp := &consolev1.ReviewSchemaResponse{ReadAt: live.Token()}
	if len(r.Parts) > 0 {
		resp.JoinedText = new("")
		resp.Notes = plan.Overrides
	}
	if text.Source() == r.SchemaText {
		resp.Warnings = newRanges(r.SchemaText).problems(consolev1.Problem_SEVERITY_WARNING, text.Warnings())
	} else if joined, err := visibleText(ctx, text); err != nil {
		return nil, err
	} else {
		resp.JoinedText = &joined
	}
	if n := len(resp.Warnings); n > maxProblems {
		resp.Warnings = resp.Warnings[:maxProblems]
	}
	switch _, written, err := live.Snap.SchemaRevision(); {
	case err == nil:
		resp.WrittenAt = apiconv.FromToken(t.Replica.Token(written))
	case !errors.Is(err, store.ErrNoSchema):
		return nil, err
	}
	counts = maps.Clone(counts) // obstacles and renames report only the kinds that are counted
	maps.DeleteFunc(counts, func(k store.Kind, _ int64) bool { return !scope.Of(ctx).Type(k.Type) })
	reserved, err := t.ReservedAt(ctx, live.Snap)
	if err != nil {
		return nil, err
	}
	v := &review{ReadView: live, counts: counts, text: text, renames: plan.Tx.Moves, left: reviewReads, reserved: reserved}
	if err := v.decide(ctx, t.API, plan, resp); err != nil {
		return nil, err
	}
	v.describeRenames(ctx, t.API, plan.Renames, resp)
	if r.RunAssertions {
		err = v.assertions(ctx, t.API, resp)
	}
	return resp, err
}

// decide takes the verdict from the write path. The review itself only illustrates a refusal.
func (v *review) decide(ctx context.Context, s *API, plan backend.SchemaPlan, resp *consolev1.ReviewSchemaResponse) error {
	done, err := s.Work(ctx, backend.LongWork)
	if err != nil {
		return err
	}
	refusal := s.ValidateSchema(ctx, v.Snap, plan)
	done()
	verdict := status.Convert(s.Status(ctx, consolev1.SchemaToolsService_ReviewSchema_FullMethodName, refusal))
	switch verdict.Code() {
	case codes.OK:
	case codes.InvalidArgument, codes.FailedPrecondition, codes.PermissionDenied, codes.NotFound:
		resp.Blocked = true
		resp.SuggestedRenames = v.suggestRenames()
	default:
		return verdict.Err()
	}
	if resp.Changes, err = v.changes(ctx, refusal); err != nil || refusal == nil {
		return err
	}
	resp.Unjudged = v.unjudged
	_, inUse := errors.AsType[*store.SchemaInUseError](refusal)
	_, violated := errors.AsType[*store.ConstraintsError](refusal)
	switch {
	case (inUse || violated) && slices.ContainsFunc(resp.Changes, func(c *consolev1.SchemaChange) bool { return len(c.Obstacles) > 0 }):
	case len(v.renames) > 0:
		resp.RenameRefusals = []string{verdict.Message()}
	default:
		resp.Refusal = verdict.Message()
	}
	return nil
}

// newestStored returns a view of the newest revision, and the number of
// relationships of each kind at exactly that revision.
func (s *API) newestStored(ctx context.Context) (*backend.ReadView, map[store.Kind]int64, error) {
	fresh, err := s.Snapshot(ctx, apiconv.FullyConsistent)
	if err != nil {
		return nil, nil, err
	}
	fresh.Close()
	stats := s.Replica.StoreStats()
	if _, err := s.Replica.WaitFor(ctx, stats.Head); err != nil { // an import may still be writing the revision
		return nil, nil, err
	}
	snap, err := s.SnapshotAt(ctx, stats.Head)
	if err != nil {
		return nil, nil, err
	}
	a, err := s.ViewOfSnapshot(snap, s.Now(), nil)
	return a, stats.Counts, err
}

const (
	reviewReads    = 1_000_000 // relationships that one review reads
	reviewExamples = 3         // for each obstacle
)

// review compares the current schema with a new one.
type review struct {
	*backend.ReadView
	counts   map[store.Kind]int64
	text     *schema.Schema
	renames  []store.Move
	left     int      // relationships that the review may still read
	unjudged []string // constraints that could not be checked completely
	reserved *backend.Reserved
}

// changes returns the differences, each with its class and, if there is a refusal, its obstacles.
func (v *review) changes(ctx context.Context, refusal error) ([]*consolev1.SchemaChange, error) {
	found := visibleChanges(ctx, v.Engine.Schema, v.text)
	var demands schema.Demands
	if refusal != nil {
		demands = schema.Compat(v.Engine.Schema, v.text)
	}
	if len(v.renames) > 0 {
		demands.Unguaranteed = nil // they apply to the rewritten relationships
	}
	violated, err := v.judge(ctx, demands.Unguaranteed)
	if err != nil {
		return nil, err
	}
	out := make([]*consolev1.SchemaChange, len(found))
	for i := range found {
		c := &found[i]
		out[i] = fromSchemaChange(c)
		out[i].Class, out[i].Reasons = v.class(ctx, c)
		if out[i].Obstacles, err = v.obstacles(ctx, c, &demands); err != nil {
			return nil, err
		}
		if o := violated[c.Constraint]; o != nil {
			out[i].Obstacles = append(out[i].Obstacles, o)
		}
		if e, ok := errors.AsType[*apiconv.ReservedSchemaError](refusal); ok && slices.Contains(e.Changes, c.String()) {
			out[i].Class = consolev1.SchemaChange_CLASS_BLOCKED
			out[i].Reasons = append(out[i].Reasons, v.reserved.Named(*c)+" belongs to the Customer Portal: do not change it")
		}
		if len(out[i].Obstacles) > 0 {
			out[i].Class = consolev1.SchemaChange_CLASS_BLOCKED
		}
	}
	return v.withWeakenings(ctx, out), nil
}

// class reports whether a change is safe, and if not, why. It does not look at the
// stored relationships.
func (v *review) class(ctx context.Context, c *schema.Change) (consolev1.SchemaChange_Class, []string) {
	const changes = consolev1.SchemaChange_CLASS_CHANGES_MEANING
	switch c.Kind {
	case schema.DefinitionRemoved, schema.CaveatRemoved:
		return changes, []string{"requests that name it are refused"}
	case schema.RelationRemoved, schema.PermissionRemoved:
		return changes, []string{"requests that name it are refused, and arrows that lead to it are empty for this type"}
	case schema.SubjectTypeRemoved:
		return changes, []string{"writes of such relationships are refused"}
	case schema.ConstraintAdded, schema.ConstraintChanged:
		if c.Before != "" && c.Before == c.Constraint.String() { // only the comment changed
			return consolev1.SchemaChange_CLASS_SAFE, nil
		}
		return changes, []string{"writes that violate it are refused"}
	case schema.PermissionExprChanged, schema.CaveatExprChanged, schema.ParameterAdded, schema.ParameterRemoved, schema.ParameterTypeChanged:
		return changes, nil
	case schema.RelationAdded, schema.PermissionAdded:
		if by := arrowsTo(v.Engine.Schema, c.Relation); by != nil && scope.Of(ctx).Type(by.Type.Name) {
			return changes, []string{"an arrow of " + by.String() + " leads to it"}
		} else if by != nil {
			return changes, []string{"an arrow of a definition outside the key's types leads to it"}
		}
	}
	return consolev1.SchemaChange_CLASS_SAFE, nil
}

// arrowsTo returns a permission of s with an arrow that would lead to a relation or
// permission that is added, or nil if there is none.
func arrowsTo(s *schema.Schema, added *schema.Relation) *schema.Relation {
	for _, r := range s.Relations() {
		if r.IsPermission() && leadsTo(r.Expr, added) {
			return r
		}
	}
	return nil
}

func leadsTo(x schema.Expr, added *schema.Relation) bool {
	some := func(of ...schema.Expr) bool {
		for _, x := range of {
			if leadsTo(x, added) {
				return true
			}
		}
		return false
	}
	switch x := x.(type) {
	case *schema.Union:
		return some(x.Of...)
	case *schema.Intersection:
		return some(x.Of...)
	case *schema.Exclusion:
		return some(x.Base, x.Minus)
	case *schema.ArrowExpr:
		if x.Right != added.Name {
			return false
		}
		for i, a := range x.Left.Allowed {
			if a.Type.Name == added.Type.Name && x.Targets[i] == nil {
				return true
			}
		}
	}
	return false
}
