package pembaapi

import (
	"context"
	"errors"
	"fmt"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// DeleteObject deletes an object as resource and as subject, in one transaction.
func (t *transactionService) DeleteObject(ctx context.Context, r *pembav1.DeleteObjectRequest) (*pembav1.DeleteObjectResponse, error) {
	o, err := toObjectIn(selectedStore(ctx), r.Object, "object")
	if err != nil {
		return nil, err
	}
	key, err := backend.IdempotencyKey(ctx, r.IdempotencyKey)
	if err != nil {
		return nil, err
	}
	target, err := t.runner.OpenTarget(ctx, selectedStore(ctx))
	if err != nil {
		return nil, err
	}
	tx, kept, err := target.ObjectDelete(ctx, o)
	if err != nil {
		return nil, err
	}
	done, err := t.runner.Delete(ctx, largechange.Deletion{Target: target, Tx: tx, Key: key, Digest: r.ExpectedDigest, Atomic: true})
	if err != nil {
		return nil, done.Stopped(explainObjectRefusal(t.Backend, o, err))
	}
	if target.Store() == nil {
		if err := t.CheckForgottenStores(ctx, o, done); err != nil {
			return nil, err
		}
	}
	bans := gain.KeptBans(done.Kept, target.Store().Plain)
	return &pembav1.DeleteObjectResponse{DeletedAt: apiconv.FromToken(done.Token), Deleted: done.Count, KeptInPortal: kept, KeptBans: bans}, nil
}

// explainObjectRefusal describes an error in terms of the object, because the caller sent no filters.
func explainObjectRefusal(b *backend.Backend, o engine.Object, err error) error {
	if errors.Is(err, retry.ErrNoDetails) {
		return err
	}
	if e, ok := errors.AsType[*engine.UnknownTypeError](err); ok {
		return e
	}
	if e, ok := errors.AsType[*store.ConstraintError](err); ok {
		return fmt.Errorf("cannot delete %s: %w; first delete %s, or give it another %s", o, e, e.Resource, e.Relations[0])
	}
	if e, ok := errors.AsType[*store.DeleteLimitError](err); ok {
		if e.Filter.Namespace != "" {
			return &objectTooLargeError{o, &store.DeleteLimitError{Limit: e.Limit}}
		}
		return &objectTooLargeError{o, &store.DeleteLimitError{Filter: e.Filter, Limit: min(b.Limits.Delete, store.MaxDelete)}}
	}
	return err
}

type objectTooLargeError struct {
	object engine.Object
	cause  *store.DeleteLimitError
}

func (e *objectTooLargeError) Unwrap() error { return e.cause }

func (e *objectTooLargeError) Error() string {
	return fmt.Sprintf("%[1]s has more than %[2]d relationships, the limit of a transaction, so nothing was deleted; "+
		"use DeleteMatching or `pemba relationship bulk-delete`, first for it as the subject (@%[1]s), then as the resource (%[1]s)", e.object, e.cause.Limit)
}
