package spicedb

import (
	"context"
	"errors"
	"fmt"
	"io"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// ImportBulkRelationships creates the relationships in a stream of messages. If
// they fit into one transaction, they are all written when the stream ends, or none
// are. A longer stream takes several transactions, each of which is written as soon
// as it is full.
func (p *permissionsService) ImportBulkRelationships(in grpc.ClientStreamingServer[v1.ImportBulkRelationshipsRequest, v1.ImportBulkRelationshipsResponse]) error {
	n, err := p.importAll(in.Context(), func() ([]*v1.Relationship, error) {
		r, err := in.Recv()
		return r.GetRelationships(), err
	})
	if err != nil {
		return err
	}
	return in.SendAndClose(&v1.ImportBulkRelationshipsResponse{NumLoaded: n})
}

// importPart is the largest number of relationships in each transaction after the
// first. Every member keeps unfinished imports in memory.
const importPart = 50_000

// bulkImport is an import stream that is being written.
type bulkImport struct {
	*API
	done    core.Written
	sources *core.Sources // what the relationships were checked against

	tx    *replica.Import // the current transaction
	most  int             // largest number of relationships in tx
	parts int             // number of finished transactions
	first engine.Relationship
	last  engine.Object // resource of the last relationship
}

// importAll imports the relationships that receive returns, until it returns
// io.EOF. It returns their number. An error says how many were written before it.
func (s *API) importAll(ctx context.Context, receive func() ([]*v1.Relationship, error)) (uint64, error) {
	b := &bulkImport{API: s, tx: s.Replica.Import(), most: s.Replica.MaxImport()}
	b.done.What = "imported"
	again := &repeatable{}
	err := b.read(ctx, func() ([]*v1.Relationship, error) {
		message, err := receive()
		again.received(message)
		return message, err
	})
	if err == nil && b.tx.Total() > 0 {
		err = b.commit(ctx)
	}
	if err == nil {
		return b.done.Count, nil
	}
	s.repeats.note(core.CallerName(ctx), again)
	// Discard the rest even if the caller is gone.
	if abortErr := b.tx.Abort(context.WithoutCancel(ctx)); abortErr != nil {
		s.Log.InfoContext(ctx, "an unfinished import could not be discarded now; the leader discards it later", "request_id", core.RequestID(ctx), "error", abortErr)
	}
	if twice, ok := errors.AsType[*store.DuplicateUpdateError](err); ok {
		// Both create the same relationship, so the second one finds that it
		// exists.
		err = &store.AlreadyExistsError{Relationship: twice.Relationship}
	}
	return 0, b.done.Stopped(core.WithoutSchema(err, b.first))
}

// read imports all relationships that receive returns.
func (b *bulkImport) read(ctx context.Context, receive func() ([]*v1.Relationship, error)) error {
	for {
		message, err := receive()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		before := int(b.done.Count) + b.tx.Total()
		if most := b.Limits.Import; most > 0 && before+len(message) > most {
			return &replica.ImportTooLargeError{Limit: most}
		}
		batch := make([]engine.Relationship, len(message))
		for k, r := range message {
			if batch[k], err = wire.ToRelationship(r); err == nil {
				err = b.Reserved.Check(&batch[k])
			}
			if err != nil {
				return fmt.Errorf("relationship %d: %w", before+k, err)
			}
		}
		if b.sources, err = b.CheckImported(b.sources, batch); err != nil {
			return err
		}
		if err := b.CheckNumbers(ctx, wire.Each(batch), nil); err != nil {
			return err
		}
		if err := b.add(ctx, batch); err != nil {
			return err
		}
	}
}

// add adds relationships to the current transaction, and starts a new one when it
// is full.
func (b *bulkImport) add(ctx context.Context, batch []engine.Relationship) error {
	from := 0
	for i := range batch {
		if b.full(b.tx.Total()+i-from, batch[i].Resource) {
			if err := b.tx.Add(ctx, batch[from:i]...); err != nil {
				return err
			}
			if err := b.commit(ctx); err != nil {
				return err
			}
			from = i
		}
		if b.tx.Total()+i-from == 0 {
			b.first = batch[i]
		}
		b.last = batch[i].Resource
	}
	return b.tx.Add(ctx, batch[from:]...)
}

// full reports whether the current transaction should end before a relationship of
// resource. Constraints can require that relationships of one resource are written
// together. So when the transaction is nine tenths full, it ends as soon as the
// resource changes.
func (b *bulkImport) full(have int, resource engine.Object) bool {
	return have >= b.most || have >= b.most-b.most/10 && b.Limits.Import == 0 && resource != b.last
}

// commit writes the current transaction and starts the next one.
func (b *bulkImport) commit(ctx context.Context) error {
	if err := b.Access.Recheck(ctx); err != nil {
		return err
	}
	ctx, end := b.StartSpan(ctx, "replica.Commit")
	defer end()
	result, err := b.tx.Commit(ctx, replica.Proposal{
		Tx:       store.Transaction{Actor: core.CallerName(ctx), NamesChecked: b.sources.Revision},
		RetryKey: partKey(wire.Header(ctx, wire.IdempotencyKey), b.parts), Identity: core.CallerName(ctx), RequestID: core.RequestID(ctx),
	})
	if _, claimed := errors.AsType[*store.SchemaMovedError](err); claimed {
		return core.ErrSourcesChanged
	} else if err != nil {
		return err
	}
	b.done.Add(result, b.tx.Total())
	b.done.Next = fmt.Sprintf("continue after the first %d, or repeat the whole import if it had an idempotency key", b.done.Count)
	if c := core.CallOf(ctx); c != nil {
		c.Committed.Store(new(b.done))
	}
	b.parts++
	b.tx, b.most = b.Replica.Import(), min(b.most, importPart)
	return nil
}
