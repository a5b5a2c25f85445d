package backend

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/openfga"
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
	if foundObject || s.Stores == nil || AllowsRemaining(ctx) {
		return nil
	}
	// The call has just written or read consistently, so this node's state is recent enough.
	local := s.Replica.AnyClock()
	snap, err := local.SnapshotAt(cmp.Or(done.Revision, s.Replica.Head()))
	if err != nil { // a repetition can outlast the history
		snap, err = local.SnapshotAt(s.Replica.Head())
	}
	if err != nil {
		return err
	}
	defer snap.Close()
	state, err := s.SuspensionAt(snap)
	if err != nil || isResource(state.Original, o.Type) {
		return err
	}
	var stores []string
	for name, err := range openfga.StoresNaming(ctx, snap.Snapshot, o) {
		if err != nil {
			return err
		}
		if len(stores) == maxNamedStores {
			stores = append(stores, "and more")
			break
		}
		stores = append(stores, name)
	}
	if len(stores) == 0 {
		return nil
	}
	return forgottenStoresError(o, stores, done.Token)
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
	message := fmt.Sprintf("nothing was deleted in the main schema, but %[1]s has tuples in these OpenFGA stores: %[2]s; "+
		"delete them with `pemba relationship delete-object %[1]s --store ID` (DeleteTuples), with --within for only one tenant, "+
		"or pass --allow-remaining (the header Pemba-Allow-Remaining: true) if they should stay", o, strings.Join(stores, ", "))
	info := &errdetails.ErrorInfo{Reason: reason.Incomplete.String(), Domain: reason.Domain}
	if token != "" {
		info.Metadata = map[string]string{"relationships_deleted_count": "0", "last_written_at": token}
	}
	detailed, err := status.New(codes.FailedPrecondition, message).WithDetails(info)
	if err != nil {
		return err
	}
	return detailed.Err()
}
