package pembaapi

import (
	"context"
	"fmt"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// WriteSchemaText exposes all options of a schema write.
func (s *schemaTextService) WriteSchemaText(ctx context.Context, r *pembav1.WriteSchemaTextRequest) (*pembav1.WriteSchemaTextResponse, error) {
	w := backend.SchemaWrite{Text: r.SchemaText, Parts: r.Parts, Renames: r.Renames, Reason: r.Reason, IdempotencyKey: r.IdempotencyKey, SkipAssertions: r.SkipAssertions}
	if r.IfVersion != nil {
		version, err := s.Replica.ParseToken(r.IfVersion.Token)
		if err != nil {
			return nil, fmt.Errorf("if_version: %w", err)
		}
		w.IfVersion = &version
	}
	result, err := s.Backend.WriteSchema(ctx, w)
	if err != nil {
		return nil, err
	}
	return &pembav1.WriteSchemaTextResponse{WrittenAt: apiconv.FromToken(result.Token), Moved: uint64(result.Deleted)}, nil
}

// RenameRelations writes a schema and rewrites relationships at one revision.
func (s *moveService) RenameRelations(ctx context.Context, r *pembav1.RenameRelationsRequest) (*pembav1.RenameRelationsResponse, error) {
	if len(r.Renames) == 0 {
		return nil, apiconv.Invalid("renames is empty: specify at least one TYPE#OLD=NEW")
	}
	result, err := s.WriteSchema(ctx, backend.SchemaWrite{Text: r.SchemaText, Renames: r.Renames, Reason: r.Reason})
	if err != nil {
		return nil, err
	}
	return &pembav1.RenameRelationsResponse{WrittenAt: apiconv.FromToken(result.Token), Moved: uint64(result.Deleted)}, nil
}
