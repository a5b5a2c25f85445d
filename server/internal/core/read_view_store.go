package core

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/openfga/model"
)

// DefaultConsistency applies to AuthZEN, whose clients cannot choose one, and to stores.
func (s *Backend) DefaultConsistency() *v1.Consistency {
	if s.LocalReads {
		return nil
	}
	return wire.FullyConsistent
}

// ConsistencyIn returns the consistency of a read of a store, or of the main schema if storeID is "".
func (s *Backend) ConsistencyIn(storeID string, requested *v1.Consistency) *v1.Consistency {
	if storeID != "" && requested.GetRequirement() == nil {
		return s.DefaultConsistency()
	}
	return requested
}

// ReadViewIn is NewReadView for an OpenFGA store, or for the main schema if storeID is "".
// An empty modelID selects the newest model at the revision.
func (s *Backend) ReadViewIn(ctx context.Context, storeID, modelID string, consistency *v1.Consistency, values *structpb.Struct) (*ReadView, error) {
	if storeID == "" {
		return s.NewReadView(ctx, consistency, values)
	}
	if _, err := wire.ToContext(values, s.Limits.Context); err != nil {
		return nil, err
	}
	snap, err := s.Snapshot(ctx, consistency)
	if err != nil {
		return nil, err
	}
	state, err := s.Stores.StateAt(ctx, snap, storeID, modelID)
	if err != nil {
		snap.Close()
		return nil, err
	}
	a := &ReadView{Snap: snap, Engine: state.Engine(snap), Store: state}
	a.Engine.Now, a.Engine.Context = s.Now(), model.Values(values)
	return a, nil
}

// Validate fails unless the schema or model of the view allows a relationship.
func (a *ReadView) Validate(r engine.Relationship) error {
	if a.Store != nil {
		return a.Store.Allows(r)
	}
	return engine.Validate(a.Engine.Schema, r)
}
