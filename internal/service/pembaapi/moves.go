package pembaapi

import (
	"cmp"
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// moveBatch bounds the time for which one call delays other writes.
const moveBatch = 10_000

// moveService is pemba.v1.MoveService.
type moveService struct {
	pembav1.UnimplementedMoveServiceServer
	*largechange.Mover
}

// MoveRelationships moves one batch of relationships.
func (s *moveService) MoveRelationships(ctx context.Context, r *pembav1.MoveRelationshipsRequest) (*pembav1.MoveRelationshipsResponse, error) {
	if r.ResourceType == "" || r.FromRelation == "" || r.ToRelation == "" {
		return nil, apiconv.Invalid("resource_type, from_relation and to_relation are required")
	}
	if err := apiconv.CheckBatchLimit(r.OptionalLimit, moveBatch); err != nil && !r.Finish {
		return nil, err
	}
	m := store.Move{Type: r.ResourceType, From: r.FromRelation, To: r.ToRelation, Subjects: r.Subjects}
	if r.Finish {
		result, err := s.Finish(ctx, m)
		return &pembav1.MoveRelationshipsResponse{MovedAt: apiconv.FromToken(result.Token)}, err
	}
	if r.ExpectedDigest != "" && r.UnchangedSince != nil {
		return nil, apiconv.Invalid("expected_digest and unchanged_since are mutually exclusive: pass the digest in the first call, and unchanged_since in the others")
	}
	seen, err := s.optionalRevision(r.OptionalSchemaSeen)
	if err != nil {
		return nil, err
	}
	since, err := s.optionalRevision(r.UnchangedSince)
	if err != nil {
		return nil, err
	}
	result, err := s.Move(ctx, largechange.MoveBatch{Move: m, Limit: cmp.Or(int(r.OptionalLimit), moveBatch), SchemaSeen: seen, Digest: r.ExpectedDigest, UnchangedSince: since})
	return &pembav1.MoveRelationshipsResponse{MovedAt: apiconv.FromToken(result.Token), Moved: uint64(result.Deleted), More: result.More, Recorded: true}, err
}

func (s *moveService) optionalRevision(token *v1.ZedToken) (*store.Revision, error) {
	if token == nil {
		return nil, nil
	}
	revision, err := s.Replica.ParseToken(token.Token)
	return &revision, err
}
