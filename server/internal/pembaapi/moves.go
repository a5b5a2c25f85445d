package pembaapi

import (
	"cmp"
	"context"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/store"
)

// moveBatch bounds the time for which one call delays other writes.
const moveBatch = 10_000

// moveService is pemba.v1.MoveService.
type moveService struct {
	pembav1.UnimplementedMoveServiceServer
	*core.Mover
}

// MoveRelationships moves one batch of relationships.
func (s *moveService) MoveRelationships(ctx context.Context, r *pembav1.MoveRelationshipsRequest) (*pembav1.MoveRelationshipsResponse, error) {
	if r.ResourceType == "" || r.FromRelation == "" || r.ToRelation == "" {
		return nil, wire.Invalid("resource_type, from_relation and to_relation are required")
	}
	if err := wire.CheckBatchLimit(r.OptionalLimit, moveBatch); err != nil && !r.Finish {
		return nil, err
	}
	m := store.Move{Type: r.ResourceType, From: r.FromRelation, To: r.ToRelation, Subjects: r.Subjects}
	if r.Finish {
		result, err := s.Finish(ctx, m)
		return &pembav1.MoveRelationshipsResponse{MovedAt: wire.FromToken(result.Token)}, err
	}
	var seen *store.Revision
	if r.OptionalSchemaSeen != nil {
		revision, err := s.Replica.ParseToken(r.OptionalSchemaSeen.Token)
		if err != nil {
			return nil, err
		}
		seen = &revision
	}
	result, err := s.Move(ctx, core.MoveBatch{Move: m, Limit: cmp.Or(int(r.OptionalLimit), moveBatch), SchemaSeen: seen, Digest: r.ExpectedDigest})
	return &pembav1.MoveRelationshipsResponse{MovedAt: wire.FromToken(result.Token), Moved: uint64(result.Deleted), More: result.More, Recorded: true}, err
}
