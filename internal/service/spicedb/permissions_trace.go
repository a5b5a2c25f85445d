package spicedb

import (
	"context"
	"log/slog"
	"strconv"
	"time"

	"github.com/authzed/authzed-go/pkg/requestmeta"
	"github.com/authzed/authzed-go/pkg/responsemeta"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/schemapart"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/schema"
)

// traceSource is the source of every part of a trace; the API has a field for it.
const traceSource = "pemba:local"

// maxLegacyTrace is the largest size of a trace in a trailer, because clients limit
// the size of headers.
const maxLegacyTrace = 16 << 10 // bytes of JSON

// All traces of one request share these limits.
const (
	maxTracedReads   = 100_000 // reads of all traced checks together
	maxTracedSchemas = 1 << 20 // bytes of the schema texts in all traces together
)

// wantsLegacyTrace reports whether a request asks for a trace in the old way, with
// a header.
func wantsLegacyTrace(ctx context.Context) bool {
	return apiconv.Header(ctx, string(requestmeta.RequestDebugInformation)) != ""
}

// setLegacyTrace sends the trace in the trailer, where old clients look for it. A
// trace that is too large for a trailer is only in the response.
func setLegacyTrace(ctx context.Context, trace *v1.DebugInformation) {
	text, err := protojson.Marshal(trace)
	if err != nil || len(text) > maxLegacyTrace {
		return
	}
	// The error can be ignored: it only occurs outside of a call.
	_ = grpc.SetTrailer(ctx, metadata.Pairs(string(responsemeta.DebugInformation), string(text)))
}

// explain answers a check with its trace. If the depth limit was reached, the error
// contains the chain of sets that was too deep.
func (s *API) explain(ctx context.Context, a *backend.ReadView, q apiconv.CheckQuestion) (engine.Answer, *v1.DebugInformation, error) {
	start := time.Now()
	answer, step, err := a.Engine.Explain(ctx, q.Resource, q.Permission, q.Subject)
	if err != nil {
		return engine.Answer{}, nil, withChain(err, step, q.Subject)
	}
	t := newTracer(&a.Engine, q.Subject)
	check := t.set(step)
	check.Duration = durationpb.New(time.Since(start))
	check.OptionalExpiresAt = apiconv.FromTime(answer.Until)
	if t.err != nil {
		s.Log.LogAttrs(ctx, slog.LevelWarn, "trace is incomplete",
			slog.String("request_id", backend.RequestID(ctx)), slog.Any("error", t.err))
	}
	return answer, &v1.DebugInformation{Check: check}, nil
}

// truncatedTrace has only the answer, and says so in its source.
func truncatedTrace(e *engine.Engine, q apiconv.CheckQuestion, a engine.Answer) *v1.DebugInformation {
	check := newTracer(e, q.Subject).set(&engine.Step{Resource: q.Resource, Relation: q.Permission, State: a.State, Missing: a.Missing})
	check.Source = "pemba:truncated"
	check.OptionalExpiresAt = apiconv.FromTime(a.Until)
	return &v1.DebugInformation{Check: check}
}

// tracedSchema returns the part of the schema that the caller may see in a trace.
func tracedSchema(ctx context.Context, s *schema.Schema) (string, error) {
	if key := scope.Of(ctx); !key.AllTypes() {
		return schemapart.Text(s, schemapart.Visible(s, key.Type))
	}
	return s.Source(), nil
}

// tracer converts the steps of a check to the trace of the API. That trace has only
// sets and their sub-problems, so the steps below an operator become sub-problems
// of the set around it.
type tracer struct {
	engine  *engine.Engine
	subject engine.Subject
	ids     map[*engine.Step]string       // operation id of each set, to refer to it when it occurs again
	open    map[string]*v1.CaveatEvalInfo // caveat of each conditional set, by operation id
	err     error                         // first error
}

func newTracer(e *engine.Engine, subject engine.Subject) *tracer {
	return &tracer{engine: e, subject: subject, ids: map[*engine.Step]string{}, open: map[string]*v1.CaveatEvalInfo{}}
}

func (t *tracer) set(s *engine.Step) *v1.CheckDebugTrace {
	out := &v1.CheckDebugTrace{
		Resource: relproto.Object(s.Resource), Permission: s.Relation, Subject: relproto.Subject(t.subject),
		PermissionType: t.permissionType(s), Result: fromTraceState(s.State),
		Duration: durationpb.New(0), Source: traceSource,
	}
	// A leaf has no list of sub-problems: zed prints the subject only there.
	out.Resolution = &v1.CheckDebugTrace_WasCachedResult{WasCachedResult: s.Repeated}
	if s.Repeated {
		out.TraceOperationId = t.id(s.Elsewhere)
	} else {
		out.TraceOperationId = t.id(s)
		sub := &v1.CheckDebugTrace_SubProblems{}
		t.steps(out, sub, s.Steps)
		if len(sub.Traces) > 0 {
			out.Resolution = &v1.CheckDebugTrace_SubProblems_{SubProblems: sub}
		}
	}
	if s.State == engine.Conditional && !undecided(out.CaveatEvaluationInfo) {
		out.CaveatEvaluationInfo = t.inherited(out, s.Missing)
	}
	if s.State == engine.Conditional && !s.Repeated {
		t.open[out.TraceOperationId] = out.CaveatEvaluationInfo
	}
	return out
}

func undecided(info *v1.CaveatEvalInfo) bool {
	return info.GetResult() == v1.CaveatEvalInfo_RESULT_MISSING_SOME_CONTEXT
}

// inherited names an undecided caveat below a conditional set. zed requires one on each.
func (t *tracer) inherited(set *v1.CheckDebugTrace, missing []string) *v1.CaveatEvalInfo {
	from := t.open[set.TraceOperationId]
	for _, sub := range set.GetSubProblems().GetTraces() {
		if from == nil && sub.Result == set.Result {
			from = sub.CaveatEvaluationInfo
		}
	}
	if len(missing) == 0 {
		missing = from.GetPartialCaveatInfo().GetMissingRequiredContext()
	}
	return &v1.CaveatEvalInfo{
		Expression: from.GetExpression(), CaveatName: from.GetCaveatName(),
		Result: v1.CaveatEvalInfo_RESULT_MISSING_SOME_CONTEXT, PartialCaveatInfo: &v1.PartialCaveatInfo{MissingRequiredContext: missing},
	}
}

// steps adds the steps below a set, skipping operators.
func (t *tracer) steps(out *v1.CheckDebugTrace, sub *v1.CheckDebugTrace_SubProblems, steps []*engine.Step) {
	for _, s := range steps {
		switch s.Kind {
		case engine.StepSet:
			sub.Traces = append(sub.Traces, t.set(s))
		case engine.StepRelationship, engine.StepFollow:
			t.relationship(out, s)
			t.steps(out, sub, s.Steps)
		default:
			t.steps(out, sub, s.Steps)
		}
	}
}

// relationship adds the result of the caveat of a relationship. A set can have only
// one result: that of the relationship that decided, or else the first.
func (t *tracer) relationship(out *v1.CheckDebugTrace, s *engine.Step) {
	r := s.Relationship
	if !s.Stored || r.Trait == nil || r.Trait.Caveat == "" || !r.Trait.Alive(t.engine.Now) {
		return
	}
	decides := s.State == engine.Yes
	if out.Result == v1.CheckDebugTrace_PERMISSIONSHIP_CONDITIONAL_PERMISSION {
		decides = s.State == engine.Conditional && !undecided(out.CaveatEvaluationInfo)
	}
	if out.CaveatEvaluationInfo != nil && !decides {
		return
	}
	if info := t.caveat(r.Trait); info != nil {
		out.CaveatEvaluationInfo = info
	}
}

func (t *tracer) caveat(trait *engine.Trait) *v1.CaveatEvalInfo {
	c := t.engine.Schema.Caveat(trait.Caveat)
	if c == nil {
		return nil
	}
	verdict, missing, err := t.engine.Evaluate(c, trait.Context)
	if err != nil { // the answer did not depend on this caveat
		return &v1.CaveatEvalInfo{Expression: c.Program.Canonical(), CaveatName: c.Name}
	}
	used := map[string]any{}
	for _, p := range c.Params {
		if v, ok := trait.Context[p.Name]; ok {
			used[p.Name] = v
		} else if v, ok := t.engine.Context[p.Name]; ok {
			used[p.Name] = v
		}
	}
	values, err := apiconv.FromMap(used)
	t.keep(err)
	return &v1.CaveatEvalInfo{
		Expression: c.Program.Canonical(), CaveatName: c.Name, Result: fromVerdict(verdict),
		Context: values, PartialCaveatInfo: apiconv.FromMissing(missing),
	}
}

func (t *tracer) keep(err error) {
	if t.err == nil {
		t.err = err
	}
}

// id returns the operation id of a set.
func (t *tracer) id(s *engine.Step) string {
	if s == nil { // part of a cycle: its answer is not known yet
		return ""
	}
	id, ok := t.ids[s]
	if !ok {
		id = strconv.Itoa(len(t.ids) + 1)
		t.ids[s] = id
	}
	return id
}

func (t *tracer) permissionType(s *engine.Step) v1.CheckDebugTrace_PermissionType {
	r := t.engine.Schema.Relation(s.Resource.Type, s.Relation)
	if r != nil && r.IsPermission() {
		return v1.CheckDebugTrace_PERMISSION_TYPE_PERMISSION
	}
	return v1.CheckDebugTrace_PERMISSION_TYPE_RELATION
}

func fromTraceState(s engine.State) v1.CheckDebugTrace_Permissionship {
	switch s {
	case engine.Yes:
		return v1.CheckDebugTrace_PERMISSIONSHIP_HAS_PERMISSION
	case engine.Conditional:
		return v1.CheckDebugTrace_PERMISSIONSHIP_CONDITIONAL_PERMISSION
	default:
		return v1.CheckDebugTrace_PERMISSIONSHIP_NO_PERMISSION
	}
}

func fromVerdict(v schema.Verdict) v1.CaveatEvalInfo_Result {
	switch v {
	case schema.True:
		return v1.CaveatEvalInfo_RESULT_TRUE
	case schema.False:
		return v1.CaveatEvalInfo_RESULT_FALSE
	default:
		return v1.CaveatEvalInfo_RESULT_MISSING_SOME_CONTEXT
	}
}

// maxLoggedTrace is the length at which the trace of a slow check is cut in the
// log.
const maxLoggedTrace = 8 << 10 // bytes

// traceIfSlow stores the trace of a slow check for the log line of its call.
func (s *API) traceIfSlow(ctx context.Context, a *backend.ReadView, q apiconv.CheckQuestion) {
	if c := backend.CallOf(ctx); c != nil && c.Busy() >= s.Limits.Slow {
		c.Trace = s.slowTrace(ctx, a, q)
	}
}

// slowTrace repeats a check to get its trace, with low limits.
func (s *API) slowTrace(ctx context.Context, a *backend.ReadView, q apiconv.CheckQuestion) string {
	// The deadline of the call may have passed, so the trace has its own.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), backend.SlowTraceTime)
	defer cancel()
	again := *a
	again.Engine.Limits.Reads = backend.SlowTraceReads
	again.Engine.Cost = nil
	_, trace, err := s.explain(ctx, &again, q)
	if err != nil {
		return "none: " + err.Error()
	}
	text := protojson.Format(trace.Check)
	if len(text) > maxLoggedTrace {
		text = text[:maxLoggedTrace] + " … cut short"
	}
	return text
}
