package spicedb

import (
	"context"
	"errors"
	"fmt"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/metrics"
)

// CheckBulkPermissions answers many checks at the same revision and time. If one
// check fails, the others still get an answer.
func (p *permissionsService) CheckBulkPermissions(ctx context.Context, r *v1.CheckBulkPermissionsRequest) (*v1.CheckBulkPermissionsResponse, error) {
	if len(r.Items) > p.Limits.Checks {
		return nil, apiconv.TooMany(v1.ErrorReason_ERROR_REASON_TOO_MANY_CHECKS_IN_REQUEST, "check", len(r.Items), p.Limits.Checks)
	}
	a, err := p.NewReadView(ctx, r.Consistency, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	done, err := p.Work(ctx, len(r.Items) > smallBulk)
	if err != nil {
		return nil, err
	}
	defer done()
	if err := a.AddContextual(ctx, p.contextual); err != nil {
		return nil, err
	}
	b := &bulk{API: p.API, traced: r.WithTracing && p.Access.MayTrace(ctx), left: maxTracedReads}
	if err := b.convert(r.Items); err != nil {
		return nil, err
	}
	if b.traced {
		if err := b.prepareTraces(ctx, a); err != nil {
			return nil, err
		}
	}
	ctx, end := p.StartSpan(ctx, "engine.Check")
	err = b.answer(ctx, a)
	end()
	backend.CallOf(ctx).AddCost(b.reads, b.recalls)
	if err != nil {
		return nil, err
	}
	return &v1.CheckBulkPermissionsResponse{CheckedAt: a.Token(), Pairs: b.responses(r.Items, ctx.Value(noEchoKey{}) == nil)}, nil
}

type noEchoKey struct{}

// WithoutEcho returns a context in which the response to a bulk check does not repeat the items.
func WithoutEcho(ctx context.Context) context.Context {
	return context.WithValue(ctx, noEchoKey{}, true)
}

const (
	smallBulk = 10 // largest number of checks that count as short work
	bulkPause = 32 // checks between two pauses
)

// bulk holds the data of one bulk check.
type bulk struct {
	*API
	traced bool
	left   int    // reads that traced checks may still use
	begun  int    // checks so far
	schema int    // bytes of the schemas in the traces so far
	source string // the schema for the traces
	items  []bulkItem
	groups []bulkGroup

	reads, recalls int // of all answers
}

// bulkGroup holds the checks for one subject with one context, in their order. They
// share the work for the subject.
type bulkGroup struct {
	key         bulkKey
	first, last int // indexes of its items
}

type bulkKey struct {
	subject engine.Subject
	context *bulkContext // nil if there is none
}

// bulkItem is one check and its answer. It contains the messages of the response,
// because allocating each of them separately would cost more than the checks.
type bulkItem struct {
	question apiconv.CheckQuestion
	next     int // index of the next item in the group; 0 for the last one

	pair   v1.CheckBulkPermissionsPair
	answer v1.CheckBulkPermissionsPair_Item
	body   v1.CheckBulkPermissionsResponseItem
}

// convert puts every item into its group. It returns an error if an item is
// malformed.
func (b *bulk) convert(items []*v1.CheckBulkPermissionsRequestItem) error {
	b.items = make([]bulkItem, len(items))
	var known map[bulkKey]int // index of each group; nil while there is only one group
	latest := -1
	contexts := bulkContexts{limit: b.Limits.Context}
	for i, item := range items {
		q, err := apiconv.ToCheck(item)
		if err != nil {
			return fmt.Errorf("item %d: %w", i, err)
		}
		b.items[i].question = q
		key := bulkKey{subject: q.Subject}
		if len(items) == 1 {
			key.context, err = contexts.convertAlone(item.Context)
		} else {
			key.context, err = contexts.convert(item.Context)
		}
		if err != nil {
			return fmt.Errorf("item %d: %w", i, err)
		}
		if latest < 0 || b.groups[latest].key != key {
			at, ok := known[key]
			if !ok {
				latest = len(b.groups)
				b.groups = append(b.groups, bulkGroup{key: key, first: i, last: i})
				if latest == 1 {
					known = make(map[bulkKey]int, len(items))
					b.groups = slices.Grow(b.groups, len(items)-i)
					known[b.groups[0].key] = 0
				}
				if latest > 0 {
					known[key] = latest
				}
				continue
			}
			latest = at
		}
		g := &b.groups[latest]
		b.items[g.last].next = i
		g.last = i
	}
	return nil
}

// answer runs all checks.
func (b *bulk) answer(ctx context.Context, a *backend.ReadView) error {
	group := *a
	for i := range b.groups {
		g := &b.groups[i]
		var values map[string]any
		if g.key.context != nil {
			values = g.key.context.values
		}
		if err := group.SetContext(values); err != nil {
			return err
		}
		if err := b.answerGroup(ctx, &group, g); err != nil {
			return err
		}
	}
	return nil
}

func (b *bulk) answerGroup(ctx context.Context, a *backend.ReadView, g *bulkGroup) error {
	checker := a.Engine.Checker(ctx, g.key.subject)
	defer checker.Release()
	for i := g.first; ; i = b.items[i].next {
		b.begun++
		if b.begun%bulkPause == 0 {
			if err := a.Engine.Pause(ctx); err != nil {
				return err
			}
		}
		if err := b.answerItem(ctx, a, checker, &b.items[i]); err != nil {
			return err
		}
		if i == g.last {
			return nil
		}
	}
}

// answerItem runs one check. If only this check fails, the error becomes part of
// its answer; other errors are returned.
func (b *bulk) answerItem(ctx context.Context, a *backend.ReadView, checker *engine.Checker, item *bulkItem) error {
	q := &item.question
	var answer engine.Answer
	var err error
	begun := b.Decisions.Begin()
	if b.traced {
		answer, item.body.DebugTrace, err = b.explainItem(ctx, a, checker, *q)
	} else {
		answer, err = checker.Check(q.Resource, q.Permission)
	}
	b.Checked(metrics.BulkCheck, answer, err)
	b.LogDecision(ctx, "bulk_check", a, *q, answer, err, begun)
	if err == nil {
		b.reads += answer.Reads - answer.Recalls
		b.recalls += answer.Recalls
		item.body.Permissionship = apiconv.FromState(answer.State)
		item.body.PartialCaveatInfo = apiconv.FromMissing(answer.Missing)
		item.answer.Item = &item.body
		item.pair.Response = &item.answer
		return nil
	}
	v, known := apiconv.Classify(err)
	if !known || ctx.Err() != nil {
		return err
	}
	item.pair.Response = &v1.CheckBulkPermissionsPair_Error{Error: v.Status(backend.ErrorText(ctx, err)).Proto()}
	return nil
}

// responses returns the pairs of the response.
func (b *bulk) responses(items []*v1.CheckBulkPermissionsRequestItem, echo bool) []*v1.CheckBulkPermissionsPair {
	pairs := make([]*v1.CheckBulkPermissionsPair, len(items))
	for i := range b.items {
		if echo {
			b.items[i].pair.Request = items[i]
		}
		pairs[i] = &b.items[i].pair
	}
	return pairs
}

// prepareTraces refuses the whole request if the caller may not see one of its traces.
func (b *bulk) prepareTraces(ctx context.Context, a *backend.ReadView) (err error) {
	for i := range b.items {
		q := &b.items[i].question
		if err := backend.MayReveal(ctx, a.Engine.Schema, q.Resource.Type, q.Permission); err != nil {
			return err
		}
	}
	b.source, err = tracedSchema(ctx, a.Engine.Schema)
	return err
}

// explainItem answers one check with its trace. All traces of a request share one
// limit of reads; beyond it, checks are still answered.
func (b *bulk) explainItem(ctx context.Context, a *backend.ReadView, checker *engine.Checker, q apiconv.CheckQuestion) (answer engine.Answer, trace *v1.DebugInformation, err error) {
	if b.left > 0 {
		within := *a
		within.Engine.Limits.Reads = b.left
		answer, trace, err = b.explain(ctx, &within, q)
		if limit, ok := errors.AsType[*engine.LimitError](err); ok && limit.Limit == int64(b.left) {
			b.left = 0
		}
	}
	if b.left <= 0 {
		if answer, err = checker.Check(q.Resource, q.Permission); err == nil {
			trace = truncatedTrace(&a.Engine, q, answer)
		}
	}
	if err != nil {
		return engine.Answer{}, nil, err
	}
	b.left -= answer.Reads
	trace.SchemaUsed = b.source
	b.schema += len(trace.SchemaUsed)
	if b.schema > len(trace.SchemaUsed) && b.schema > maxTracedSchemas {
		trace.SchemaUsed = "" // the same as in the first trace
	}
	return answer, trace, nil
}
