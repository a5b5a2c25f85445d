package backend

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
)

// DefaultConsistency applies to AuthZEN, whose clients cannot choose one, and to stores.
func (s *Backend) DefaultConsistency() *v1.Consistency {
	if s.LocalReads {
		return apiconv.MinimizeLatency
	}
	return apiconv.Acknowledged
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
	if _, err := apiconv.ToContext(values, s.Limits.Context); err != nil {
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
	return s.storeView(ctx, snap, state, values), nil
}

// ReadViewsIn is ReadViewIn for the two sides of a comparison; see openfga.Service.StatesAt.
func (s *Backend) ReadViewsIn(ctx context.Context, storeID, modelID string, at [2]*v1.Consistency, values *structpb.Struct) (views [2]*ReadView, err error) {
	var snaps [2]*replica.Snapshot
	defer func() {
		for _, snap := range snaps {
			if err != nil && snap != nil {
				snap.Close()
			}
		}
	}()
	_, err = apiconv.ToContext(values, s.Limits.Context)
	for i := 0; i < len(at) && err == nil; i++ {
		if storeID != "" {
			snaps[i], err = s.Snapshot(ctx, at[i])
		} else if views[i], err = s.NewReadView(ctx, at[i], values); err == nil {
			snaps[i] = views[i].Snap
		}
	}
	if err != nil || storeID == "" {
		return views, err
	}
	states, err := s.Stores.StatesAt(ctx, snaps, storeID, modelID)
	if err != nil {
		return views, err
	}
	return [2]*ReadView{s.storeView(ctx, snaps[0], states[0], values), s.storeView(ctx, snaps[1], states[1], values)}, nil
}

func (s *Backend) storeView(ctx context.Context, snap *replica.Snapshot, state *openfga.State, values *structpb.Struct) *ReadView {
	a := &ReadView{Snap: snap, Engine: state.Engine(snap), Store: state}
	a.Engine.Now = s.Now()
	a.Engine.Context = fgamodel.Values(values)
	restrictCopies(ctx, a)
	return a
}

// WithLatest runs f as long work, on a state that includes all acknowledged writes.
func (s *Backend) WithLatest(ctx context.Context, storeID string, f func(*ReadView) error) error {
	consistency := apiconv.Acknowledged
	if c := CallOf(ctx); c == nil || c.WritesData { // a write is planned on all that is committed
		consistency = apiconv.FullyConsistent
	}
	v, err := s.ReadViewIn(ctx, storeID, "", consistency, nil)
	if err != nil {
		return err
	}
	defer v.Close()
	done, err := s.Work(ctx, LongWork)
	if err != nil {
		return err
	}
	defer done()
	return f(v)
}
