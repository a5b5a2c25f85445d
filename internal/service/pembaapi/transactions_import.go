package pembaapi

import (
	"context"
	"errors"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// ImportTransaction writes a schema, relationships and a document at one revision.
func (t *transactionService) ImportTransaction(ctx context.Context, r *pembav1.ImportTransactionRequest) (*pembav1.ImportTransactionResponse, error) {
	shared := &v1.WriteRelationshipsRequest{Updates: r.Updates}
	tx, err := t.ToTransaction(shared, len(r.Updates))
	if err != nil {
		if named := apiconv.Validate(shared); named != nil { // slower, but names the field
			err = named
		}
		return nil, err
	}
	progress, err := toDocumentUpdate(r.Progress)
	if err != nil {
		return nil, fmt.Errorf("progress: %w", err)
	}
	tx.Schema = r.Schema
	tx.Documents = []store.DocumentUpdate{progress}
	result, err := t.ProposeOnce(backend.WithWriter(ctx, backend.ByImport), tx, r.IdempotencyKey)
	if _, tooLarge := errors.AsType[*replica.TooLargeError](err); tooLarge {
		return nil, reason.MarkOversize(status.Error(codes.OutOfRange, err.Error()))
	} else if err != nil {
		return nil, err
	}
	return &pembav1.ImportTransactionResponse{WrittenAt: apiconv.FromToken(result.Token), DocumentVersion: uint64(result.Revision)}, nil
}
