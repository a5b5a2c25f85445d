package reads

import (
	"context"
	"sync"

	"github.com/pemba-authz/pemba/internal/store"
)

// Batches asks one question for all callers that are waiting. An answer is only
// valid for callers that came before its question was asked.
type Batches struct {
	Question func() (store.Revision, error)

	mu      sync.Mutex
	next    *Batch
	running bool
	all     sync.WaitGroup
}

// Batch is the callers that share one question.
type Batch struct {
	done chan struct{}
	rev  store.Revision
	err  error
}

// Ask returns an answer that was given after the call began.
func (r *Batches) Ask(ctx context.Context) (store.Revision, error) {
	return r.Join().Wait(ctx)
}

// Wait returns the answer to the batch's question.
func (b *Batch) Wait(ctx context.Context) (store.Revision, error) {
	select {
	case <-b.done:
		return b.rev, b.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// Join returns the batch whose question will be asked next.
func (r *Batches) Join() *Batch {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next == nil {
		r.next = &Batch{done: make(chan struct{})}
	}
	if !r.running {
		r.running = true
		r.all.Go(r.run)
	}
	return r.next
}

// run asks questions as long as there are waiting callers.
func (r *Batches) run() {
	for {
		r.mu.Lock()
		current := r.next
		r.next = nil
		r.running = current != nil
		r.mu.Unlock()
		if current == nil {
			return
		}
		current.rev, current.err = r.Question()
		close(current.done)
	}
}

// Wait returns once no question is being asked.
func (r *Batches) Wait() { r.all.Wait() }
