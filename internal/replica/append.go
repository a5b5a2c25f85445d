package replica

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/writegate"
)

// enqueueTimeout is how long an admitted proposal may wait to be accepted by the log.
const enqueueTimeout = 5 * time.Second

// pendingEntry is a stamped command that the leader appends to its log.
type pendingEntry struct {
	writegate.Entry
	future  raft.ApplyFuture
	refusal error // why raft did not get it
}

func (r *Replica) newPendingEntry(ctx context.Context, data []byte, kind writegate.Kind) *pendingEntry {
	limit := time.Now().Add(enqueueTimeout)
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(limit) {
		limit = deadline
	}
	e := &pendingEntry{Entry: writegate.Entry{Context: ctx, Kind: kind}}
	e.Submit = func() {
		e.refusal = cmp.Or(r.stuck(), r.delayedByPause(ctx))
		if e.refusal == nil {
			e.future = r.node.raft.Apply(data, max(time.Until(limit), time.Millisecond))
		}
	}
	return e
}

// appendToLog appends a command to the log of this node, which leads, and returns its result. It
// calls appended once later commands can only follow this one.
func (r *Replica) appendToLog(ctx context.Context, data []byte, kind writegate.Kind, appended func()) (*applied, error) {
	if err := cmp.Or(r.stuck(), ctx.Err()); err != nil {
		return nil, err
	}
	e := r.newPendingEntry(ctx, data, kind)
	r.admission.gate.Append(&e.Entry)
	appended()
	return r.awaitEntry(e)
}

// awaitEntry waits until an entry is applied. Once raft has it, the end of its context is ignored:
// giving up would leave the result unknown, and raft limits the wait.
func (r *Replica) awaitEntry(e *pendingEntry) (*applied, error) {
	if err := e.Await(); err != nil {
		return nil, err
	}
	defer r.admission.gate.Finished()
	if e.refusal != nil {
		return nil, e.refusal
	}
	if err := r.node.answerSoon(context.Background(), e.future); err != nil {
		return nil, refusedByLog(err)
	}
	a := e.future.Response().(*applied)
	if a.broken != nil {
		return nil, &UnavailableError{Msg: "the node stopped", MayApply: true, Err: a.broken}
	}
	return a, nil
}

// refusedByLog converts an error of raft for the proposer.
func refusedByLog(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return &UnavailableError{Msg: "this node is not the leader", RetryAfter: 100 * time.Millisecond, Err: err}
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return &UnavailableError{Msg: "too many writes are waiting", RetryAfter: time.Second, Err: err}
	case errors.Is(err, errDiskHangs):
		return &UnavailableError{Msg: "the leader's disk is stalled", MayApply: true, RetryAfter: time.Second}
	}
	return &UnavailableError{Msg: "the write was not confirmed by the log", MayApply: true, RetryAfter: 100 * time.Millisecond, Err: err}
}
