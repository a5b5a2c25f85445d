package backend

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// CheckRestored fails if a snapshot has the partial or unverified data of a restore.
func (s *Backend) CheckRestored(ctx context.Context, snap *replica.Snapshot) error {
	stored, err := snap.Schema()
	if errors.Is(err, store.ErrNoSchema) {
		return nil
	}
	if err != nil || !hasMarker(stored) {
		return err
	}
	state := s.SuspensionOf(stored)
	if !state.restoring {
		return nil
	}
	refusal := state.refuseAll()
	if c := CallOf(ctx); c != nil && openfga.Serves(c.Method) { // that API would report an invalid request
		return reason.Suspended.Errorf(codes.Unavailable, "%s", status.Convert(refusal).Message())
	}
	return refusal
}

// restores reports whether the transaction is part of a restore. The header alone proves that only
// without keys: otherwise any writer could hide the date of a grant.
func (a *admission) restores(ctx context.Context) bool {
	switch {
	case writerOf(ctx) == ByRestore:
		return true
	case apiconv.Header(ctx, headers.Backup) == "":
		return false
	}
	return CallerName(ctx) == "" || a.SuspensionOf(a.stored).restoring
}
