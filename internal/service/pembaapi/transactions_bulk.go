package pembaapi

import (
	"cmp"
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
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/protocol/changeid"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// WriteBulk implements pemba.v1.
func (t *transactionService) WriteBulk(stream pembav1.TransactionService_WriteBulkServer) error {
	first, err := stream.Recv()
	if errors.Is(err, io.EOF) || (err == nil && (first.Options == nil || len(first.Updates) > 0 || first.Abort || first.ChangeId != "")) {
		return apiconv.Invalid("the first message must have options, and nothing else")
	} else if err != nil {
		return err
	}
	progress := func(w backend.Written) error { return stream.Send(t.bulkResponse(w)) }
	var done backend.Written
	if o := first.Options; o.Delete == nil {
		done, err = t.importBulk(stream, o, progress)
	} else {
		done, err = t.deleteBulk(stream, o, progress)
	}
	if err != nil {
		return err
	}
	return stream.Send(t.lastBulkResponse(done))
}

func (t *transactionService) bulkResponse(w backend.Written) *pembav1.WriteBulkResponse {
	return &pembav1.WriteBulkResponse{
		Revision: uint64(w.Revision), Transactions: uint64(w.Transactions), Written: w.Count, Unchanged: w.Unchanged, Total: w.Total,
		Deleted: &w.Deleted, Linked: true,
	}
}

func (t *transactionService) lastBulkResponse(w backend.Written) *pembav1.WriteBulkResponse {
	last := t.bulkResponse(w)
	last.Complete = true
	last.KeptBans = gain.KeptBans(w.Kept, nil)
	last.WrittenAt = apiconv.FromToken(t.Replica.Token(t.Replica.Head()))
	return last
}

// confirmDelete says how to bound a delete that takes no limit.
const confirmDelete = "confirm the plan of PlanWrite with expected_digest"

// DeleteMatching implements pemba.v1.
func (t *transactionService) DeleteMatching(ctx context.Context, r *pembav1.DeleteMatchingRequest) (*pembav1.WriteBulkResponse, error) {
	if r.Delete == nil || r.Delete.OptionalLimit != 0 || r.Delete.OptionalCursor != nil {
		return nil, apiconv.Invalid("delete is required, and must have no limit and no cursor")
	}
	tx, invalid := t.runner.ToDelete(ctx, r.Delete)
	if err := cmp.Or(apiconv.Validate(r.Delete), invalid); err != nil {
		return nil, err
	}
	if r.ExpectedDigest == "" {
		if err := apiconv.RefuseMissingIDs(tx.Deletes, confirmDelete); err != nil {
			return nil, err
		}
	}
	done, err := t.deleteMatches(ctx, tx, r.ExpectedDigest, nil)
	if err != nil {
		return nil, done.Stopped(err)
	}
	if err := t.CheckForgottenStoresOf(ctx, &tx, done); err != nil {
		return nil, err
	}
	return t.lastBulkResponse(done), nil
}

func (t *transactionService) deleteMatches(ctx context.Context, tx store.Transaction, digest string, progress func(backend.Written) error) (backend.Written, error) {
	tx.Bulk = true // its matches were counted and confirmed under one name
	if digest == "" {
		return t.runner.DeleteAll(ctx, tx, progress)
	}
	return t.runner.DeleteConfirmed(ctx, tx, largechange.ConfirmedDelete{Digest: digest, Progress: progress})
}

func (t *transactionService) deleteBulk(stream pembav1.TransactionService_WriteBulkServer, o *pembav1.WriteBulkOptions, progress func(backend.Written) error) (backend.Written, error) {
	if o.Delete.OptionalLimit != 0 || o.Delete.OptionalCursor != nil || o.Operation != 0 || o.BatchSize != 0 || o.SkipIdentical || o.Progress != nil {
		return backend.Written{}, apiconv.Invalid("delete cannot be combined with a limit, a cursor or other options")
	}
	// The first response lets the client see which headers are honored, before it commits to the delete.
	tx, invalid := t.runner.ToDelete(stream.Context(), o.Delete)
	if err := cmp.Or(apiconv.Validate(o.Delete), progress(backend.Written{})); err != nil {
		return backend.Written{}, err
	}
	if _, err := stream.Recv(); !errors.Is(err, io.EOF) {
		return backend.Written{}, cmp.Or(err, apiconv.Invalid("no message may follow one with delete"))
	}
	if invalid != nil {
		return backend.Written{}, invalid
	}
	// The command line, which names its changes, has refused empty ids and asked for confirmation.
	if o.ExpectedDigest == "" && apiconv.Header(stream.Context(), headers.ChangeID) == "" {
		if err := apiconv.RefuseMissingIDs(tx.Deletes, confirmDelete); err != nil {
			return backend.Written{}, err
		}
	}
	done, err := t.deleteMatches(stream.Context(), tx, o.ExpectedDigest, progress)
	if err != nil {
		return done, err
	}
	return done, t.CheckForgottenStoresOf(stream.Context(), &tx, done)
}

func (t *transactionService) importBulk(stream pembav1.TransactionService_WriteBulkServer, o *pembav1.WriteBulkOptions, progress func(backend.Written) error) (backend.Written, error) {
	if o.ExpectedDigest != "" {
		return backend.Written{}, apiconv.Invalid("expected_digest applies only to delete; updates are written as they are sent")
	}
	in := largechange.Import{PartSize: min(cmp.Or(int(o.BatchSize), largechange.DefaultPartSize), t.Replica.MaxAtomic()), SkipIdentical: o.SkipIdentical, Progress: progress}
	switch o.Operation {
	case v1.RelationshipUpdate_OPERATION_CREATE:
		in.Op = store.Create
	case v1.RelationshipUpdate_OPERATION_TOUCH:
		in.Op = store.Touch
	}
	if o.Progress != nil {
		document, err := toDocumentUpdate(o.Progress)
		if err != nil {
			return backend.Written{}, fmt.Errorf("progress: %w", err)
		}
		in.Document = &document
	}
	input := &bulkInput{stream: stream, operation: o.Operation}
	in.Receive = input.receive
	in.ChangeID = &input.changeID
	if err := progress(backend.Written{}); err != nil {
		return backend.Written{}, err
	}
	return t.runner.Import(stream.Context(), in)
}

// bulkInput reads the messages that follow the options.
type bulkInput struct {
	stream    pembav1.TransactionService_WriteBulkServer
	operation v1.RelationshipUpdate_Operation // 0 for any
	received  int
	changeID  changeid.ID
}

func (in *bulkInput) receive() ([]store.Update, error) {
	r, err := in.stream.Recv()
	switch {
	case err != nil:
		return nil, err
	case r.Abort:
		return nil, status.Error(codes.Canceled, "the client aborted the write")
	case r.Options != nil:
		return nil, apiconv.Invalid("only the first message may have options")
	case r.ChangeId != "":
		in.changeID, err = changeid.Parse(r.ChangeId)
		if err != nil {
			return nil, apiconv.Invalid("change_id: %v", err)
		}
	}
	updates := make([]store.Update, len(r.Updates))
	for i, u := range r.Updates {
		updates[i], err = apiconv.ToUpdate(u)
		if err != nil {
			return nil, fmt.Errorf("update %d: %w", in.received+i, err)
		}
		if in.operation != 0 && u.Operation != in.operation {
			return nil, apiconv.Invalid("update %d has %s, but the options specify %s", in.received+i, u.Operation, in.operation)
		}
	}
	in.received += len(updates)
	return updates, nil
}
