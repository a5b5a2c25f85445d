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
	o, err := apiconv.ToObject(r.Object, "object")
	if err != nil {
		return nil, err
	}
	tx, kept, err := t.ObjectDelete(ctx, o)
	if err != nil {
		return nil, err
	}
	var done backend.Written
	if r.ExpectedDigest == "" {
		done, err = t.runner.DeleteAtomic(ctx, tx, r.IdempotencyKey)
	} else {
		done, err = t.runner.DeleteConfirmed(ctx, tx, largechange.ConfirmedDelete{Digest: r.ExpectedDigest, Key: r.IdempotencyKey, Atomic: true})
	}
	if err != nil {
		return nil, done.Stopped(explainObjectRefusal(t.Backend, o, err))
	}
	if err := t.CheckForgottenStores(ctx, o, done); err != nil {
		return nil, err
	}
	return &pembav1.DeleteObjectResponse{DeletedAt: apiconv.FromToken(done.Token), Deleted: done.Count, KeptInPortal: kept, KeptBans: gain.KeptBans(done.Kept, nil)}, nil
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
