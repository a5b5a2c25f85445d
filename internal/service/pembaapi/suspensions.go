package pembaapi

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/openfga"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// maxSuspensions bounds a response, because an import may suspend thousands of stores.
const maxSuspensions = 100

// suspensionService is pemba.v1.SuspensionService.
type suspensionService struct {
	pembav1.UnimplementedSuspensionServiceServer
	backend *backend.Backend
}

// ListSuspensions implements pemba.v1.
func (s *suspensionService) ListSuspensions(ctx context.Context, r *pembav1.ListSuspensionsRequest) (*pembav1.ListSuspensionsResponse, error) {
	if r.GetConsistency().GetAtExactSnapshot() != nil {
		return nil, apiconv.Invalid("only current suspensions can be listed: use at_least_as_fresh instead of at_exact_snapshot")
	}
	if r.StoreId != "" && !openfga.IsID(r.StoreId) {
		return nil, apiconv.Invalid("the store id %.40q is not a ULID", r.StoreId)
	}
	snap, err := s.backend.Snapshot(ctx, r.Consistency) // this node is then fresh enough
	if err != nil {
		return nil, err
	}
	snap.Close()
	all, err := s.backend.Suspensions(ctx)
	if err != nil {
		return nil, err
	}
	if r.StoreId != "" {
		all = slices.DeleteFunc(all, func(d *pembav1.Suspension) bool { return d.StoreId != r.StoreId })
	}
	listed, omitted := firstSuspensions(all)
	return &pembav1.ListSuspensionsResponse{Suspensions: listed, Omitted: omitted}, nil
}

func firstSuspensions(all []*pembav1.Suspension) (listed []*pembav1.Suspension, omitted uint32) {
	n := min(len(all), maxSuspensions)
	return all[:n], uint32(len(all) - n)
}

// EndSuspension implements pemba.v1.
func (s *suspensionService) EndSuspension(ctx context.Context, r *pembav1.EndSuspensionRequest) (*pembav1.EndSuspensionResponse, error) {
	ended, err := s.end(ctx, r.StoreId)
	if err != nil {
		return nil, err
	}
	if len(ended) == 0 {
		return &pembav1.EndSuspensionResponse{}, nil
	}
	head := s.backend.Replica.Token(s.backend.Replica.Head())
	return &pembav1.EndSuspensionResponse{Ended: ended, EndedAt: apiconv.FromToken(head)}, nil
}

func (s *suspensionService) end(ctx context.Context, storeID string) ([]*pembav1.Suspension, error) {
	if storeID == "" {
		return s.backend.AbandonSuspension(ctx)
	}
	ended, err := s.backend.Stores.EndSuspension(ctx, storeID)
	if ended == nil {
		return nil, err
	}
	return []*pembav1.Suspension{ended}, err
}
