package backend

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

const maxNamedStores = 5

// CheckForgottenStores fails an offboarding that has found nothing in the main schema, while the
// caller's stores name its object. It looks at the revision of the call's last transaction, so a
// repetition with the same idempotency key gets the same verdict.
func (s *Backend) CheckForgottenStores(ctx context.Context, o engine.Object, done Written) error {
	foundObject := done.Count > 0 || len(done.Kept) > 0
	if foundObject || AllowsRemaining(ctx) {
		return nil
	}
	stores, err := s.remainingStores(ctx, o, done.Revision)
	if err != nil || len(stores) == 0 {
		return err
	}
	return forgottenStoresError(o, stores, done.Token)
}

// ReportRemainingStores names in a header the stores that a delete, review or history of an
// object in the main schema leaves out.
func (s *Backend) ReportRemainingStores(ctx context.Context, o engine.Object, at store.Revision) error {
	stores, err := s.remainingStores(ctx, o, at)
	if err != nil || len(stores) == 0 {
		return err
	}
	return grpc.SetHeader(ctx, metadata.Pairs(headers.RemainingStores, url.PathEscape(strings.Join(stores, ", "))))
}

// remainingStores describes the first of the caller's stores that name o, at a revision or at the newest for 0.
func (s *Backend) remainingStores(ctx context.Context, o engine.Object, at store.Revision) ([]string, error) {
	if s.Stores == nil {
		return nil, nil
	}
	// The call has just written or read consistently, so this node's state is recent enough.
	local := s.Replica.AnyClock()
	snap, err := local.SnapshotAt(cmp.Or(at, s.Replica.Head()))
	if err != nil { // a repetition can outlast the history
		snap, err = local.SnapshotAt(s.Replica.Head())
	}
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	state, err := s.SuspensionAt(snap)
	if err != nil || isResource(state.Original, o.Type) {
		return nil, err
	}
	var stores []string
	for name, err := range openfga.StoresNaming(ctx, snap.Snapshot, o) {
		if err != nil {
			return nil, err
		}
		if len(stores) == maxNamedStores {
			stores = append(stores, "and more")
			break
		}
		stores = append(stores, name)
	}
	return stores, nil
}

// isResource reports whether a type has relations or permissions, and cannot hold a grant directly.
// Its delete is no offboarding.
func isResource(s *schema.Schema, typeName string) bool {
	if t := s.Type(typeName); t == nil || len(t.Members) == 0 {
		return false
	}
	links := effect.Model{Schemas: []*schema.Schema{s}}.Links()
	return !slices.ContainsFunc(s.Relations(), func(r *schema.Relation) bool {
		if r.IsPermission() {
			return r.Reaches(typeName, "")
		}
		return slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool {
			return a.Type.Name == typeName && links.Bit(effect.AllowedKind(r, a)) == 0
		})
	})
}

// CheckForgottenStoresOf is CheckForgottenStores for a delete by filters. That is an offboarding
// only if it selects all relationships of one subject, and does nothing else.
func (s *Backend) CheckForgottenStoresOf(ctx context.Context, tx *store.Transaction, done Written) error {
	if len(tx.Deletes) != 1 || len(tx.Updates)+len(tx.Documents) > 0 {
		return nil
	}
	f := tx.Deletes[0].Filter
	if f.Subject == nil || f.Subject.ID == "" || f.Subject.ID == "*" || f != (store.Filter{Subject: f.Subject}) {
		return nil
	}
	return s.CheckForgottenStores(ctx, engine.Object{Type: f.Subject.Type, ID: f.Subject.ID}, done)
}

// forgottenStoresError has the metadata of Written.Stopped, by which clients know that the call has a result.
func forgottenStoresError(o engine.Object, stores []string, token string) error {
	inStore := o
	if objectid.ID.Decode(o.ID) != o.ID { // the description of each store has the id, which a shell may need quoted
		inStore.ID = "THAT_ID"
	}
	message := fmt.Sprintf("nothing was deleted in the main schema, but %[1]s has tuples in these OpenFGA stores: %[2]s; "+
		"delete them with `pemba relationship delete-object %[3]s --store ID` (DeleteTuples), with --within for only one tenant, "+
		"or pass --allow-remaining (the header Pemba-Allow-Remaining: true) if they should stay", o, strings.Join(stores, ", "), inStore)
	details := map[string]string{"cause": "other_stores", "stores": strings.Join(stores, ", ")}
	if token != "" {
		details["relationships_deleted_count"] = "0"
		details["last_written_at"] = token
	}
	return reason.Incomplete.StatusWith(codes.FailedPrecondition, message, details).Err()
}
