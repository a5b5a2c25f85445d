package pembaapi

import (
	"cmp"
	"context"
	"strings"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/store"
	"github.com/pemba-authz/pemba/server/textfile"
)

// RenameRelations writes a schema and rewrites relationships at one revision.
func (s *moveService) RenameRelations(ctx context.Context, r *pembav1.RenameRelationsRequest) (*pembav1.RenameRelationsResponse, error) {
	renames, err := core.ToRenames(r.Renames)
	switch {
	case err != nil:
		return nil, err
	case len(renames) == 0:
		return nil, wire.Invalid("renames is empty: specify at least one TYPE#OLD=NEW")
	case len(r.Reason) > core.MaxReason:
		return nil, wire.Invalid("reason has %d bytes; at most %d are allowed", len(r.Reason), core.MaxReason)
	}
	reason := cmp.Or(r.Reason, wire.Shorten("rename "+strings.Join(r.Renames, ", ")))
	result, err := s.Propose(ctx, store.Transaction{
		Schema: new(strings.TrimPrefix(r.SchemaText, textfile.Mark)), Moves: renames, Metadata: map[string]any{core.ReasonKey: reason},
	})
	if err != nil {
		return nil, err
	}
	return &pembav1.RenameRelationsResponse{WrittenAt: wire.FromToken(result.Token), Moved: uint64(result.Deleted)}, nil
}
