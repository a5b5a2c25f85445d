package spicedb

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
)

// search holds the state and the cost of one lookup.
type search struct {
	*API
	asked    *backend.ReadView
	limit    uint32
	question func(id string) apiconv.CheckQuestion // returns the check of a candidate
	where    *engine.ResourceFilter                // may be nil

	begun   time.Time
	cost    engine.LookupCost
	finding time.Duration
	sent    int
	most    int    // largest number of results in one answer
	trace   string // of the check with the most reads, if the lookup was slow
}

// newSearch starts to measure a lookup. It also changes the limits of a.
func (s *API) newSearch(a *backend.ReadView, limit uint32, question func(id string) apiconv.CheckQuestion) *search {
	l := &search{API: s, asked: a, limit: limit, question: question, begun: time.Now()}
	a.Engine.Cost = &l.cost
	// count enforces the limit, with an error that suggests pagination.
	l.most = a.Engine.Limits.Candidates
	if l.most <= 0 {
		l.most = defaultResults
	}
	a.Engine.Limits.Candidates = engine.MostSets
	return l
}

// defaultResults is the largest number of results of one lookup if no limit is
// configured.
const defaultResults = 1_000_000

// count counts a result before it is sent.
func (l *search) count() error {
	if l.sent >= l.most {
		return &engine.LimitError{
			What: "results in one response (paginate with a limit and the cursor of the last result)", Limit: int64(l.most),
			Setting: l.asked.Engine.Limits.CandidatesSetting,
		}
	}
	l.sent++
	return nil
}

// findIn returns the candidates of a lookup.
func findIn[C any](ctx context.Context, l *search, after string, find func(context.Context) (C, error)) (C, error) {
	ctx, end := l.StartSpan(ctx, "engine.Candidates")
	defer end()
	start := time.Now()
	l.asked.Engine.Page = engine.PageHint{After: after, Size: cmp.Or(int(l.limit), headers.ExpectedPage(ctx))}
	found, err := find(ctx)
	l.finding = time.Since(start)
	trace.SpanFromContext(ctx).SetAttributes(
		attribute.Int("pemba.candidates", l.cost.Candidates), attribute.Int("pemba.reads", l.cost.Finding), attribute.Bool("pemba.kept", l.cost.Cached))
	return found, err
}

// checking starts the span in which the candidates are checked and sent.
func (l *search) checking(ctx context.Context) (context.Context, func()) {
	ctx, end := l.StartSpan(ctx, "engine.Results")
	return ctx, func() {
		trace.SpanFromContext(ctx).SetAttributes(
			attribute.Int("pemba.checks", l.cost.Checks), attribute.Int("pemba.reads", l.cost.Checking), attribute.Int("pemba.results", l.sent))
		end()
	}
}

// end records the cost of the lookup. If the lookup was slow, end also repeats the
// check with the most reads to get its trace, for the log line of the call.
func (l *search) end(ctx context.Context) {
	l.Metrics.LookedUp.Add(float64(l.sent))
	l.Metrics.LookupCandidates.Add(float64(l.cost.Candidates))
	l.Metrics.LookupChecks.Add(float64(l.cost.Checks))
	l.Metrics.LookupReads.Observe(float64(l.cost.Finding + l.cost.Checking))
	c := backend.CallOf(ctx)
	if c == nil {
		return
	}
	recalls := 0
	if l.cost.Cached {
		recalls = 1
	}
	c.AddCost(l.cost.Finding+l.cost.Checking, recalls)
	l.noteLookup(c)
	if c.Busy() < l.Limits.Slow {
		return
	}
	if l.cost.Slowest != "" {
		l.trace = l.slowTrace(ctx, l.asked, l.question(l.cost.Slowest))
	}
	c.Lookup.Store(new(l.attr()))
}

// attr returns the cost of a slow lookup for the log.
func (l *search) attr() slog.Attr {
	attrs := []any{
		slog.Int("candidates", l.cost.Candidates), slog.Bool("kept", l.cost.Cached),
		slog.Float64("finding_ms", float64(l.finding.Microseconds())/1000), slog.Int("finding_reads", l.cost.Finding),
		slog.Int("checks", l.cost.Checks), slog.Int("check_reads", l.cost.Checking), slog.Int("results", l.sent),
	}
	if l.cost.Slowest != "" {
		attrs = append(attrs, slog.String("slowest", l.cost.Slowest), slog.Int("slowest_reads", l.cost.SlowestReads))
	}
	if l.trace != "" {
		attrs = append(attrs, slog.String("trace", l.trace))
	}
	return slog.Group("lookup", attrs...)
}

// noteLookup stores the result of a lookup until its call ends. Only then it is
// known whether the lookup was complete.
func (l *search) noteLookup(c *backend.Call) {
	if l.Decisions == nil {
		return
	}
	q := l.question("")
	r := &decisionlog.Record{
		Time: l.begun, Call: "lookup_subjects", Request: c.ID, Caller: c.Caller,
		Resource: q.Resource, Permission: q.Permission, Subject: q.Subject, Revision: uint64(l.asked.Snap.Revision()), Results: l.sent,
		Where: l.where,
	}
	if q.Resource.ID == "" {
		r.Call = "lookup_resources"
	}
	l.asked.Contextual.Record(r)
	c.Found.Store(r)
}
