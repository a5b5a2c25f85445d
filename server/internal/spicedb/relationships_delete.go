package spicedb

import (
	"context"
	"errors"
	"strconv"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/store"
)

// DeleteRelationships deletes the relationships that a filter selects. With
// optional_limit it deletes at most that many, in one transaction; without it, all
// of them.
func (p *permissionsService) DeleteRelationships(ctx context.Context, r *v1.DeleteRelationshipsRequest) (*v1.DeleteRelationshipsResponse, error) {
	tx, err := p.deleteTransaction(r)
	if err != nil {
		return nil, err
	}
	if err := p.CheckFilters(ctx, &tx); err != nil {
		return nil, err
	}
	if r.OptionalLimit == 0 {
		return p.deleteAll(ctx, tx)
	}
	result, err := p.Propose(ctx, tx)
	if err != nil {
		return nil, err
	}
	resp := &v1.DeleteRelationshipsResponse{
		DeletedAt: wire.FromToken(result.Token), RelationshipsDeletedCount: uint64(result.Deleted),
		DeletionProgress: v1.DeleteRelationshipsResponse_DELETION_PROGRESS_COMPLETE,
	}
	if result.More {
		resp.DeletionProgress = v1.DeleteRelationshipsResponse_DELETION_PROGRESS_PARTIAL
		resp.AfterResultCursor = wire.NewCursors(r, p.Now(), result.Token).At("")
	}
	return resp, nil
}

// deletePart is the largest number of relationships in each transaction after the
// first. It is small, so that other writes do not have to wait long.
const deletePart = 10_000

// deleteAll deletes all relationships that a filter selects. Up to Limits.Delete of
// them are deleted in one transaction, more in several. Only the first transaction
// checks the preconditions. Matching relationships that are written in the meantime
// are deleted too.
//
// If the caller leaves or a transaction fails, deleteAll stops. Its error says how
// many relationships were deleted; repeating the call deletes the rest.
func (s *API) deleteAll(ctx context.Context, tx store.Transaction) (*v1.DeleteRelationshipsResponse, error) {
	key := wire.Header(ctx, wire.IdempotencyKey)
	all := tx.Deletes[0]
	// With an idempotency key, the first transaction must not change between
	// versions of the server, so that each of them recognizes a repeated call.
	all.Limit, all.Partial = s.Limits.Delete, key == ""
	done := core.Written{What: "deleted", Next: "repeat the call to delete the rest"}
	next, one := all, false // one: next deletes from a single resource
	for try := 0; ; try++ {
		tx.Deletes = []store.FilterDelete{next}
		result, err := s.ProposeKeyed(ctx, tx, partKey(key, try))
		_, tooMany := errors.AsType[*store.DeleteLimitError](err)
		cut, isCut := errors.AsType[*store.ConstraintError](err)
		switch {
		case err == nil:
			done.Add(result, result.Deleted)
			if !one && !result.More {
				return &v1.DeleteRelationshipsResponse{
					DeletedAt: wire.FromToken(done.Token), RelationshipsDeletedCount: done.Count,
					DeletionProgress: v1.DeleteRelationshipsResponse_DELETION_PROGRESS_COMPLETE,
				}, nil
			}
			tx.Preconditions = nil
			all.Limit, all.Partial = min(s.Limits.Delete, deletePart), true
			next, one = all, false
		case tooMany && !next.Partial:
			next.Partial = true
		case isCut && cut.Kind == schema.AtLeastOne && !one:
			// The limit may have split the relationships of a resource that must
			// have at least one of them. If so, delete all relationships of that
			// resource first, in one transaction.
			one = true
			next = store.FilterDelete{Filter: within(all.Filter, cut), Limit: s.Limits.Delete}
		default:
			return nil, done.Stopped(err)
		}
	}
}

// within narrows a filter to the resource that violated a constraint.
func within(f store.Filter, c *store.ConstraintError) store.Filter {
	f.ResourceType, f.ResourceID, f.ResourceIDPrefix = c.Resource.Type, c.Resource.ID, ""
	return f
}

// partKey returns the idempotency key for one transaction of a call. The first one
// has the caller's key. The others have a byte in it that a header cannot contain,
// so that they never collide with keys of callers.
func partKey(key string, part int) string {
	if key == "" || part == 0 {
		return key
	}
	return key + "\x00" + strconv.Itoa(part)
}

func (p *permissionsService) deleteTransaction(r *v1.DeleteRelationshipsRequest) (store.Transaction, error) {
	var tx store.Transaction
	if err := wire.CheckLimit(r.OptionalLimit, p.Limits.PageLimit); err != nil {
		return tx, err
	}
	if err := checkDeleteCursor(r); err != nil {
		return tx, err
	}
	var err error
	if tx.Preconditions, err = wire.ToPreconditions(r.OptionalPreconditions, p.Limits.Preconditions); err != nil {
		return tx, err
	}
	if tx.Metadata, err = wire.ToMetadata(r.OptionalTransactionMetadata, p.Limits.Metadata); err != nil {
		return tx, err
	}
	d := store.FilterDelete{Limit: int(r.OptionalLimit), Partial: r.OptionalAllowPartialDeletions}
	d.Filter, err = wire.ToFilter(r.RelationshipFilter)
	tx.Deletes = []store.FilterDelete{d}
	return tx, err
}

// checkDeleteCursor refuses a cursor from another request. The place in the cursor
// is ignored, because the relationships before it are already deleted.
func checkDeleteCursor(r *v1.DeleteRelationshipsRequest) error {
	if r.OptionalCursor == nil {
		return nil
	}
	if r.OptionalLimit == 0 || !r.OptionalAllowPartialDeletions {
		return wire.Invalid("a cursor needs optional_limit and optional_allow_partial_deletions: only partial deletions can be continued")
	}
	_, _, err := wire.ParseCursor(r, r.OptionalCursor.Token)
	return err
}
