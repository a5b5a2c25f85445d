package rpc

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/schema"
)

func (h openFGAHost) Owners(storeID string) (map[sourcestate.Kind]string, error) {
	all, err := h.backend.Sources()
	if err != nil {
		return nil, err
	}
	return all.InStore(storeID), nil
}

func (openFGAHost) StaleGuard(ctx context.Context, model *schema.Schema) func(*schema.Relation) error {
	return backend.StaleGuard(ctx, model)
}

// storeConsistency returns what a request to a store waits for before its source counts as stale.
func (s *Server) storeConsistency(ctx context.Context, req any) *v1.Consistency {
	if token := apiconv.Header(ctx, headers.AtLeast); token != "" {
		return atLeastAsFresh(token)
	}
	query, ok := req.(interface {
		GetConsistency() fga.ConsistencyPreference
	})
	if ok && query.GetConsistency() == fga.ConsistencyPreference_MINIMIZE_LATENCY {
		return nil
	}
	return s.backend.DefaultConsistency()
}
