package server

import (
	"context"
	"log/slog"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"github.com/pemba-authz/pemba/engine"
)

// search holds the state and the cost of one lookup.
type search struct {
	*Server
	asked    *readView
	request  pagedRequest
	limit    uint32
	question func(id string) checkQuestion // returns the check of a candidate

	begun   time.Time
	cost    engine.LookupCost
	finding time.Duration
	kept    bool // the candidates come from an earlier page
	sent    int
	most    int    // largest number of results in one answer
	keep    func() // keeps the candidates if the caller stops early; nil if they are already kept or not needed again
	trace   string // of the check with the most reads, if the lookup was slow
}

// newSearch starts to measure a lookup. It also changes the limits of a.
func (s *Server) newSearch(a *readView, r pagedRequest, limit uint32, question func(id string) checkQuestion) *search {
	l := &search{Server: s, asked: a, request: r, limit: limit, question: question, begun: time.Now()}
	a.engine.Cost = &l.cost
	// The configured limit applies to results. The first page of a large set can
	// need more candidates than that, which is no reason to refuse it.
	if l.most = a.engine.Limits.Candidates; l.most <= 0 {
		l.most = defaultResults
	}
	a.engine.Limits.Candidates = engine.MostSets
	return l
}

// defaultResults is the largest number of results of one lookup if no limit is
// configured.
const defaultResults = 1_000_000

// count counts a result before it is sent.
func (l *search) count() error {
	if l.sent >= l.most {
		return &engine.LimitError{
			What: "results in one answer (read them in pages, by a limit and the cursor of the last result)", Limit: int64(l.most),
			Setting: l.asked.engine.Limits.CandidatesSetting,
		}
	}
	l.sent++
	return nil
}

// findIn returns the candidates of a lookup.
func findIn[C candidates](ctx context.Context, l *search, of *cursors, after string, find func(context.Context) (C, error)) (C, error) {
	ctx, end := l.startSpan(ctx, "engine.Candidates")
	defer end()
	start := time.Now()
	found, err := candidatesOf(ctx, l, of, after, func() (C, error) { return find(ctx) })
	l.finding = time.Since(start)
	trace.SpanFromContext(ctx).SetAttributes(
		attribute.Int("pemba.candidates", l.cost.Candidates), attribute.Int("pemba.reads", l.cost.Finding), attribute.Bool("pemba.kept", l.kept))
	return found, err
}

// checking starts the span in which the candidates are checked and sent.
func (l *search) checking(ctx context.Context) (context.Context, func()) {
	ctx, end := l.startSpan(ctx, "engine.Results")
	return ctx, func() {
		trace.SpanFromContext(ctx).SetAttributes(
			attribute.Int("pemba.checks", l.cost.Checks), attribute.Int("pemba.reads", l.cost.Checking), attribute.Int("pemba.results", l.sent))
		end()
	}
}

// end records the cost of the lookup. If the lookup was slow, end also repeats the
// check with the most reads to get its trace, for the log line of the call.
func (l *search) end(ctx context.Context) {
	if l.keep != nil {
		l.keep()
	}
	l.metrics.lookedUp.Add(float64(l.sent))
	l.metrics.lookupCandidates.Add(float64(l.cost.Candidates))
	l.metrics.lookupChecks.Add(float64(l.cost.Checks))
	l.metrics.lookupReads.Observe(float64(l.cost.Finding + l.cost.Checking))
	c := callOf(ctx)
	if c == nil {
		return
	}
	l.noteLookup(c)
	if c.busy() < l.limits.Slow {
		return
	}
	if l.cost.Slowest != "" {
		l.trace = l.slowTrace(ctx, l.asked, l.question(l.cost.Slowest))
	}
	c.lookup.Store(l)
}

// attr returns the cost of a slow lookup for the log.
func (l *search) attr() slog.Attr {
	attrs := []any{
		slog.Int("candidates", l.cost.Candidates), slog.Bool("kept", l.kept),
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
