package openfga

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// A PostgreSQL source may own kinds of a store's tuples. The host records and enforces that, as for
// the main schema. This file adds what depends on the store.
//
// Invariants:
//   - While a source owns a kind, its store exists, and the newest model allows that kind (source_models.go).
//   - A claim rewrites the store's document. Writing a model and deleting the store are conditional
//     on that document's version, so neither commits after a claim that it has not seen.

// PrepareClaim returns a store with its newest model, and the update that a source's claim must
// include. It accepts a suspended store, because new rules may be the remedy. s is nil if OpenFGA's API is off.
func (s *Service) PrepareClaim(ctx context.Context, snap *replica.Snapshot, id string) (*State, store.DocumentUpdate, error) {
	if s == nil {
		return nil, store.DocumentUpdate{}, errNoStores
	}
	known, err := s.findStore(snap.Snapshot, id)
	if err != nil {
		return nil, store.DocumentUpdate{}, err
	}
	v := &View{knownStore: known, service: s, snap: snap}
	newest, err := v.findStoredModel(ctx, v.Newest)
	if err != nil {
		return nil, store.DocumentUpdate{}, err
	}
	rewrite, err := put(v.key, v.storeDocument, v.version)
	return v.stateWith(newest), rewrite, err
}

// ForDelete completes the refusal to delete what a source owns, which says to change its rows. They
// may be the bans that override other writers' grants. Any other error is returned as it is.
func ForDelete(err error) error {
	if status.Code(err) != codes.FailedPrecondition {
		return err
	}
	return fmt.Errorf("%w. To delete a tenant or object, delete the grants that the application wrote before these rows, or banned users can gain access", err)
}

// checkDeletable refuses to delete a store that has a source.
func (v *View) checkDeletable() error {
	owners, err := v.service.host.Owners(v.id)
	if err != nil || len(owners) == 0 {
		return err
	}
	name := slices.Min(slices.Collect(maps.Values(owners)))
	return Refuse(codes.FailedPrecondition, "store '%s' has tuples of source %q; run `pemba source remove %[2]s` first", v.id, name)
}

// guardStale makes the view refuse the questions that depend on a stale source.
func (v *View) guardStale(ctx context.Context) {
	if v.model == nil {
		return
	}
	guard := v.service.host.StaleGuard(ctx, v.model.Schema)
	if guard == nil {
		return
	}
	v.refuseStale = func(r *schema.Relation) error {
		err := guard(r)
		if reason.StaleCopy.Matches(err) { // as a refusal, it fails only its own item of a batch
			return unavailable(reason.StaleCopy, "%s", status.Convert(err).Message())
		}
		return err
	}
}
