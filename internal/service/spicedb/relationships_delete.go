package spicedb

import (
	"cmp"
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
)

// DeleteRelationships deletes the relationships that a filter selects, bans included. With
// optional_limit it deletes at most that many, in one transaction; without it, all of them.
func (p *permissionsService) DeleteRelationships(ctx context.Context, r *v1.DeleteRelationshipsRequest) (*v1.DeleteRelationshipsResponse, error) {
	if err := cmp.Or(apiconv.CheckLimit(r.OptionalLimit, p.Limits.PageLimit), checkDeleteCursor(r)); err != nil {
		return nil, err
	}
	tx, err := p.runner.ToDelete(ctx, p.runner.MainSchema(), r)
	if err != nil {
		return nil, err
	}
	if err := apiconv.RefuseMissingIDs(tx.Deletes, "set optional_limit, with optional_allow_partial_deletions to delete in pages"); err != nil {
		return nil, err
	}
	done, more, err := p.runner.DeleteLiterally(ctx, tx)
	if err != nil {
		return nil, done.Stopped(err)
	}
	resp := &v1.DeleteRelationshipsResponse{
		DeletedAt: apiconv.FromToken(done.Token), RelationshipsDeletedCount: done.Count,
		DeletionProgress: v1.DeleteRelationshipsResponse_DELETION_PROGRESS_COMPLETE,
	}
	if more {
		resp.DeletionProgress = v1.DeleteRelationshipsResponse_DELETION_PROGRESS_PARTIAL
		resp.AfterResultCursor = apiconv.NewCursors(r, p.Now(), done.Token).At("")
	}
	return resp, nil
}

// checkDeleteCursor refuses a cursor from another request. The place in the cursor
// is ignored, because the relationships before it are already deleted.
func checkDeleteCursor(r *v1.DeleteRelationshipsRequest) error {
	if r.OptionalCursor == nil {
		return nil
	}
	if r.OptionalLimit == 0 || !r.OptionalAllowPartialDeletions {
		return apiconv.Invalid("a cursor needs optional_limit and optional_allow_partial_deletions: only partial deletions can be continued")
	}
	_, _, err := apiconv.ParseCursor(r, r.OptionalCursor.Token)
	return err
}
