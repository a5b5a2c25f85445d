package openfga

import (
	"context"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Explanation is the answer to a check with its reasons, in the names of the model.
type Explanation struct {
	engine.Answer
	Undecided string // why there is no answer; "" if there is one
	Root      *engine.Step
	Remedies  []engine.Remedy
	Token     string
	Revision  store.Revision
	Prefix    fgamodel.Prefix // of the store
}

// Explain answers a check with its reasons.
func (s *Service) Explain(ctx context.Context, r *pembav1.ExplainCheckRequest) (*Explanation, error) {
	contextual, err := contextualKeys(r.GetContextualTuples())
	if err != nil {
		return nil, err
	}
	v, err := s.OpenAt(ctx, Scope{r.GetStoreId(), true, r.GetModelId(), replica.Acknowledged}, r.GetAt(), s.openAnswering)
	if err != nil {
		return nil, err
	}
	defer v.Close(ctx)
	q, err := v.CheckQuestion(r, contextual, r.GetContext())
	if err != nil {
		return nil, err
	}
	done, err := s.host.Work(ctx, false)
	if err != nil {
		return nil, err
	}
	defer done()
	return v.explain(ctx, &q, int(r.GetRemedies()))
}

func (v *View) explain(ctx context.Context, q *Question, remedies int) (*Explanation, error) {
	e := v.Engine(q)
	begun := v.service.config.Decisions.Begin()
	answer, root, err := e.Explain(ctx, q.Object, q.Relation, q.User)
	err = Unanswered(err)
	v.Decided(ctx, q, decisionlog.Record{Time: begun, Call: "explain", State: answer.State, Missing: answer.Missing}, err)
	x := &Explanation{Answer: answer, Root: root, Token: v.snap.Token(), Revision: v.snap.Revision(), Prefix: v.prefix}
	switch {
	case root != nil && errtype.Is[*Refusal](err): // the steps show where it failed
		x.Undecided = err.Error()
		err = nil
	case err == nil && answer.State == engine.No && remedies > 0:
		x.Remedies, err = e.Remedies(ctx, q.Object, q.Relation, q.User, root, remedies)
	}
	if err != nil {
		return nil, Unanswered(err)
	}
	v.model.Retell(root, q.contextual)
	for _, remedy := range x.Remedies {
		for i := range remedy {
			remedy[i].Relationship = SharedPrefix.Plain(remedy[i].Relationship)
		}
	}
	return x, nil
}

// contextualKeys converts contextual tuples, and validates their form.
func contextualKeys(tuples []*pembav1.Tuple) ([]*fga.TupleKey, error) {
	if len(tuples) == 0 {
		return nil, nil
	}
	contextual := &fga.ContextualTupleKeys{}
	for _, t := range tuples {
		contextual.TupleKeys = append(contextual.TupleKeys, tupleKey(t))
	}
	return contextual.TupleKeys, Validate(contextual)
}

func tupleKey(t *pembav1.Tuple) *fga.TupleKey {
	key := &fga.TupleKey{User: t.GetUser(), Relation: t.GetRelation(), Object: t.GetObject()}
	if t.GetCondition() != "" || len(t.GetContext().GetFields()) > 0 {
		key.Condition = &fga.RelationshipCondition{Name: t.GetCondition(), Context: t.GetContext()}
	}
	return key
}
