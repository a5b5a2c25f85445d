package openfga

import (
	"cmp"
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

// DescribeStore returns the number of a store's tuples, and a model as text.
func (s *Service) DescribeStore(ctx context.Context, r *pembav1.DescribeStoreRequest) (*pembav1.DescribeStoreResponse, error) {
	v, err := s.readStore(ctx, r.GetStoreId())
	if err != nil {
		return nil, err
	}
	defer v.close(ctx)
	resp := &pembav1.DescribeStoreResponse{Name: v.Name, Tuples: uint64(v.snap.CountTuples(v.Space.namespace())), ModelId: cmp.Or(r.GetModelId(), v.Newest)}
	resp.ImportState = v.importState()
	resp.Mirror = v.Mirror
	if len(r.GetInspect()) > 0 {
		if resp.Reports, err = v.inspect(ctx, resp.ModelId, r); err != nil {
			return nil, err
		}
	} else if resp.ModelId != "" {
		m, err := v.readModel(ctx, resp.ModelId)
		if err != nil {
			return nil, err
		}
		resp.ModelText = fgamodel.Text(m)
	}
	_, err = get(v.snap.Snapshot, v.Space.progress(), &resp.ImportProgress)
	return resp, err
}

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
	v, err := s.openAt(ctx, scope{r.GetStoreId(), true, r.GetModelId(), replica.Acknowledged}, r.GetAt(), s.openAnswering)
	if err != nil {
		return nil, err
	}
	defer v.close(ctx)
	q, err := v.checkQuestion(r, contextual, r.GetContext())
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

func (v *view) explain(ctx context.Context, q *question, remedies int) (*Explanation, error) {
	e := v.engine(q)
	begun := v.service.config.Decisions.Begin()
	answer, root, err := e.Explain(ctx, q.object, q.relation, q.user)
	err = unanswered(err)
	v.decided(ctx, q, decisionlog.Record{Time: begun, Call: "explain", State: answer.State, Missing: answer.Missing}, err)
	x := &Explanation{Answer: answer, Root: root, Token: v.snap.Token(), Revision: v.snap.Revision(), Prefix: v.prefix}
	switch {
	case root != nil && errtype.Is[*refusal](err): // the steps show where it failed
		x.Undecided = err.Error()
		err = nil
	case err == nil && answer.State == engine.No && remedies > 0:
		x.Remedies, err = e.Remedies(ctx, q.object, q.relation, q.user, root, remedies)
	}
	if err != nil {
		return nil, unanswered(err)
	}
	v.model.Retell(root, q.contextual)
	for _, remedy := range x.Remedies {
		for i := range remedy {
			remedy[i].Relationship = sharedPrefix.Plain(remedy[i].Relationship)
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
