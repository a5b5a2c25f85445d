package spicedb

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/store"
)

// ExperimentalRegisterRelationshipCounter starts a counter of the relationships
// that a filter selects.
func (e *experimentalService) ExperimentalRegisterRelationshipCounter(ctx context.Context, r *v1.ExperimentalRegisterRelationshipCounterRequest) (*v1.ExperimentalRegisterRelationshipCounterResponse, error) {
	if err := checkCounterName(r.Name); err != nil {
		return nil, err
	}
	a, err := e.NewReadView(ctx, apiconv.FullyConsistent, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	filter, err := filterOf(a.Engine.Schema, r.RelationshipFilter)
	if err != nil {
		return nil, err
	}
	_, err = e.Propose(ctx, store.Transaction{Counters: []store.CounterUpdate{{Name: r.Name, Filter: &filter}}})
	return &v1.ExperimentalRegisterRelationshipCounterResponse{}, err
}

// ExperimentalCountRelationships returns the value of a counter, which is always up
// to date.
func (e *experimentalService) ExperimentalCountRelationships(ctx context.Context, r *v1.ExperimentalCountRelationshipsRequest) (*v1.ExperimentalCountRelationshipsResponse, error) {
	if err := checkCounterName(r.Name); err != nil {
		return nil, err
	}
	a, err := e.NewReadView(ctx, apiconv.Acknowledged, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	counter, ok := a.Snap.Counter(r.Name)
	if !ok {
		return nil, &store.CounterUnknownError{Name: r.Name}
	}
	return &v1.ExperimentalCountRelationshipsResponse{
		CounterResult: &v1.ExperimentalCountRelationshipsResponse_ReadCounterValue{ReadCounterValue: &v1.ReadCounterValue{
			RelationshipCount: uint64(counter.Count), ReadAt: apiconv.FromToken(e.Replica.Token(counter.Revision)),
		}},
	}, nil
}

// ExperimentalUnregisterRelationshipCounter removes a counter.
func (e *experimentalService) ExperimentalUnregisterRelationshipCounter(ctx context.Context, r *v1.ExperimentalUnregisterRelationshipCounterRequest) (*v1.ExperimentalUnregisterRelationshipCounterResponse, error) {
	if err := checkCounterName(r.Name); err != nil {
		return nil, err
	}
	_, err := e.Propose(ctx, store.Transaction{Counters: []store.CounterUpdate{{Name: r.Name}}})
	return &v1.ExperimentalUnregisterRelationshipCounterResponse{}, err
}

func checkCounterName(name string) error {
	if name == "" {
		return apiconv.Invalid("the counter name is missing")
	}
	return nil
}
