package openfga

import (
	"context"
	"errors"
	"slices"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/server/decisions"
	"github.com/pemba-authz/pemba/server/internal/oversize"
	"github.com/pemba-authz/pemba/server/openfga/model"
)

// Names of checks in the decision log.
const (
	singleCall = "check"
	batchCall  = "bulk_check"
)

// checkCounter is a Host that has metrics.
type checkCounter interface {
	Checked(batch bool, answer engine.Answer, err error)
}

// question is a check or a list, with names as they are stored. A list has no id on one side.
type question struct {
	object     engine.Object
	relation   string
	user       engine.Subject
	contextual []engine.Relationship
	overriding []engine.Relationship // see hiddenExclusions
	values     map[string]any
	where      *engine.ResourceFilter // of a list of objects; usually nil
}

// checkRequest is a check by itself or in a batch.
type checkRequest interface {
	GetTupleKey() *fga.CheckRequestTupleKey
	GetContextualTuples() *fga.ContextualTupleKeys
	GetContext() *structpb.Struct
}

// newQuestion begins a question with what the request adds to the store.
func (v *view) newQuestion(relation string, contextual []*fga.TupleKey, values *structpb.Struct) (question, error) {
	q := question{relation: relation, values: model.Values(values)}
	if err := v.service.checkContextualCount(contextual); err != nil {
		return q, err
	}
	for _, key := range contextual {
		r, err := v.model.ContextualTuple(key)
		if err != nil {
			return q, refuse(fga.ErrorCode_invalid_tuple, "%v", err)
		}
		q.contextual = append(q.contextual, r)
	}
	var err error
	q.overriding, err = v.hiddenExclusions(&q)
	return q, err
}

func (v *view) checkQuestion(key model.Key, contextual []*fga.TupleKey, values *structpb.Struct) (question, error) {
	user, err := v.model.User(key.GetUser())
	if err != nil {
		return question{}, invalid("%v", err)
	}
	object, err := v.model.Object(key.GetObject(), key.GetRelation())
	if err != nil {
		return question{}, invalid("%v", err)
	}
	q, err := v.newQuestion(key.GetRelation(), contextual, values)
	q.object, q.user = object, user
	return q, err
}

// engine returns the engine for a question.
func (v *view) engine(q *question) *engine.Engine {
	e := v.service.config.Engine
	e.OpenFGA = true
	e.Schema = v.model.Schema
	e.Reader = v.snap
	e.Context = q.values
	e.Refuse = v.refuseStale
	if q.contextual != nil {
		e.Reader = engine.Overlay(v.snap, slices.Concat(q.overriding, q.contextual))
	}
	return &e
}

// Check answers whether a user has a relation to an object.
func (s *Service) Check(ctx context.Context, r *fga.CheckRequest) (*fga.CheckResponse, error) {
	v, err := s.openQuery(ctx, r)
	if err != nil {
		return nil, err
	}
	defer v.close(ctx)
	done, err := s.host.Work(ctx, false)
	if err != nil {
		return nil, err
	}
	defer done()
	allowed, err := v.check(ctx, singleCall, r)
	return &fga.CheckResponse{Allowed: allowed}, err
}

func (v *view) check(ctx context.Context, call string, r checkRequest) (bool, error) {
	q, err := v.checkQuestion(r.GetTupleKey(), r.GetContextualTuples().GetTupleKeys(), r.GetContext())
	if err != nil {
		return false, err
	}
	answer, err := v.decide(ctx, call, &q)
	if answer.State == engine.Conditional {
		return false, missingValues(model.KeyText(r.GetTupleKey()), answer.Missing)
	}
	return answer.State == engine.Yes, err
}

// decide answers a check, counts it, and logs the decision.
func (v *view) decide(ctx context.Context, call string, q *question) (engine.Answer, error) {
	begun := v.service.config.Decisions.Begin()
	answer, err := v.engine(q).Check(ctx, q.object, q.relation, q.user)
	err = v.unanswered(err)
	if counter, ok := v.service.host.(checkCounter); ok {
		counter.Checked(call == batchCall, answer, err)
	}
	v.decided(ctx, q, decisions.Record{Time: begun, Call: call, State: answer.State, Missing: answer.Missing}, err)
	return answer, err
}

// BatchCheck answers several checks at one revision. A check that fails has its error in its
// result.
func (s *Service) BatchCheck(ctx context.Context, r *fga.BatchCheckRequest) (*fga.BatchCheckResponse, error) {
	v, err := s.openQuery(ctx, r)
	if err != nil {
		return nil, err
	}
	defer v.close(ctx)
	if n := len(r.GetChecks()); n > s.limits.ChecksPerBatch {
		return nil, oversize.Mark(invalid("the batch has %d checks; at most %d are allowed (--openfga-max-checks-per-batch-check)", n, s.limits.ChecksPerBatch))
	}
	results := make([]fga.BatchCheckSingleResult, len(r.GetChecks()))
	resp := &fga.BatchCheckResponse{Result: make(map[string]*fga.BatchCheckSingleResult, len(results))}
	for i, item := range r.GetChecks() {
		resp.Result[item.GetCorrelationId()] = &results[i]
		if len(resp.Result) <= i || item.GetCorrelationId() == "" {
			return nil, invalid("the correlation id %q is empty or used twice; each check needs its own", item.GetCorrelationId())
		}
		if err := s.checkContextualCount(item.GetContextualTuples().GetTupleKeys()); err != nil {
			return nil, err
		}
	}
	done, err := s.host.Work(ctx, false)
	if err != nil {
		return nil, err
	}
	defer done()
	for i, item := range r.GetChecks() {
		allowed, err := v.check(ctx, batchCall, item)
		results[i].CheckResult = &fga.BatchCheckSingleResult_Allowed{Allowed: allowed}
		if e, ok := errors.AsType[*refusal](err); ok {
			results[i].CheckResult = &fga.BatchCheckSingleResult_Error{Error: e.checkError()}
			err = nil
		}
		if err == nil && i%pauseEvery == pauseEvery-1 {
			err = s.config.Engine.Pause(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	return resp, nil
}

// pauseEvery is the number of checks after which a batch lets other calls go first.
const pauseEvery = 16

func (e *refusal) checkError() *fga.CheckError {
	if e.code.isInput() {
		return &fga.CheckError{Message: e.message, Code: &fga.CheckError_InputError{InputError: fga.ErrorCode(e.code)}}
	}
	return &fga.CheckError{Message: e.message, Code: &fga.CheckError_InternalError{InternalError: fga.InternalErrorCode(e.code)}}
}
