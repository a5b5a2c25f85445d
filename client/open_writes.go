package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/status"
)

// A grant with an unknown outcome may be applied after its revocation. So a delete that covers such
// an open write is sent at once, and again after the write is settled. typescript/open-writes.js
// follows the same rules.
const (
	maxOpenSize         = 10_000 // updates, filters and guards in all open writes
	secondDeleteTimeout = 10 * time.Minute
)

// openWrites holds the writes that create or replace relationships, and have an unknown outcome.
// It forgets those that are too old to repeat, and the oldest when it is full.
type openWrites struct {
	mu     sync.Mutex
	writes []*keyedWrite // oldest first, with distinct keys
}

// record notes the outcome of a call of w.
func (o *openWrites) record(w *keyedWrite, doubt bool, err error) {
	if len(w.grants) == 0 {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	sameKey := func(other *keyedWrite) bool { return other.key == w.key }
	if err == nil || refusedByLog(err) {
		o.writes = slices.DeleteFunc(o.writes, sameKey)
		return
	}
	if !doubt || slices.ContainsFunc(o.writes, sameKey) {
		return
	}
	o.writes = append(o.writes, w)
	size := 0
	for i, open := range slices.Backward(o.writes) {
		size += open.size
		if size > maxOpenSize {
			o.writes = slices.Delete(o.writes, 0, i+1)
			break
		}
	}
}

// coveredWrites returns the open writes of which a delete may remove a relationship. Call it before
// the delete is sent, because another goroutine may settle them, and so apply them, in the meantime.
func (c *Client) coveredWrites(ctx context.Context, covers func(Relationship) bool) (covered []*keyedWrite) {
	c.open.mu.Lock()
	defer c.open.mu.Unlock()
	c.open.writes = slices.DeleteFunc(c.open.writes, (*keyedWrite).tooOld)
	if len(c.open.writes) == 0 {
		return nil
	}
	ownKey := idempotencyKey(ctx)
	if c.ownKey != nil {
		ownKey = *c.ownKey
	}
	for _, w := range c.open.writes {
		if w.key != ownKey && slices.ContainsFunc(w.grants, covers) { // a repetition does not revert itself
			covered = append(covered, w)
		}
	}
	return covered
}

// settleInOrder stops at the first write that has no result at the deadline.
func settleInOrder(open []*keyedWrite, deadline time.Time) error {
	for _, w := range open {
		if w.tooOld() {
			continue
		}
		_, err := w.settle(context.DeadlineExceeded, time.Until(deadline))
		if err != nil && !refusedByLog(err) {
			return err
		}
	}
	return nil
}

// deleteAgain follows a delete that has returned first and firstErr. If that ran to its end, it
// settles the writes that the delete covers, and calls again. Both outlast ctx,
// because settling may apply a grant.
func deleteAgain[T any](ctx context.Context, open []*keyedWrite, first T, firstErr error, again func(context.Context) (T, error)) (T, error) {
	if len(open) == 0 || !ranToEnd(firstErr) {
		return first, firstErr
	}
	var second T
	done := make(chan error, 1)
	go func() {
		unsettled := settleInOrder(open, time.Now().Add(settleTimeout))
		detached, cancel := context.WithTimeout(context.WithoutCancel(ctx), secondDeleteTimeout)
		defer cancel()
		var err error
		second, err = again(detached)
		if ranToEnd(err) && unsettled != nil {
			err = unsettled
		}
		done <- err
	}()
	select {
	case err := <-done:
		if !ranToEnd(err) {
			return first, notFinal(err)
		}
		if err == nil && errors.Is(firstErr, ErrIncomplete) { // the second cannot see a ban that the first has lifted
			return second, firstErr
		}
		return second, err
	case <-ctx.Done():
		return first, notFinal(fmt.Errorf("%w: %w", ctx.Err(), status.FromContextError(ctx.Err()).Err()))
	}
}

// notFinal wraps two errors, so Settle does not mistake the cause for the delete's own outcome.
func notFinal(cause error) error {
	return fmt.Errorf("%w: the delete was applied, but an earlier write of this client may revert it; repeat the delete: %w", ErrUnknownOutcome, cause)
}

// finishDelete is deleteAgain for one transaction, whose outcome may be unknown. Settle resumes it.
func finishDelete(ctx context.Context, open []*keyedWrite, first written, err error, again func(context.Context) (written, error)) (written, error) {
	if len(open) == 0 {
		return first, err
	}
	resume := func(token Token, err error) (Token, error) {
		result, err := finishDelete(context.WithoutCancel(ctx), open, written{token: token}, err, again)
		return result.token, err
	}
	if unknown, ok := err.(*unknownOutcomeError); ok {
		return first, &unknownOutcomeError{unknown.cause, func() (Token, error) { return resume(unknown.settle()) }}
	}
	if !ranToEnd(err) {
		return first, err
	}
	result, err := deleteAgain(ctx, open, first, err, again)
	if !ranToEnd(err) {
		return result, &unknownOutcomeError{err, func() (Token, error) { return resume(first.token, nil) }}
	}
	return result, err
}

// names reports whether o is the resource or the subject of r.
func (r Relationship) names(o Object) bool {
	return r.Resource == o || (r.Subject.Type == o.Type && r.Subject.ID == o.ID)
}

func matchesAny(filters []Filter, r Relationship) bool {
	return slices.ContainsFunc(filters, func(f Filter) bool { return f.matches(r) })
}
