package server

import (
	"context"
	"errors"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// ImportTransaction writes a schema, relationships and a document at one revision.
func (t *transactionService) ImportTransaction(ctx context.Context, r *pembav1.ImportTransactionRequest) (*pembav1.ImportTransactionResponse, error) {
	shared := &v1.WriteRelationshipsRequest{Updates: r.Updates}
	tx, err := t.writeTransaction(shared, len(r.Updates))
	if err != nil {
		if named := validate(shared); named != nil { // slower, but names the field
			err = named
		}
		return nil, err
	}
	progress, err := toDocumentUpdate(r.Progress)
	if err != nil {
		return nil, fmt.Errorf("progress: %w", err)
	}
	tx.Schema, tx.Documents = r.Schema, []store.DocumentUpdate{progress}
	if r.Schema == nil { // a retry would be checked against the schema that it wrote
		if err := t.checkDeletes(ctx, tx.Updates); err != nil {
			return nil, err
		}
	}
	if err := t.checkSoleWriter(ctx, progress); err != nil {
		return nil, err
	}
	result, err := t.proposeOnce(ctx, tx, r.IdempotencyKey)
	_, forLog := errors.AsType[*replica.TooLargeError](err)
	if _, forStore := errors.AsType[*store.TransactionTooBigError](err); forLog || forStore {
		return nil, status.Error(codes.OutOfRange, err.Error())
	} else if err != nil {
		return nil, err
	}
	return &pembav1.ImportTransactionResponse{WrittenAt: fromToken(result.Token), DocumentVersion: uint64(result.Revision)}, nil
}

// SuspendedDefinition is in the schema while an import has written only part of a state.
// Checks and lookups fail at such a revision.
const SuspendedDefinition = "pemba/import_in_progress"

var errSuspended = status.Error(codes.FailedPrecondition,
	"checks and lookups are suspended because an import is incomplete: wait for `pemba import spicedb`, or run it again if it has stopped")

// suspended reports whether the call of ctx evaluates permissions on an incomplete import.
func suspended(ctx context.Context, s *schema.Schema) bool {
	return s.Type(SuspendedDefinition) != nil && evaluates(ctx)
}

// evaluates reports whether the call of ctx evaluates permissions.
func evaluates(ctx context.Context) bool {
	c := callOf(ctx)
	if c == nil {
		return false
	}
	switch c.method {
	case v1.PermissionsService_ExpandPermissionTree_FullMethodName,
		pembav1.ExplainService_Explain_FullMethodName, pembav1.ExplainService_Expand_FullMethodName:
		return true
	}
	return needs(c.method) == RoleCheck
}
