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
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/protocol/changeid"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// bulkStream is that of WriteBulk.
type bulkStream interface {
	Context() context.Context
	Recv() (*pembav1.WriteBulkRequest, error)
	Send(*pembav1.WriteBulkResponse) error
}

// WriteBulk implements pemba.v1.
func (t *transactionService) WriteBulk(stream pembav1.TransactionService_WriteBulkServer) error {
	o, err := receiveOptions(stream)
	if err != nil {
		return err
	}
	storeID := selectedStore(stream.Context())
	if storeID != "" && o.Progress != nil {
		return apiconv.Invalid("a write to a store takes no progress document")
	}
	return t.writeBulk(stream, storeID, o)
}

// selectedStore returns "" for the main schema.
func selectedStore(ctx context.Context) string { return apiconv.Header(ctx, headers.Store) }

func receiveOptions(stream bulkStream) (*pembav1.WriteBulkOptions, error) {
	first, err := stream.Recv()
	if errors.Is(err, io.EOF) || (err == nil && (first.Options == nil || len(first.Updates) > 0 || first.Abort || first.ChangeId != "")) {
		return nil, apiconv.Invalid("the first message must have options, and nothing else")
	}
	return first.GetOptions(), err
}

func (t *transactionService) writeBulk(stream bulkStream, storeID string, o *pembav1.WriteBulkOptions) error {
	target, err := t.runner.OpenTarget(stream.Context(), storeID)
	if err != nil {
		return err
	}
	progress := func(w backend.Written) error { return stream.Send(t.bulkResponse(w)) }
	var done backend.Written
	if o.Delete == nil {
		done, err = t.importBulk(stream, target, o, progress)
	} else {
		done, err = t.deleteBulk(stream, target, o, progress)
	}
	if err != nil {
		return err
	}
	return stream.Send(t.lastBulkResponse(target, done))
}

// partSize applies the default and the limit to a request's batch_size.
func partSize(b *backend.Backend, requested uint32) int {
	return min(cmp.Or(int(requested), largechange.DefaultPartSize), b.Replica.MaxAtomic())
}

func (t *transactionService) bulkResponse(w backend.Written) *pembav1.WriteBulkResponse {
	return &pembav1.WriteBulkResponse{
		Revision: uint64(w.Revision), Transactions: uint64(w.Transactions), Written: w.Count, Unchanged: w.Unchanged, Total: w.Total,
		Deleted: &w.Deleted, Linked: true,
	}
}

func (t *transactionService) lastBulkResponse(target largechange.Target, w backend.Written) *pembav1.WriteBulkResponse {
	last := t.bulkResponse(w)
	last.Complete = true
	last.KeptBans = gain.KeptBans(w.Kept, target.Store().Plain)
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
	target, err := t.runner.OpenTarget(ctx, selectedStore(ctx))
	if err != nil {
		return nil, err
	}
	tx, invalid := t.runner.ToDelete(ctx, target, r.Delete)
	if err := cmp.Or(validateIn(target, r.Delete), invalid); err != nil {
		return nil, err
	}
	if r.ExpectedDigest == "" {
		if err := apiconv.RefuseMissingIDs(tx.Deletes, confirmDelete); err != nil {
			return nil, err
		}
	}
	done, err := t.deleteMatches(ctx, target, tx, r.ExpectedDigest, nil)
	if err != nil {
		return nil, done.Stopped(err)
	}
	if err := t.CheckForgottenStoresOf(ctx, &tx, done); err != nil {
		return nil, err
	}
	return t.lastBulkResponse(target, done), nil
}

// validateIn applies SpiceDB's rules for names and ids, unless the target is a store.
func validateIn(target largechange.Target, m proto.Message) error {
	if target.Store() != nil {
		return nil
	}
	return apiconv.Validate(m)
}

func (t *transactionService) deleteMatches(ctx context.Context, target largechange.Target, tx store.Transaction, digest string, progress func(backend.Written) error) (backend.Written, error) {
	tx.Bulk = true // its matches were counted and confirmed under one name
	key := apiconv.Header(ctx, headers.IdempotencyKey)
	return t.runner.Delete(ctx, largechange.Deletion{Target: target, Tx: tx, Key: key, Digest: digest, Progress: progress})
}

func (t *transactionService) deleteBulk(stream bulkStream, target largechange.Target, o *pembav1.WriteBulkOptions, progress func(backend.Written) error) (backend.Written, error) {
	if o.Delete.OptionalLimit != 0 || o.Delete.OptionalCursor != nil || o.Operation != 0 || o.BatchSize != 0 || o.SkipIdentical || o.Progress != nil {
		return backend.Written{}, apiconv.Invalid("delete cannot be combined with a limit, a cursor or other options")
	}
	// The first response lets the client see which headers are honored, before it commits to the delete.
	tx, invalid := t.runner.ToDelete(stream.Context(), target, o.Delete)
	if err := cmp.Or(validateIn(target, o.Delete), progress(backend.Written{})); err != nil {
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
	done, err := t.deleteMatches(stream.Context(), target, tx, o.ExpectedDigest, progress)
	if err != nil {
		return done, err
	}
	return done, t.CheckForgottenStoresOf(stream.Context(), &tx, done)
}

func (t *transactionService) importBulk(stream bulkStream, target largechange.Target, o *pembav1.WriteBulkOptions, progress func(backend.Written) error) (backend.Written, error) {
	if o.ExpectedDigest != "" {
		return backend.Written{}, apiconv.Invalid("expected_digest applies only to delete; updates are written as they are sent")
	}
	in := largechange.Import{Target: target, PartSize: partSize(t.Backend, o.BatchSize), SkipIdentical: o.SkipIdentical, Progress: progress}
	switch o.Operation {
	case v1.RelationshipUpdate_OPERATION_CREATE:
		in.Op = store.Create
	case v1.RelationshipUpdate_OPERATION_TOUCH:
		in.Op = store.Touch
	}
	if o.Progress != nil {
		document, err := toDocumentUpdate(o.Progress)
		if target.Store() != nil {
			document, err = toSourceDocument(target.Store().ID, o.Progress)
			in.AfterInput = true
		}
		if err != nil {
			return backend.Written{}, fmt.Errorf("progress: %w", err)
		}
		in.Document = &document
	}
	input := &bulkInput{stream: stream, target: target, operation: o.Operation}
	in.Receive = input.receive
	in.ChangeID = &input.changeID
	if err := progress(backend.Written{}); err != nil {
		return backend.Written{}, err
	}
	return t.runner.Import(stream.Context(), in)
}

// bulkInput reads the messages that follow the options.
type bulkInput struct {
	stream    bulkStream
	target    largechange.Target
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
		updates[i], err = in.target.ToUpdate(u)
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
