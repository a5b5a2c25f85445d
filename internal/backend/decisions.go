package backend

import (
	"context"
	"errors"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// LogDecision writes an answer to the decision log, if the log is on and wants it.
// begun is the time that Decisions.Begin returned before the check.
func (s *Backend) LogDecision(ctx context.Context, how string, a *ReadView, q apiconv.CheckQuestion, answer engine.Answer, err error, begun time.Time) {
	log := s.Decisions
	allowed := err == nil && answer.State == engine.Yes
	if !log.Wants(allowed) || errors.Is(err, context.Canceled) { // the caller left before the answer
		return
	}
	r := decisionlog.Record{
		Time: begun, Took: time.Since(begun), Call: how, Request: RequestID(ctx), Caller: CallerName(ctx),
		Resource: q.Resource, Permission: q.Permission, Subject: q.Subject, Revision: uint64(a.Snap.Revision()),
		State: answer.State, Missing: answer.Missing, Fault: faultOf(err),
	}
	a.Contextual.Record(&r)
	if allowed && log.Paths() {
		r.Path = s.pathLater(a, q)
	}
	log.Add(r)
}

// faultOf returns a name for an error that contains no names from the request.
func faultOf(err error) string {
	if err == nil {
		return ""
	}
	if st, ok := status.FromError(err); ok {
		if reason := apiconv.ReasonOf(st); reason != v1.ErrorReason_ERROR_REASON_UNSPECIFIED {
			return reason.String()
		}
		return st.Code().String()
	}
	v, known := apiconv.Classify(err)
	switch {
	case !known:
		return codes.Internal.String()
	case v.Reason != nil && v.Reason != v1.ErrorReason_ERROR_REASON_UNSPECIFIED:
		return v.Reason.String()
	}
	return v.Code.String()
}

// pathLater returns a function that repeats a check, with low limits, to find the
// path that grants access. The decision log calls it when nobody waits for it.
func (s *Backend) pathLater(a *ReadView, q apiconv.CheckQuestion) func() []engine.Relationship {
	revision := a.Snap.Revision()
	now := a.Engine.Now
	values := a.Engine.Context
	contextual := a.Contextual
	return func() []engine.Relationship {
		snap, err := s.Replica.AnyClock().SnapshotAt(revision)
		if err != nil {
			return nil
		}
		again, err := s.ViewOfSnapshot(snap, now, values)
		if err != nil {
			return nil
		}
		defer again.Close()
		if contextual != nil {
			if _, err := again.Engine.AddContextual(contextual.Relationships); err != nil {
				return nil
			}
		}
		ctx, cancel := context.WithTimeout(context.Background(), SlowTraceTime)
		defer cancel()
		again.Engine.Limits.Reads = SlowTraceReads
		again.Engine.Pause = nil
		_, root, err := again.Engine.Explain(ctx, q.Resource, q.Permission, q.Subject)
		if err != nil {
			return nil
		}
		return root.Granting()
	}
}

// LogLookup writes a lookup to the decision log.
func (s *Backend) LogLookup(c *Call, err error) {
	r := c.Found.Load()
	if r == nil || !s.Decisions.Wants(err == nil && r.Results > 0) || (status.Code(err) == codes.Canceled && r.Results == 0) {
		return
	}
	r.Took = time.Since(r.Time)
	if status.Code(err) != codes.Canceled { // callers often leave when they have enough results
		r.Fault = faultOf(err)
	}
	s.Decisions.Add(*r)
}

// LogExplained writes an explained check to the decision log, because an
// explanation contains the answer.
func (s *Backend) LogExplained(ctx context.Context, a *ReadView, q apiconv.CheckQuestion, resp *pembav1.ExplainResponse, err error, begun time.Time) {
	var answer engine.Answer
	switch {
	case err != nil:
	case resp.Undecided != "":
		err = status.Error(codes.ResourceExhausted, resp.Undecided)
	case resp.Permissionship == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION:
		answer.State = engine.Yes
	case resp.Permissionship == v1.CheckPermissionResponse_PERMISSIONSHIP_CONDITIONAL_PERMISSION:
		answer.State = engine.Conditional
		answer.Missing = resp.PartialCaveatInfo.GetMissingRequiredContext()
	}
	s.LogDecision(ctx, "explain", a, q, answer, err, begun)
}

const (
	SlowTraceReads = 10_000
	SlowTraceTime  = 250 * time.Millisecond
)
