package replica

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/writegate"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// A call to the leader costs more than a small write does. So while a follower has calls in
// progress, it collects further small writes and forwards them in one call.
//
// Invariants:
//   - Each command keeps its own entry, result and retries. A batch is not atomic.
//   - Only writes with little work are batched, so none waits for an expensive one in its batch.
//   - A command waits for its batch at most maxBatchDelay, however slow the calls in progress are.
//   - A command whose caller has left is not sent.
//   - One call cannot carry the cancellations of several commands. So the leader lets none of them
//     wait beyond maxBatchWait or the first of their deadlines. A command that it has not admitted
//     by then is sent again in a call of its own, which ends with its caller. The caller may leave
//     while that call is in transit, so the leader holds it: see resendHold.
const (
	maxForwardCalls = 2 // in progress, above which commands are collected
	maxBatchDelay   = 10 * time.Millisecond
	maxBatchLength  = 256
	maxBatchedBytes = 1<<10 - 1 // of one command

	// maxBatchWait lets a command overtake the queued writes of its caller.
	maxBatchWait = writegate.Grace + 2*maxBatchDelay
)

// forwardBatches decides when the small commands of a follower are sent.
type forwardBatches struct {
	send     func(*peerv1.ProposeBatchRequest) ([]*peerv1.ProposeResponse, error)
	withhold func(context.Context) *peerv1.Fault // says why a caller's command must not be sent; may be nil

	mu      sync.Mutex
	calls   int
	next    *forwardBatch
	stopped bool
	sending sync.WaitGroup
}

type forwardBatch struct {
	members []*batchMember
	due     *time.Timer

	done chan struct{}
	err  error
}

// batchMember is one command of a batch.
type batchMember struct {
	batch    *forwardBatch
	ctx      context.Context // of its caller
	request  *peerv1.ProposeRequest
	response *peerv1.ProposeResponse // nil if it was not sent
	wait     time.Duration           // that the leader was allowed
}

// resendHold is writegate.Grace after a full wait. It is always shorter than the wait, because the
// caller's next batches queue behind a held command, and would otherwise be returned in turn.
func (m *batchMember) resendHold() time.Duration {
	return max(m.wait-2*maxBatchDelay, 0)
}

// join adds a request to the next batch. If it returns nil, the caller sends the request itself,
// and then calls ended.
func (f *forwardBatches) join(ctx context.Context, request *peerv1.ProposeRequest) *batchMember {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.calls < maxForwardCalls || f.stopped {
		f.calls++
		return nil
	}
	if f.next == nil {
		created := &forwardBatch{done: make(chan struct{})}
		created.due = time.AfterFunc(maxBatchDelay, func() { f.expire(created) })
		f.next = created
	}
	member := &batchMember{batch: f.next, ctx: ctx, request: request}
	f.next.members = append(f.next.members, member)
	if len(f.next.members) == maxBatchLength {
		f.sendNext()
	}
	return member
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
		batch.err = f.sendMembers(batch.members)
		close(batch.done)
		f.ended()
	})
}

// sendMembers sends the commands whose callers still wait.
func (f *forwardBatches) sendMembers(members []*batchMember) error {
	members = slices.DeleteFunc(members, func(m *batchMember) bool { return m.ctx.Err() != nil || f.withholds(m) })
	if len(members) == 0 {
		return nil
	}
	request := &peerv1.ProposeBatchRequest{}
	now := time.Now()
	wait := maxBatchWait
	for _, m := range members {
		request.Requests = append(request.Requests, m.request)
		if deadline, ok := m.ctx.Deadline(); ok {
			wait = min(wait, deadline.Sub(now))
		}
	}
	request.MaxWaitUs = max(wait.Microseconds(), 1)
	responses, err := f.send(request)
	for i, response := range responses {
		members[i].response = response
		members[i].wait = wait
	}
	return err
}

// withholds gives a command back to its caller if it must not be sent.
func (f *forwardBatches) withholds(m *batchMember) bool {
	if f.withhold == nil {
		return false
	}
	if fault := f.withhold(m.ctx); fault != nil {
		m.response = &peerv1.ProposeResponse{Fault: fault}
	}
	return m.response != nil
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

// await returns the leader's response. A request that is given up may already have been sent.
func (m *batchMember) await() (*peerv1.ProposeResponse, error) {
	select {
	case <-m.batch.done:
	case <-m.ctx.Done():
		return nil, unreachable(m.ctx, m.ctx.Err(), true)
	}
	if gone, ok := m.batch.err.(*UnavailableError); ok {
		return nil, new(*gone) // each proposer changes its own
	}
	if m.batch.err != nil {
		return nil, m.batch.err
	}
	if m.response == nil {
		return nil, m.ctx.Err()
	}
	return m.response, nil
}

// wasNotAdmitted reports whether the leader has given a command of a batch back without appending it.
func wasNotAdmitted(response *peerv1.ProposeResponse) bool {
	fault := response.GetFault()
	return fault.GetKind() == peerv1.Fault_UNAVAILABLE && !fault.GetMayApply()
}

func batchable(w writegate.Write) bool {
	return w.Kind == writegate.Small && w.Bytes <= maxBatchedBytes
}

// forwardBatch makes one call to the leader.
func (r *Replica) forwardBatch(batch *peerv1.ProposeBatchRequest) ([]*peerv1.ProposeResponse, error) {
	requests := batch.GetRequests()
	call, release := r.progress.untilFailover(r.ctx)
	defer release()
	call, cancel := context.WithTimeout(call, forwardTimeout)
	defer cancel()
	peer, err := r.node.toLeader()
	if err != nil {
		return nil, err
	}
	r.forwarded.Add(uint64(len(requests)))
	answer, err := peer.ProposeBatch(call, batch)
	if n := len(answer.GetResponses()); err == nil && n != len(requests) {
		err = fmt.Errorf("%d commands have %d results", len(requests), n)
	}
	if err != nil {
		return nil, unreachable(r.ctx, err, true)
	}
	return answer.GetResponses(), nil
}
