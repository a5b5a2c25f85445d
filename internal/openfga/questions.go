package openfga

import (
	"context"
	"math"
	"slices"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
)

// Names of checks in the decision log.
const (
	SingleCall = "check"
	BatchCall  = "bulk_check"
)

// Question is a check or a list, with the names of the shared model. A list has no id on one side.
type Question struct {
	Object     engine.Object
	Relation   string
	User       engine.Subject
	contextual []engine.Relationship
	overriding []engine.Relationship // see hiddenExclusions
	values     map[string]any
	Where      *engine.ResourceFilter // of a list of objects; usually nil
}

// NewQuestion begins a question with what the request adds to the store.
func (v *View) NewQuestion(relation string, contextual []*fga.TupleKey, values *structpb.Struct) (Question, error) {
	return v.questionWith(relation, contextual, fgamodel.Values(values))
}

// questionWith is NewQuestion for a context that is already converted.
func (v *View) questionWith(relation string, contextual []*fga.TupleKey, values map[string]any) (Question, error) {
	q := Question{Relation: relation, values: values}
	if err := v.service.CheckContextualCount(contextual); err != nil {
		return q, err
	}
	for _, key := range contextual {
		r, err := v.model.ContextualTuple(key)
		if err != nil {
			return q, Refuse(fga.ErrorCode_invalid_tuple, "%v", err)
		}
		q.contextual = append(q.contextual, r)
	}
	var err error
	q.overriding, err = v.hiddenExclusions(&q)
	return q, err
}

// CheckQuestion validates a check.
func (v *View) CheckQuestion(key fgamodel.Key, contextual []*fga.TupleKey, values *structpb.Struct) (Question, error) {
	object, user, err := v.CheckedEnds(key)
	if err != nil {
		return Question{}, err
	}
	q, err := v.NewQuestion(key.GetRelation(), contextual, values)
	q.Object = object
	q.User = user
	return q, err
}

// CheckedEnds validates the tuple of a check.
func (v *View) CheckedEnds(key fgamodel.Key) (object engine.Object, user engine.Subject, err error) {
	user, err = v.model.User(key.GetUser())
	if err == nil {
		object, err = v.model.Object(key.GetObject(), key.GetRelation())
	}
	if err != nil {
		err = Invalid("%v", err)
	}
	return object, user, err
}

// Engine returns the engine for a question.
func (v *View) Engine(q *Question) *engine.Engine { return v.EngineOn(v.Reader(), q) }

// EngineOn is Engine for a call that shares the view's reader between its questions.
func (v *View) EngineOn(reader *Reader, q *Question) *engine.Engine {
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

// Decide answers a check with a checker for its user, counts it, and logs the decision.
func (v *View) Decide(ctx context.Context, call string, q *Question, checker *engine.Checker) (engine.Answer, error) {
	begun := v.service.config.Decisions.Begin()
	answer, err := checker.Check(q.Object, q.Relation)
	err = Unanswered(err)
	v.service.host.Checked(call == BatchCall, answer, err)
	v.Decided(ctx, q, decisionlog.Record{Time: begun, Call: call, State: answer.State, Missing: answer.Missing}, err)
	return answer, err
}

// ResourceFilter validates a filter against the model.
func (v *View) ResourceFilter(objectType, relation, user string) (*engine.ResourceFilter, error) {
	if _, err := v.model.Type(objectType, relation); err != nil {
		return nil, err
	}
	subject, err := v.model.User(user)
	if err != nil {
		return nil, err
	}
	return &engine.ResourceFilter{Relation: relation, Subject: subject}, nil
}

// ObjectCandidates begins a list of objects.
func (q *Question) ObjectCandidates(ctx context.Context, e *engine.Engine) (*engine.ResourceCandidates, error) {
	if q.Where == nil {
		return e.ResourceCandidates(ctx, q.Object.Type, q.Relation, q.User)
	}
	return e.ResourceCandidatesWhere(ctx, q.Object.Type, q.Relation, q.User, *q.Where)
}

// ListName identifies a list in its page tokens. It has stored names, so that no other store accepts
// them. No name or id contains a tab.
func (v *View) ListName(q *Question) string {
	name := v.storedNames(engine.Relationship{Resource: q.Object, Relation: q.Relation, Subject: q.User}).String()
	if q.Where == nil {
		return name
	}
	where := *q.Where
	where.Subject.Type = v.prefixes().StoredType(where.Subject.Type)
	return name + "\t" + where.String()
}

// ListEngine returns the engine for a page of a list. limit is 0 for one answer with all results, to which
// the limit on results applies, and math.MaxInt for a stream.
func (v *View) ListEngine(q *Question, limit int, after string) *engine.Engine {
	e := v.Engine(q)
	if limit > 0 {
		e.Limits.Candidates = engine.MostSets
		e.Limits.CandidatesSetting = ""
	}
	if limit > 0 && limit < math.MaxInt {
		e.Page = engine.PageHint{After: after, Size: limit + 1} // one more tells whether a page follows
	}
	return e
}

// CheckFresh refuses a question that depends on a stale source. An engine does so itself.
func (v *View) CheckFresh(q *Question) error {
	if v.refuseStale == nil {
		return nil
	}
	return v.refuseStale(v.model.Schema.Relation(q.Object.Type, q.Relation))
}
