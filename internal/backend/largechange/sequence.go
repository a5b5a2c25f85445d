package largechange

import (
	"cmp"
	"context"
	"strconv"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// sequence proposes the transactions of one call. Each has its own idempotency key, so a repeated
// call skips those that were committed.
//
// A repeated call must therefore propose the same transactions in the same order. A plan depends
// only on its revision, which an empty transaction (the anchor) records. Where a plan was given up
// depends on concurrent writes, so the next anchor records that too. A repeated call follows these
// steps without validating them, as they have no effect, and then makes a new plan for the rest.
type sequence struct {
	*Runner
	target   Target // nil for the main schema
	done     backend.Written
	progress func(backend.Written) error // may be nil
	proposed int
	labels   backend.Labeler
	keyless  bool // a repeated call would not propose the same transactions, so they have no keys
	atomic   bool // too many matches refuse the call, instead of making it write parts

	smallSince *int // the value of proposed when the parts became small; see useSmallParts
}

// key is the caller's own for the first transaction. The others contain a byte that no header can.
func (q *sequence) key(ctx context.Context) string {
	if q.keyless {
		return ""
	}
	key := apiconv.Header(ctx, headers.IdempotencyKey)
	if key == "" || q.proposed == 0 {
		return key
	}
	// The record of small parts is forgotten before the later steps are. A repeated call then cuts
	// other parts, which must not meet their keys. Only the first small part may, which is at most one
	// step later, because the next part is cut while one is written.
	if q.smallSince != nil && q.proposed > *q.smallSince+1 {
		key += smallPartsSuffix + strconv.Itoa(*q.smallSince)
	}
	return key + "\x00" + strconv.Itoa(q.proposed)
}

func (q *sequence) propose(ctx context.Context, tx store.Transaction) (replica.Result, error) {
	key := q.key(ctx)
	q.proposed++
	return q.proposeWithKey(ctx, tx, key)
}

// proposeWithKey is for the transactions that a repeated call need not propose in the same order.
func (q *sequence) proposeWithKey(ctx context.Context, tx store.Transaction, key string) (replica.Result, error) {
	if tx.Bulk {
		if err := q.Access.Recheck(ctx); err != nil {
			return replica.Result{}, err
		}
	}
	result, err := cmp.Or(q.target, q.MainSchema()).commit(ctx, tx, key)
	if err == nil {
		q.labels.Committed(&tx)
	}
	return result, err
}

// endChange records the end of a change whose last transaction could not.
func (q *sequence) endChange(ctx context.Context) error {
	_, err := q.proposeWithKey(ctx, store.Transaction{Label: q.labels.Next(true)}, "")
	return err
}

func (q *sequence) committed(ctx context.Context, result replica.Result, count int) error {
	q.done.Add(result, count)
	if c := backend.CallOf(ctx); c != nil {
		c.Committed.Store(new(q.done))
	}
	if q.progress == nil {
		return nil
	}
	return q.progress(q.done)
}

// hasKeys may be called on a nil sequence.
func (q *sequence) hasKeys(ctx context.Context) bool { return q != nil && q.key(ctx) != "" }

// anchor makes a repeated call plan at the same revision.
func (q *sequence) anchor(ctx context.Context, c *Change) error {
	if !q.hasKeys(ctx) {
		return nil
	}
	result, err := q.propose(ctx, store.Transaction{Metadata: map[string]any{"pemba-begins": c.Name + " " + c.Input}})
	c.At = result.Revision
	return err
}

// step is a kind of transaction in an ordered change.
type step int

const (
	noStep step = iota
	partStep
	anchorStep
)

// earlierStep returns what an earlier call has proposed under the next key.
func (q *sequence) earlierStep(ctx context.Context) step {
	if !q.hasKeys(ctx) || !q.Replica.HasResult(backend.CallerName(ctx), q.key(ctx)) {
		return noStep
	}
	r, committed := q.Replica.ResultOf(backend.CallerName(ctx), q.key(ctx))
	if committed && r.Created+r.Touched+r.Deleted+r.Unchanged == 0 {
		return anchorStep
	}
	return partStep
}
