package pembaapi

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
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
	request       *pembav1.CompareAccessRequest // for the choice of examples and differences
	send          func(*pembav1.CompareAccessResponse) error
	last          engine.Object  // the last resource that is completely reported
	before, after *openfga.State // nil for the main schema
	addAuthors    func(*pembav1.AccessDifference) error
	head          *pembav1.AccessSummary // what is known before the comparison

	tracer    accessdiff.Tracer
	tally     accessdiff.Tally
	examples  map[*accessdiff.Count]*sentExamples
	resources uint64
	total     func() (uint64, error)
	counting  bool // total is running

	batch      []*pembav1.AccessDifference
	batchBytes int
	reported   time.Time
}

// sentExamples counts the examples of one permission.
type sentExamples struct{ objects, usersets, wildcards int }

// run returns the summary without its cursor. It is incomplete at the deadline and at any limit.
func (p *accessReport) run(ctx context.Context, deadline time.Time) (*pembav1.AccessSummary, error) {
	c := p.comparison
	p.examples = map[*accessdiff.Count]*sentExamples{}
	p.tracer.Engine = &c.Before
	p.reported = time.Now()
	c.Started = func(total func() (uint64, error)) { p.total = sync.OnceValues(total) }
	pause := c.Before.Pause
	c.Before.Pause = func(limited context.Context) error { return cmp.Or(p.progress(), pause(ctx), limited.Err()) }
	c.After.Pause = c.Before.Pause
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	err := c.Run(limited, p.last, func(o engine.Object, found []accessdiff.Change) error {
		if err := p.addResource(ctx, found); err != nil {
			return err
		}
		p.last = o
		p.resources++
		return nil
	})
	summary := p.summary()
	err = cmp.Or(c.Err(), err)
	_, atLimit := errors.AsType[*engine.LimitError](err)
	caveat, undefined := errors.AsType[*accessdiff.CaveatError](err)
	switch {
	case err == nil:
		summary.Complete = true
	case undefined && c.Visible != nil && !c.Visible(caveat.Relationship.Resource.Type):
		summary.Limit = "the schema lacks a caveat that relationships outside the key's types use"
	case atLimit || undefined:
		summary.Limit = p.before.Reword(err.Error())
	case errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil:
		summary.Limit = "the time limit of one call was reached (set by --stream-timeout)"
	default:
		return nil, err
	}
	return summary, p.flush()
}

func (p *accessReport) progress() error {
	if p.counting || time.Since(p.reported) < progressInterval {
		return nil
	}
	if err := p.flush(); err != nil {
		return err
	}
	m := &pembav1.AccessProgress{Resources: p.resources, ResourceType: p.before.PlainType(p.last.Type), Partial: p.summary()}
	for _, c := range m.Partial.Permissions {
		m.Differences += c.Gained + c.Lost + c.Unsure
	}
	p.counting = true
	if p.total != nil {
		if total, err := p.total(); err == nil { // otherwise the comparison meets the same error
			m.Total = total
		}
	}
	p.counting = false
	p.reported = time.Now()
	return p.send(&pembav1.CompareAccessResponse{Progress: m})
}

func (p *accessReport) flush() error {
	batch := p.batch
	p.batch = nil
	p.batchBytes = 0
	if len(batch) == 0 {
		return nil
	}
	return p.send(&pembav1.CompareAccessResponse{Differences: batch})
}

// addResource counts and sends the changes of a resource.
func (p *accessReport) addResource(ctx context.Context, changes []accessdiff.Change) error {
	fingerprints := map[uint64]bool{}
	for len(changes) > 0 {
		count := p.tally.Add(&changes[0])
		n := 1
		for ; n < len(changes) && changes[n].Permission == count.Relation; n++ {
			p.tally.Add(&changes[n])
		}
		limit := int(p.request.Examples)
		if limit == 0 && !p.listsAccess() {
			limit = defaultExamples
		}
		if fingerprints[count.Fingerprint] {
			limit = min(limit, 1)
		}
		fingerprints[count.Fingerprint] = p.request.FoldExamples
		if p.examples[count] == nil {
			p.examples[count] = &sentExamples{}
		}
		for i := range n {
			if err := p.addChange(ctx, &changes[i], p.examples[count], limit); err != nil {
				return err
			}
		}
		changes = changes[n:]
	}
	return nil
}

func (p *accessReport) addChange(ctx context.Context, c *accessdiff.Change, sent *sentExamples, limit int) error {
	named := &sent.objects
	if c.Usersets() {
		named = &sent.usersets
	}
	differences := c.Differences(sent.wildcards < limit, max(limit-*named, 0))
	if p.request.AllDifferences || p.listsAccess() {
		differences = c.All()
	}
	for d := range differences {
		n := named
		if d.Subject.IsWildcard() {
			n = &sent.wildcards
		}
		if err := p.add(ctx, &d, *n < limit); err != nil {
			return err
		}
		*n++
	}
	return nil
}

func (p *accessReport) add(ctx context.Context, d *accessdiff.Difference, example bool) error {
	name := accessdiff.Name{Type: d.Resource.Type, Relation: d.Permission}
	c := p.comparison
	withheld := (example || d.Kind == accessdiff.Unsure) && c.Visible != nil && cmp.Or(
		backend.MayReveal(ctx, c.Before.Schema, name.Type, name.Relation),
		backend.MayReveal(ctx, c.After.Schema, name.Type, c.Successor(name).Relation)) != nil
	out := fromDifference(d)
	if p.listsAccess() {
		if err := cmp.Or(p.describeAccess(ctx, d, out), p.addVia(ctx, d, out)); err != nil {
			return err
		}
	}
	out.Resource.ObjectType = p.before.PlainType(d.Resource.Type)
	out.Subject.ObjectType = p.before.PlainType(d.Subject.Type)
	out.Reason = p.before.Reword(out.Reason)
	if withheld {
		out.Reason, _, _ = strings.Cut(out.Reason, ":")
	}
	out.Example = example
	if example && !withheld {
		var errBefore, errAfter error
		renamed := *d
		renamed.Subject.Relation = c.Successor(accessdiff.Name{Type: d.Subject.Type, Relation: d.Subject.Relation}).Relation
		out.ExplanationBefore, errBefore = p.explain(ctx, p.before, &c.Before, name, d, d.Kind == accessdiff.Lost, out)
		out.ExplanationAfter, errAfter = p.explain(ctx, p.after, &c.After, c.Successor(name), &renamed, d.Kind == accessdiff.Gained, out)
		if err := cmp.Or(errBefore, errAfter, p.addAuthors(out)); err != nil {
			return err
		}
	}
	p.batch = append(p.batch, out)
	p.batchBytes += proto.Size(out)
	if p.batchBytes < differenceBytes {
		return nil
	}
	return cmp.Or(p.flush(), backend.Pause(ctx))
}

func (p *accessReport) listsAccess() bool { return p.request.GetNoAccess() != nil }

// describeAccess says why a row of an access list is not simply allowed.
func (p *accessReport) describeAccess(ctx context.Context, d *accessdiff.Difference, out *pembav1.AccessDifference) error {
	if d.Before.Err != nil {
		out.Reason = "no result: " + apiconv.Shorten(d.Before.Err.Error())
	}
	if d.Before.State != engine.Conditional {
		return nil
	}
	answer, err := p.comparison.Before.Check(ctx, d.Resource, d.Permission, accessdiff.CheckedAs(d.Subject))
	if limited(err) || engine.Unanswerable(err) { // the row itself is still correct
		out.Reason = "the missing context is unknown"
		return nil
	}
	out.MissingContext = answer.Missing
	return err
}

// addVia says through what a row's access comes, if that was requested and the key may know it.
func (p *accessReport) addVia(ctx context.Context, d *accessdiff.Difference, out *pembav1.AccessDifference) error {
	c := p.comparison
	if !p.request.Via || (c.Visible != nil && backend.MayReveal(ctx, c.Before.Schema, d.Resource.Type, d.Permission) != nil) {
		return nil
	}
	sources, err := p.tracer.Sources(ctx, d)
	var texts []string
	for _, s := range sources {
		text := string(s.Way)
		if s.Through.Type != "" {
			s.Through.Type = p.before.PlainType(s.Through.Type)
			text += " " + s.Through.String()
		}
		texts = append(texts, text)
	}
	out.Via = strings.Join(texts, " and ")
	return err
}

// explain returns the explanation of one side, if it was requested. For the side that grants,
// it also sets out.GrantedBy.
func (p *accessReport) explain(ctx context.Context, in *openfga.State, e *engine.Engine, name accessdiff.Name, d *accessdiff.Difference, grants bool, out *pembav1.AccessDifference) (*pembav1.ExplainResponse, error) {
	if (!grants && !p.request.Explain) || e.Schema.Relation(name.Type, name.Relation) == nil || e.Schema.Type(d.Subject.Type) == nil ||
		(d.Subject.Relation != "" && e.Schema.Relation(d.Subject.Type, d.Subject.Relation) == nil) {
		return nil, nil
	}
	answer, root, err := e.Explain(ctx, d.Resource, name.Relation, accessdiff.CheckedAs(d.Subject))
	if in != nil && root != nil {
		in.Model.Retell(root, nil)
	}
	resp := &pembav1.ExplainResponse{Permissionship: fromResult(accessdiff.Result{State: answer.State, Err: err}), PartialCaveatInfo: apiconv.FromMissing(answer.Missing)}
	switch {
	case limited(err) || engine.Unanswerable(err):
		resp.Undecided = in.Reword(err.Error())
	case err != nil:
		return nil, err
	case grants:
		for _, r := range root.Granting() {
			by, err := apiconv.FromRelationship(r)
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
		Kind: pembav1.AccessDifference_Kind(d.Kind), Resource: relproto.Object(d.Resource), Permission: d.Permission,
		Subject: relproto.Object(d.Subject.Object), SubjectRelation: d.Subject.Relation,
		Before: fromResult(d.Before), After: fromResult(d.After), Exceptions: d.Exceptions,
	}
	switch {
	case d.After.Err != nil:
		out.Reason = "no result after the change: " + apiconv.Shorten(d.After.Err.Error())
	case d.Before.Err != nil:
		out.Reason = "no result before the change: " + apiconv.Shorten(d.Before.Err.Error())
	case d.Kind == accessdiff.Unsure:
		out.Reason = "conditional before and after, and the condition may have changed"
	}
	return out
}

func fromResult(r accessdiff.Result) v1.CheckPermissionResponse_Permissionship {
	if r.Err != nil {
		return v1.CheckPermissionResponse_PERMISSIONSHIP_UNSPECIFIED
	}
	return apiconv.FromState(r.State)
}
