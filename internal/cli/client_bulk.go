package cli

import (
	"context"
	"errors"
	"io"
	"iter"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/protocol/changeid"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	bulkMessageUpdates = 1_000
	bulkMessageBytes   = 28 << 10    // above 32 KiB, gRPC takes a buffer of 1 MiB
	bulkKeepalive      = time.Second // while the input is idle
)

// Updates is the input of a bulk write.
type Updates = iter.Seq2[*v1.RelationshipUpdate, error]

// BulkWrite is a stream that the server has accepted. The caller must call Run.
type BulkWrite struct {
	// FinalID, unless it is nil, returns the change ID once the whole input has been read.
	FinalID func() changeid.ID

	stream bulkStream
	cancel context.CancelFunc
	batch  int
}

type bulkStream = pembav1.TransactionService_WriteBulkClient

// InStore returns a context whose writes and their plans are for a store, unless storeID is "". Other
// calls refuse it.
func InStore(ctx context.Context, storeID string) context.Context {
	if storeID == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, headers.Store, storeID)
}

// StartBulk has no effect if it fails.
func (c *Client) StartBulk(ctx context.Context, options *pembav1.WriteBulkOptions) (*BulkWrite, error) {
	return startBulk(ctx, options, func(ctx context.Context) (bulkStream, error) { return c.Transactions.WriteBulk(ctx) })
}

// StartSourceBulk is StartBulk for a round of a source that feeds a store.
func (c *Client) StartSourceBulk(ctx context.Context, storeID string, options *pembav1.WriteBulkOptions) (*BulkWrite, error) {
	return startBulk(ctx, options, func(ctx context.Context) (bulkStream, error) {
		stream, err := pembav1.NewStoreServiceClient(c.Conn).WriteSourceBulk(ctx)
		return sourceBulkStream{stream, storeID}, err
	})
}

// sourceBulkStream names the store in each message.
type sourceBulkStream struct {
	pembav1.StoreService_WriteSourceBulkClient
	storeID string
}

func (s sourceBulkStream) Send(r *pembav1.WriteBulkRequest) error {
	return s.StoreService_WriteSourceBulkClient.Send(&pembav1.WriteSourceBulkRequest{StoreId: s.storeID, Request: r})
}

func startBulk(ctx context.Context, options *pembav1.WriteBulkOptions, open func(context.Context) (bulkStream, error)) (w *BulkWrite, err error) {
	err = paced(ctx, func() error {
		call, cancel := context.WithCancel(ctx)
		stream, err := open(call)
		if err == nil {
			_ = stream.Send(&pembav1.WriteBulkRequest{Options: options}) // Recv has the reason
			_, err = stream.Recv()
		}
		if err != nil {
			cancel()
			return err
		}
		w = &BulkWrite{stream: stream, cancel: cancel, batch: int(options.BatchSize)}
		return nil
	})
	return w, err
}

// Header returns the response header. The server writes nothing before Run.
func (w *BulkWrite) Header() metadata.MD {
	header, _ := w.stream.Header() // StartBulk has received a response, so it cannot fail
	return header
}

// Run sends the updates, which may be nil, and returns the last response even after an error.
// The input may still be in use after an error, if reading it blocks.
func (w *BulkWrite) Run(updates Updates, progress func(*pembav1.WriteBulkResponse)) (*pembav1.WriteBulkResponse, error) {
	defer w.cancel()
	messages := make(chan *pembav1.WriteBulkRequest, 8)
	inputErr := make(chan error, 1)
	go w.read(updates, messages, inputErr)
	go w.send(messages, updates != nil)
	last := &pembav1.WriteBulkResponse{}
	for {
		r, err := w.stream.Recv()
		switch {
		case err == nil:
			last = r
			progress(r)
			continue
		case last.Complete && !Incomplete(err):
			return last, nil
		case errors.Is(err, io.EOF):
			err = io.ErrUnexpectedEOF
		case errors.Is(err, context.Canceled) && len(inputErr) > 0:
			err = <-inputErr
		}
		return last, err
	}
}

func (w *BulkWrite) read(updates Updates, messages chan<- *pembav1.WriteBulkRequest, inputErr chan<- error) {
	defer close(messages)
	if updates == nil {
		return
	}
	next := &pembav1.WriteBulkRequest{}
	size := 0
	done := w.stream.Context().Done()
	flush := func() bool {
		select {
		case messages <- next:
			next = &pembav1.WriteBulkRequest{}
			size = 0
			return true
		case <-done:
			return false
		}
	}
	count := 0
	for u, err := range updates {
		if err != nil {
			inputErr <- err
			flush()
			next.Abort = true
			break
		}
		next.Updates = append(next.Updates, u)
		size += u.SizeVT()
		count++
		if (count%bulkMessageUpdates == 0 || (w.batch > 0 && count%w.batch == 0) || size >= bulkMessageBytes) && !flush() {
			return
		}
	}
	if w.FinalID != nil && !next.Abort {
		next.ChangeId = w.FinalID().String()
	}
	flush()
}

// send ignores errors, because Recv reports them. It never closes an incomplete input.
func (w *BulkWrite) send(messages <-chan *pembav1.WriteBulkRequest, keepalive bool) {
	for err := error(nil); err == nil; {
		select {
		case m, more := <-messages:
			if !more {
				if w.stream.Context().Err() == nil {
					_ = w.stream.CloseSend()
				}
				return
			}
			err = w.stream.Send(m)
		case <-time.After(bulkKeepalive):
			if keepalive {
				err = w.stream.Send(&pembav1.WriteBulkRequest{})
			}
		}
	}
}

// OutcomeUnknown reports whether a transaction may have been committed without a response.
func OutcomeUnknown(err error) bool {
	return errors.Is(err, context.Canceled) || IsCode(err, codes.Unavailable) || IsCode(err, codes.DeadlineExceeded) || IsCode(err, codes.Internal)
}
