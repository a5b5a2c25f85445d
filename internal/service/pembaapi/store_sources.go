package pembaapi

import (
	"context"
	"errors"
	"fmt"
	"io"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// toSourceDocument accepts no other document, because a store's transactions are exempt from the
// rules that protect reserved keys.
func toSourceDocument(storeID string, message *pembav1.DocumentUpdate) (store.DocumentUpdate, error) {
	u, err := toDocumentUpdate(message)
	if err != nil {
		return u, fmt.Errorf("the source's document: %w", err)
	}
	state, err := sourcestate.Parse(u.Value)
	if err != nil || !sourcestate.IsDocument(u.Key, u.Value) || storeID == "" || state.Store != storeID {
		return u, apiconv.Invalid("%.200q is not the document of a source for the store %.40q", u.Key, storeID)
	}
	return u, nil
}

// WriteSourceRound implements that method of pemba.v1.StoreService.
func WriteSourceRound(ctx context.Context, b *backend.Backend, r *pembav1.WriteSourceRoundRequest) (*pembav1.WriteTransactionResponse, error) {
	document, err := toSourceDocument(r.StoreId, r.Document)
	if err != nil {
		return nil, err
	}
	if n := max(len(r.Updates), len(r.Deletes)); n > sourcestate.MaxUpdates {
		return nil, apiconv.Oversized("the round has %d updates or deletes; at most %d are allowed", n, sourcestate.MaxUpdates)
	}
	var result replica.Result
	if len(r.Updates)+len(r.Deletes) == 0 { // a claim or an idle round
		result, err = b.ProposeKeyed(ctx, store.Transaction{Documents: []store.DocumentUpdate{document}}, "")
	} else {
		result, err = b.Stores.WriteRound(ctx, r, document)
	}
	if err != nil {
		return nil, err
	}
	return &pembav1.WriteTransactionResponse{WrittenAt: apiconv.FromToken(result.Token), DocumentVersion: uint64(result.Revision), DeletesApplied: true}, nil
}

// WriteSourceBulk implements that method of pemba.v1.StoreService.
func WriteSourceBulk(b *backend.Backend, stream pembav1.StoreService_WriteSourceBulkServer) error {
	first, err := stream.Recv()
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	options := first.GetRequest().GetOptions()
	if options == nil || options.Delete != nil || options.SkipIdentical || options.ExpectedDigest != "" || len(first.Request.Updates) > 0 {
		return apiconv.Invalid("the first message must have only options, and of those only progress, operation and batch_size")
	}
	round := openfga.LargeRound{StoreID: first.StoreId, PartSize: largechange.DefaultPartSize}
	if options.BatchSize > 0 {
		round.PartSize = int(options.BatchSize)
	}
	round.Document, err = toSourceDocument(first.StoreId, options.Progress)
	if err != nil {
		return err
	}
	round.Receive = func() ([]*v1.RelationshipUpdate, error) { return receiveTuples(stream, first.StoreId) }
	responses := &transactionService{Backend: b}
	var done backend.Written
	round.Committed = func(result replica.Result, count int) error {
		done.Add(result, count)
		return stream.Send(responses.bulkResponse(done))
	}
	if err := stream.Send(responses.bulkResponse(done)); err != nil {
		return err
	}
	if err := b.Stores.WriteLargeRound(stream.Context(), round); err != nil {
		return err
	}
	return stream.Send(responses.lastBulkResponse(done))
}

func receiveTuples(stream pembav1.StoreService_WriteSourceBulkServer, storeID string) ([]*v1.RelationshipUpdate, error) {
	r, err := stream.Recv()
	switch {
	case err != nil:
		return nil, err
	case r.GetRequest().GetAbort():
		return nil, status.Error(codes.Canceled, "the client aborted the write")
	case r.StoreId != storeID || r.GetRequest().GetOptions() != nil:
		return nil, apiconv.Invalid("all messages must have the same store_id, and only the first may have options")
	}
	return r.GetRequest().GetUpdates(), nil
}
