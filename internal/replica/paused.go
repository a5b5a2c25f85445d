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

// ArrivalKey is the context key of a *time.Time: when the request for a write reached this process.
// A write without one is the member's own, and is not refused after a pause.
type ArrivalKey struct{}

// WithArrival marks a request that has just arrived.
func WithArrival(ctx context.Context) context.Context {
	return context.WithValue(ctx, ArrivalKey{}, new(time.Now()))
}

// delayedByPause returns an *UnavailableError if the write of ctx must not be applied, or nil.
func (r *Replica) delayedByPause(ctx context.Context) error {
	if r.pauses == nil {
		return nil
	}
	arrived, ok := ctx.Value(ArrivalKey{}).(*time.Time)
	if !ok {
		return nil
	}
	length := r.pauses.Delayed(*arrived)
	if length == 0 {
		return nil
	}
	return &UnavailableError{
		Msg:        fmt.Sprintf("the request was not applied, because it may have waited while this node was paused for %v; send it again if it is still wanted", length.Round(time.Second)),
		RetryAfter: time.Second,
	}
}
