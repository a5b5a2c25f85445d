package openfgaapi

import (
	"context"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/openfga"
)

// Check answers whether a user has a relation to an object.
func (a *API) Check(ctx context.Context, r *fga.CheckRequest) (*fga.CheckResponse, error) {
	v, err := a.stores.OpenQuery(ctx, r)
	if err != nil {
		return nil, err
	}
	defer v.Close(ctx)
	done, err := a.backend.Work(ctx, false)
	if err != nil {
		return nil, err
	}
	defer done()
	q, err := v.CheckQuestion(r.GetTupleKey(), r.GetContextualTuples().GetTupleKeys(), r.GetContext())
	if err != nil {
		return nil, err
	}
	checker := v.Engine(&q).Checker(ctx, q.User)
	defer checker.Release()
	allowed, err := allows(ctx, v, openfga.SingleCall, &q, checker)
	return &fga.CheckResponse{Allowed: allowed}, err
}

// allows is View.Decide for OpenFGA's API, in which a conditional answer is an error.
func allows(ctx context.Context, v *openfga.View, call string, q *openfga.Question, checker *engine.Checker) (bool, error) {
	answer, err := v.Decide(ctx, call, q, checker)
	if answer.State == engine.Conditional {
		asked := openfga.SharedPrefix.Plain(engine.Relationship{Resource: q.Object, Relation: q.Relation, Subject: q.User})
		return false, openfga.MissingValues(asked.Resource.String()+"#"+asked.Relation+"@"+asked.Subject.String(), answer.Missing)
	}
	return answer.State == engine.Yes, err
}
