package replica

import (
	"context"
	"fmt"
	"sync"
	"time"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
	"github.com/pemba-authz/pemba/server/replica/internal/writegate"
)

// A call to the leader costs more than a small write does. So while a follower has calls in
// progress, it collects further small writes and forwards them in one call.
//
// Invariants:
//   - Each command keeps its own entry, result and retries. A batch is not atomic.
//   - Only writes with little work are batched, so none waits for an expensive one in its batch.
//   - A command waits for its batch at most maxBatchDelay, however slow the calls in progress are.
const (
	maxForwardCalls = 2 // in progress, above which commands are collected
	maxBatchDelay   = 10 * time.Millisecond
	maxBatchLength  = 256
	maxBatchedBytes = 1<<10 - 1 // of one command
)

// forwardBatches decides when the small commands of a follower are sent.
type forwardBatches struct {
	send func([]*peerv1.ProposeRequest) ([]*peerv1.ProposeResponse, error)

	mu      sync.Mutex
	calls   int
	next    *forwardBatch
	stopped bool
	sending sync.WaitGroup
}

type forwardBatch struct {
	requests []*peerv1.ProposeRequest
	due      *time.Timer

	done      chan struct{}
	responses []*peerv1.ProposeResponse
	err       error
}

// join adds a request to the next batch. If it returns nil, the caller sends the request itself,
// and then calls ended.
func (f *forwardBatches) join(request *peerv1.ProposeRequest) (_ *forwardBatch, index int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.calls < maxForwardCalls || f.stopped {
		f.calls++
		return nil, 0
	}
	if f.next == nil {
		created := &forwardBatch{done: make(chan struct{})}
		created.due = time.AfterFunc(maxBatchDelay, func() { f.expire(created) })
		f.next = created
	}
	batch := f.next
	batch.requests = append(batch.requests, request)
	index = len(batch.requests) - 1
	if len(batch.requests) == maxBatchLength {
		f.sendNext()
	}
	return batch, index
}

func (f *forwardBatches) expire(batch *forwardBatch) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.next == batch {
		f.sendNext()
	}
}

// ended notes the end of a call.
func (f *forwardBatches) ended() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls--
	if f.next != nil && f.calls < maxForwardCalls {
		f.sendNext()
	}
}

// sendNext requires mu.
func (f *forwardBatches) sendNext() {
	batch := f.next
	f.next = nil
	f.calls++
	batch.due.Stop()
	f.sending.Go(func() {
		batch.responses, batch.err = f.send(batch.requests)
		close(batch.done)
		f.ended()
	})
}

// stop waits for all batches. Their calls must have been canceled.
func (f *forwardBatches) stop() {
	f.mu.Lock()
	f.stopped = true
	if f.next != nil {
		f.sendNext()
	}
	f.mu.Unlock()
	f.sending.Wait()
}

// await returns the leader's response to one request. A request that is given up may still be sent.
func (b *forwardBatch) await(ctx context.Context, index int) (*peerv1.ProposeResponse, error) {
	select {
	case <-b.done:
	case <-ctx.Done():
		return nil, unreachable(ctx, ctx.Err(), true)
	}
	if gone, ok := b.err.(*UnavailableError); ok {
		return nil, new(*gone) // each proposer changes its own
	}
	if b.err != nil {
		return nil, b.err
	}
	return b.responses[index], nil
}

func batchable(w writegate.Write, version int) bool {
	return (w.Lane == writegate.Small || w.Lane == writegate.NamedRevocation) && w.Bytes <= maxBatchedBytes && version >= formatRetries
}

// forwardBatch makes one call to the leader.
func (r *Replica) forwardBatch(requests []*peerv1.ProposeRequest) ([]*peerv1.ProposeResponse, error) {
	call, release := r.untilFailover(r.ctx)
	defer release()
	call, cancel := context.WithTimeout(call, forwardTimeout)
	defer cancel()
	peer, err := r.toLeader()
	if err != nil {
		return nil, err
	}
	r.forwarded.Add(uint64(len(requests)))
	answer, err := peer.ProposeBatch(call, &peerv1.ProposeBatchRequest{Requests: requests})
	if n := len(answer.GetResponses()); err == nil && n != len(requests) {
		err = fmt.Errorf("%d commands have %d results", len(requests), n)
	}
	if err != nil {
		return nil, unreachable(r.ctx, err, true)
	}
	return answer.GetResponses(), nil
}

// ProposeBatch implements peerv1.PeerServiceServer.
func (s service) ProposeBatch(ctx context.Context, batch *peerv1.ProposeBatchRequest) (*peerv1.ProposeBatchResponse, error) {
	responses := make([]*peerv1.ProposeResponse, len(batch.GetRequests()))
	var running sync.WaitGroup
	for i, request := range batch.GetRequests() {
		w, err := s.accept(ctx, request)
		if err != nil {
			responses[i] = s.response(nil, err)
			continue
		}
		running.Go(func() { responses[i] = s.response(s.r.appendAdmitted(ctx, request.GetCommand(), w)) })
	}
	running.Wait()
	return &peerv1.ProposeBatchResponse{Responses: responses}, nil
}
