package openfga

import (
	"context"
	"slices"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
)

// Names of checks in the decision log.
const (
	singleCall = "check"
	batchCall  = "bulk_check"
)

// question is a check or a list, with the names of the shared model. A list has no id on one side.
type question struct {
	object     engine.Object
	relation   string
	user       engine.Subject
	contextual []engine.Relationship
	overriding []engine.Relationship // see hiddenExclusions
	values     map[string]any
	where      *engine.ResourceFilter // of a list of objects; usually nil
}

// newQuestion begins a question with what the request adds to the store.
func (v *view) newQuestion(relation string, contextual []*fga.TupleKey, values *structpb.Struct) (question, error) {
	return v.questionWith(relation, contextual, fgamodel.Values(values))
}

// questionWith is newQuestion for a context that is already converted.
func (v *view) questionWith(relation string, contextual []*fga.TupleKey, values map[string]any) (question, error) {
	q := question{relation: relation, values: values}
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

func (v *view) checkQuestion(key fgamodel.Key, contextual []*fga.TupleKey, values *structpb.Struct) (question, error) {
	object, user, err := v.checkedEnds(key)
	if err != nil {
		return question{}, err
	}
	q, err := v.newQuestion(key.GetRelation(), contextual, values)
	q.object = object
	q.user = user
	return q, err
}

// checkedEnds validates the tuple of a check.
func (v *view) checkedEnds(key fgamodel.Key) (object engine.Object, user engine.Subject, err error) {
	user, err = v.model.User(key.GetUser())
	if err == nil {
		object, err = v.model.Object(key.GetObject(), key.GetRelation())
	}
	if err != nil {
		err = invalid("%v", err)
	}
	return object, user, err
}

// engine returns the engine for a question.
func (v *view) engine(q *question) *engine.Engine { return v.engineOn(v.reader(), q) }

// engineOn is engine for a call that shares the view's reader between its questions.
func (v *view) engineOn(reader *storeReader, q *question) *engine.Engine {
	e := v.service.config.Engine
	e.OpenFGA = true
	e.Schema = v.model.Schema
	e.Reader = reader
	e.Context = q.values
	e.Refuse = v.refuseStale
	if q.contextual != nil {
		e.Reader = engine.Overlay(e.Reader, slices.Concat(q.overriding, q.contextual))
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
	q, err := v.checkQuestion(r.GetTupleKey(), r.GetContextualTuples().GetTupleKeys(), r.GetContext())
	if err != nil {
		return nil, err
	}
	checker := v.engine(&q).Checker(ctx, q.user)
	defer checker.Release()
	allowed, err := v.allows(ctx, singleCall, &q, checker)
	return &fga.CheckResponse{Allowed: allowed}, err
}

// allows is decide for OpenFGA's API, in which a conditional answer is an error.
func (v *view) allows(ctx context.Context, call string, q *question, checker *engine.Checker) (bool, error) {
	answer, err := v.decide(ctx, call, q, checker)
	if answer.State == engine.Conditional {
		asked := sharedPrefix.Plain(engine.Relationship{Resource: q.object, Relation: q.relation, Subject: q.user})
		return false, missingValues(asked.Resource.String()+"#"+asked.Relation+"@"+asked.Subject.String(), answer.Missing)
	}
	return answer.State == engine.Yes, err
}

// decide answers a check with a checker for its user, counts it, and logs the decision.
func (v *view) decide(ctx context.Context, call string, q *question, checker *engine.Checker) (engine.Answer, error) {
	begun := v.service.config.Decisions.Begin()
	answer, err := checker.Check(q.object, q.relation)
	err = unanswered(err)
	v.service.host.Checked(call == batchCall, answer, err)
	v.decided(ctx, q, decisionlog.Record{Time: begun, Call: call, State: answer.State, Missing: answer.Missing}, err)
	return answer, err
}
