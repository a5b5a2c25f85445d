package reads

import (
	"context"
	"sync"

	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	"github.com/pemba-authz/pemba/internal/store"
)

// Waiters wakes callers that wait for a revision when the head moves.
type Waiters struct {
	mu      sync.Mutex
	waiting bool
	moved   chan struct{} // closed when the head moves while a caller waits
}

// NewWaiters returns an empty set of waiters.
func NewWaiters() *Waiters { return &Waiters{moved: make(chan struct{})} }

// Notify wakes all waiting callers. The new head must have been published.
func (h *Waiters) Notify() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.waiting {
		h.waiting = false
		close(h.moved)
		h.moved = make(chan struct{})
	}
}

// next returns a channel that is closed when the head moves. Read the head again
// after calling next, or a move may be missed.
func (h *Waiters) next() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.waiting = true
	return h.moved
}

// Wait returns the head once it is at least rev, or the error of ctx, or ErrClosed.
func (h *Waiters) Wait(ctx context.Context, stop <-chan struct{}, head func() store.Revision, rev store.Revision) (store.Revision, error) {
	for {
		if at := head(); at >= rev {
			return at, nil
		}
		moved := h.next()
		if at := head(); at >= rev {
			return at, nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return head(), ctx.Err()
		case <-stop:
			return head(), replicaerr.ErrClosed
		}
	}
}
