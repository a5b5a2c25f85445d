package replica

import (
	"context"
	"fmt"
	"time"
)

// A client that gives up on a paused member may revoke through another one. Its grant still waits in
// this member's socket or queues, and would restore the access. So a member applies no write that may
// have been sent before it resumed. That is checked where a write leaves the member: before it is
// forwarded (sendToLeader, sendMembers), and before the leader appends it (newPendingEntry).
//
// A refusal would leave a long call half done, and its caller cannot simply repeat it. Such a call waits
// until the backlog has been read instead. If its caller has left, that has canceled its context by then.

// ArrivalKey is the context key of a *time.Time: when the request for a write reached this process.
// A write without one is the member's own, and is not refused after a pause.
type ArrivalKey struct{}

// StreamKey is the context key of a bool: whether a write is one of a stream's.
type StreamKey struct{}

// WithArrival marks a request that has just arrived.
func WithArrival(ctx context.Context) context.Context {
	return context.WithValue(ctx, ArrivalKey{}, new(time.Now()))
}

// outlastsPause reports whether the call of ctx continues after a pause.
func outlastsPause(ctx context.Context) bool {
	isStream, _ := ctx.Value(StreamKey{}).(bool)
	return isStream || receiptOf(ctx).isApplied()
}

// delayedByPause returns an *UnavailableError if the write of ctx must not be applied now, or nil.
func (r *Replica) delayedByPause(ctx context.Context) error {
	if r.pauses == nil {
		return nil
	}
	arrived, ok := ctx.Value(ArrivalKey{}).(*time.Time)
	if !ok {
		return nil
	}
	at := *arrived
	if outlastsPause(ctx) {
		at = time.Now()
	}
	length := r.pauses.Delayed(at)
	if length == 0 {
		return nil
	}
	return &UnavailableError{
		Msg:        fmt.Sprintf("the request was not applied, because it may have waited while this node was paused for %v; send it again if it is still wanted", length.Round(time.Second)),
		RetryAfter: time.Second,
		Paused:     true,
	}
}
