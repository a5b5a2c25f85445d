package core

import (
	"context"
	"strconv"

	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// sequence proposes the transactions of one call. Each has its own idempotency key, so a repeated
// call skips those that were committed.
type sequence struct {
	*Backend
	done     Written
	progress func(Written) error // may be nil
	proposed int
}

// key is the caller's own for the first transaction. The others contain a byte that no header can.
func (q *sequence) key(ctx context.Context) string {
	key := wire.Header(ctx, wire.IdempotencyKey)
	if key == "" || q.proposed == 0 {
		return key
	}
	return key + "\x00" + strconv.Itoa(q.proposed)
}

func (q *sequence) propose(ctx context.Context, tx store.Transaction) (replica.Result, error) {
	key := q.key(ctx)
	if q.proposed++; tx.Bulk {
		if err := q.Access.Recheck(ctx); err != nil {
			return replica.Result{}, err
		}
	}
	return q.ProposeKeyed(ctx, tx, key)
}

func (q *sequence) committed(ctx context.Context, result replica.Result, count int) error {
	q.done.Add(result, count)
	if c := CallOf(ctx); c != nil {
		c.Committed.Store(new(q.done))
	}
	if q.progress == nil {
		return nil
	}
	return q.progress(q.done)
}

// anchor makes a repeated call plan at the same revision, that of an empty transaction.
func (q *sequence) anchor(ctx context.Context, c *Change) error {
	if q.key(ctx) == "" {
		return nil
	}
	result, err := q.propose(ctx, store.Transaction{Metadata: map[string]any{"pemba-begins": c.Name + " " + c.Input}})
	c.At, c.Replayed = result.Revision, result.Repeated && q.Replica.HasResult(CallerName(ctx), q.key(ctx))
	return err
}
