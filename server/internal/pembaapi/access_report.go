package pembaapi

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/accessdiff"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/openfga"
)

const (
	defaultExamples  = 10
	maxExamples      = 100
	differenceBytes  = 64 << 10 // in one message
	progressInterval = time.Second
)

// accessReport runs a comparison of any origin, and sends its differences and progress.
type accessReport struct {
	comparison    *accessdiff.Comparison
	request       *pembav1.CompareAccessRequest // for examples, all_differences and explain
	send          func(*pembav1.CompareAccessResponse) error
	last          engine.Object  // the last resource that is completely reported
	before, after *openfga.State // nil for the main schema

	addAuthors func(*pembav1.AccessDifference) error // optional

	tallies                map[accessdiff.Name]*accessTally
	resources, differences uint64
	batch                  []*pembav1.AccessDifference
	batchBytes             int
	reported               time.Time
}

// accessTally counts the differences of one permission.
type accessTally struct {
	count            pembav1.AccessCount
	subjects         map[engine.Object]bool
	lastID           string
	named, wildcards uint64
}

// run returns the summary without its revisions and cursor. It is incomplete at the deadline
// and at any limit.
func (p *accessReport) run(ctx context.Context, deadline time.Time) (*pembav1.AccessSummary, error) {
	c := p.comparison
	if err := c.Validate(); err != nil {
		return nil, err
	}
	p.tallies, p.reported = map[accessdiff.Name]*accessTally{}, time.Now()
	c.Before.Pause = func(limited context.Context) error { return cmp.Or(p.progress(), core.Pause(ctx), limited.Err()) }
	c.After.Pause = c.Before.Pause
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	err := c.Run(limited, p.last, func(o engine.Object, found []accessdiff.Difference) error {
		for i := range found {
			if err := p.add(ctx, &found[i]); err != nil {
				return err
			}
		}
		p.last = o
		p.resources++
		return nil
	})
	summary := p.summary()
	_, atLimit := errors.AsType[*engine.LimitError](err)
	_, undefined := errors.AsType[*accessdiff.CaveatError](err)
	switch {
	case err == nil:
		summary.Complete = true
	case atLimit || undefined:
		summary.Limit = p.before.Reword(err.Error())
	case errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil:
		summary.Limit = "the time limit of one call was reached (set by --stream-timeout)"
	default:
		return nil, err
	}
	return summary, p.flush()
}

func (p *accessReport) summary() *pembav1.AccessSummary {
	s := &pembav1.AccessSummary{Resources: p.resources}
	for _, t := range p.tallies {
		t.count.Subjects, t.count.Everybody = uint64(len(t.subjects)), t.wildcards > 0
		s.Permissions = append(s.Permissions, &t.count)
	}
	slices.SortFunc(s.Permissions, func(a, b *pembav1.AccessCount) int {
		return cmp.Or(cmp.Compare(a.ResourceType, b.ResourceType), cmp.Compare(a.Permission, b.Permission))
	})
	for _, n := range p.comparison.NewPermissions() {
		s.NewPermissions = append(s.NewPermissions, p.before.PlainType(n.String()))
	}
	return s
}

func (p *accessReport) progress() error {
	if time.Since(p.reported) < progressInterval {
		return nil
	}
	p.reported = time.Now()
	if err := p.flush(); err != nil {
		return err
	}
	return p.send(&pembav1.CompareAccessResponse{
		Progress: &pembav1.AccessProgress{Resources: p.resources, Differences: p.differences, ResourceType: p.before.PlainType(p.last.Type)},
	})
}

func (p *accessReport) flush() error {
	batch := p.batch
	if p.batch, p.batchBytes = nil, 0; len(batch) == 0 {
		return nil
	}
	return p.send(&pembav1.CompareAccessResponse{Differences: batch})
}

// count counts a difference, and reports whether it is an example.
func (p *accessReport) count(d *accessdiff.Difference) bool {
	name := accessdiff.Name{Type: d.Resource.Type, Relation: d.Permission}
	t := p.tallies[name]
	if t == nil {
		t = &accessTally{count: pembav1.AccessCount{ResourceType: p.before.PlainType(name.Type), Permission: name.Relation}, subjects: map[engine.Object]bool{}}
		p.tallies[name] = t
	}
	switch p.differences++; d.Kind {
	case accessdiff.Gained:
		t.count.Gained++
	case accessdiff.Lost:
		t.count.Lost++
	case accessdiff.Unsure:
		t.count.Unsure++
	}
	if t.subjects[d.Subject] = true; t.lastID != d.Resource.ID {
		t.lastID = d.Resource.ID
		t.count.Resources++
	}
	seen := &t.named
	if d.Subject.ID == engine.Wildcard {
		seen = &t.wildcards
	}
	*seen++
	return *seen <= uint64(cmp.Or(p.request.Examples, defaultExamples))
}

func (p *accessReport) add(ctx context.Context, d *accessdiff.Difference) error {
	example := p.count(d)
	if !example && !p.request.AllDifferences {
		return nil
	}
	out := fromDifference(d)
	out.Resource.ObjectType, out.Subject.ObjectType = p.before.PlainType(d.Resource.Type), p.before.PlainType(d.Subject.Type)
	out.Reason = p.before.Reword(out.Reason)
	if out.Example = example; example {
		name := accessdiff.Name{Type: d.Resource.Type, Relation: d.Permission}
		var errBefore, errAfter error
		out.ExplanationBefore, errBefore = p.explain(ctx, p.before, &p.comparison.Before, name, d, d.Kind == accessdiff.Lost, out)
		out.ExplanationAfter, errAfter = p.explain(ctx, p.after, &p.comparison.After, p.comparison.Successor(name), d, d.Kind == accessdiff.Gained, out)
		if err := cmp.Or(errBefore, errAfter); err != nil {
			return err
		}
	}
	if example && p.addAuthors != nil {
		if err := p.addAuthors(out); err != nil {
			return err
		}
	}
	p.batch = append(p.batch, out)
	if p.batchBytes += proto.Size(out); p.batchBytes < differenceBytes {
		return nil
	}
	return p.flush()
}

// explain returns the explanation of one side, if it was requested. For the side that grants,
// it also sets out.GrantedBy.
func (p *accessReport) explain(ctx context.Context, in *openfga.State, e *engine.Engine, name accessdiff.Name, d *accessdiff.Difference, grants bool, out *pembav1.AccessDifference) (*pembav1.ExplainResponse, error) {
	if !grants && !p.request.Explain || e.Schema.Relation(name.Type, name.Relation) == nil || e.Schema.Type(d.Subject.Type) == nil {
		return nil, nil
	}
	answer, root, err := e.Explain(ctx, d.Resource, name.Relation, accessdiff.CheckedAs(d.Subject))
	if in != nil && root != nil {
		in.Model.Retell(root, nil)
	}
	resp := &pembav1.ExplainResponse{Permissionship: fromResult(accessdiff.Result{State: answer.State, Err: err}), PartialCaveatInfo: wire.FromMissing(answer.Missing)}
	switch {
	case limited(err) || engine.Unanswerable(err):
		resp.Undecided = in.Reword(err.Error())
	case err != nil:
		return nil, err
	case grants:
		for _, r := range root.Granting() {
			by, err := wire.FromRelationship(r)
			if err != nil {
				return nil, err
			}
			out.GrantedBy = append(out.GrantedBy, by)
		}
	}
	if !p.request.Explain {
		return nil, nil
	}
	if root == nil {
		return resp, nil
	}
	resp.Steps, resp.StepsLeftOut, err = FromSteps(root)
	return resp, err
}

func fromDifference(d *accessdiff.Difference) *pembav1.AccessDifference {
	out := &pembav1.AccessDifference{
		Kind: pembav1.AccessDifference_Kind(d.Kind), Resource: wire.FromObject(d.Resource), Permission: d.Permission,
		Subject: wire.FromObject(d.Subject), Before: fromResult(d.Before), After: fromResult(d.After), Exceptions: d.Exceptions,
	}
	switch {
	case d.After.Err != nil:
		out.Reason = "no result after the change: " + wire.Shorten(d.After.Err.Error())
	case d.Before.Err != nil:
		out.Reason = "no result before the change: " + wire.Shorten(d.Before.Err.Error())
	case d.Kind == accessdiff.Unsure:
		out.Reason = "conditional before and after, and the condition may have changed"
	}
	return out
}

func fromResult(r accessdiff.Result) v1.CheckPermissionResponse_Permissionship {
	if r.Err != nil {
		return v1.CheckPermissionResponse_PERMISSIONSHIP_UNSPECIFIED
	}
	return wire.FromState(r.State)
}
