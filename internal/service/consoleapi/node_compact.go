package consoleapi

import (
	"context"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// Compact reports the compactions of the database, and starts one if asked to.
func (s *nodeService) Compact(ctx context.Context, r *consolev1.CompactRequest) (*consolev1.CompactResponse, error) {
	node, err := s.here(ctx, r.OptionalNode)
	if err != nil {
		return nil, err
	}
	if r.Start {
		if err := s.Replica.StartCompaction(); err != nil {
			return nil, err
		}
	}
	c := s.Replica.Compaction()
	return &consolev1.CompactResponse{
		Node: node, Running: c.Running, Runs: c.Runs, Error: apiconv.Shorten(c.Error),
		BytesBefore: c.BytesBefore, BytesAfter: c.BytesAfter, OldestRevision: uint64(c.Floor), Took: durationpb.New(c.Took),
	}, nil
}
