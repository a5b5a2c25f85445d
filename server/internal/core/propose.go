package core

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/scope"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/openfga"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// CheckNumbers refuses a write with a context that has a rounded number for an
// integer parameter. The check must happen before the write enters the log, because
// there all numbers are text.
func (s *Backend) CheckNumbers(ctx context.Context, relationships iter.Seq[*engine.Relationship], guards []store.Guard) error {
	var current *schema.Schema
	check := func(name string, values map[string]any) error {
		if !wire.Rounded(values) {
			return nil
		}
		if current == nil {
			var err error
			if current, err = s.NewestSchema(ctx); err != nil {
				return err
			}
		}
		for _, c := range current.Caveats() {
			if name != "" && c.Name != name {
				continue
			}
			for _, p := range c.Params {
				if v := values[p.Name]; !wire.Rounded(v) || !strings.Contains(p.Type.String(), "int") {
					continue
				}
				if err := c.Program.CheckContext(map[string]any{p.Name: values[p.Name]}, false); err != nil {
					if name == "" && !scope.Of(ctx).Type(c.Name) { // it may be another team's caveat
						return wire.Invalid("context: %q has a number that is too large to be exact; send it as a string", p.Name)
					}
					return err
				}
			}
		}
		return nil
	}
	for r := range relationships {
		if r.Trait == nil || len(r.Trait.Context) == 0 {
			continue
		}
		if err := check(r.Trait.Caveat, r.Trait.Context); err != nil {
			return fmt.Errorf("%s: %w", r.Key(), err)
		}
	}
	for i := range guards {
		if err := check("", guards[i].Context); err != nil {
			return fmt.Errorf("guard %d: %w", i, err)
		}
	}
	return nil
}

// checkStoreDocuments refuses to write the documents of stores by any other API, except from
// a backup.
func checkStoreDocuments(ctx context.Context, tx *store.Transaction) error {
	if c := CallOf(ctx); c != nil && c.Method == pembav1.BackupService_RestoreDocuments_FullMethodName {
		return nil
	}
	for _, u := range tx.Documents {
		if openfga.Reserves(u.Key) {
			return status.Errorf(codes.PermissionDenied, "the key %.200q is reserved for OpenFGA stores: choose another", u.Key)
		}
	}
	return nil
}

// Propose writes a transaction for the request that ctx belongs to.
func (s *Backend) Propose(ctx context.Context, tx store.Transaction) (replica.Result, error) {
	return s.ProposeKeyed(ctx, tx, wire.Header(ctx, wire.IdempotencyKey))
}

// ProposeKeyed is propose with an idempotency key; "" means none.
func (s *Backend) ProposeKeyed(ctx context.Context, tx store.Transaction, key string) (replica.Result, error) {
	if tx.Schema != nil && !scope.Of(ctx).Writes("", "") {
		return s.proposePart(ctx, tx, key)
	}
	return s.proposeWhole(ctx, tx, key)
}

// proposeWhole writes a transaction whose schema, if any, replaces the stored one.
func (s *Backend) proposeWhole(ctx context.Context, tx store.Transaction, key string) (replica.Result, error) {
	if err := checkStoreDocuments(ctx, &tx); err != nil {
		return replica.Result{}, err
	}
	if err := s.checkSuspension(ctx, &tx); err != nil {
		return replica.Result{}, err
	}
	if err := s.checkMoves(ctx, &tx); err != nil {
		return replica.Result{}, err
	}
	tx.Actor = CallerName(ctx)
	seen := tx.SchemaSeen
	for range reservedTries {
		tx.SchemaSeen = seen
		if err := s.checkReserved(ctx, &tx); err != nil {
			return replica.Result{}, err
		}
		result, err := s.proposeFitting(ctx, tx, key)
		if _, replaced := errors.AsType[*store.SchemaVersionError](err); !replaced || seen != nil {
			return result, err
		}
	}
	return replica.Result{}, errSchemaChanges
}

// CheckWrite applies the checks that precede a write of relationships, without writing.
func (s *Backend) CheckWrite(ctx context.Context, tx *store.Transaction) error {
	if err := s.CheckFilters(ctx, tx); err != nil {
		return err
	}
	if err := s.CheckNumbers(ctx, wire.OfUpdates(tx.Updates), nil); err != nil {
		return err
	}
	if _, err := s.checkSources(ctx, new(*tx)); err != nil {
		return err
	}
	return s.checkReserved(ctx, tx)
}

// ProposeChecked writes a transaction that was already checked for reserved names.
func (s *Backend) ProposeChecked(ctx context.Context, tx store.Transaction, key string) (replica.Result, error) {
	if err := s.Access.RecheckIfOld(ctx); err != nil {
		return replica.Result{}, err
	}
	ctx, end := s.StartSpan(ctx, "replica.Propose")
	defer end()
	result, err := s.Replica.Propose(ctx, replica.Proposal{Tx: tx, RetryKey: key, Identity: tx.Actor, RequestID: RequestID(ctx)})
	if err == nil {
		CallOf(ctx).noteDeletions(&tx, result.Revision, result.Deleted)
	}
	if len(tx.Updates) > 0 {
		err = WithoutSchema(err, tx.Updates[0].Relationship)
	}
	return result, err
}

// WithoutSchema replaces the error for a missing schema by the one for an unknown
// type, so that callers see the same error in both cases.
func WithoutSchema(err error, first engine.Relationship) error {
	if errors.Is(err, store.ErrNoSchema) {
		return &engine.UnknownTypeError{Type: first.Resource.Type}
	}
	return err
}

// ToTransaction converts a write request with at most a number of updates.
func (s *Backend) ToTransaction(r *v1.WriteRelationshipsRequest, most int) (store.Transaction, error) {
	var tx store.Transaction
	if len(r.Updates) > most {
		return tx, wire.TooMany(v1.ErrorReason_ERROR_REASON_TOO_MANY_UPDATES_IN_REQUEST, "update", len(r.Updates), most)
	}
	var err error
	if tx.Preconditions, err = wire.ToPreconditions(r.OptionalPreconditions, s.Limits.Preconditions); err != nil {
		return tx, err
	}
	if tx.Metadata, err = wire.ToMetadata(r.OptionalTransactionMetadata, s.Limits.Metadata); err != nil {
		return tx, err
	}
	tx.Updates = make([]store.Update, len(r.Updates))
	for i, u := range r.Updates {
		if tx.Updates[i], err = wire.ToUpdate(u); err != nil {
			return tx, fmt.Errorf("update %d: %w", i, err)
		}
	}
	return tx, nil
}

// ProposeOnce is propose for a request that also has a field for the idempotency
// key.
func (s *Backend) ProposeOnce(ctx context.Context, tx store.Transaction, key string) (replica.Result, error) {
	switch named := wire.Header(ctx, wire.IdempotencyKey); {
	case key == "":
		key = named
	case named != "" && named != key:
		return replica.Result{}, wire.Invalid("the request has the idempotency key %.80q in a field and %.80q in its header; specify one of them", key, named)
	}
	if len(key) > wire.MaxIdempotencyKey {
		return replica.Result{}, wire.Invalid("the idempotency key has %d bytes; at most %d are allowed", len(key), wire.MaxIdempotencyKey)
	}
	return s.ProposeKeyed(ctx, tx, key)
}
