package server

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// deadline is a context with a deadline whose timer starts only when somebody waits for it.
// Most checks never wait, and a timer would cost them as much as finding the answer.
type deadline struct {
	parent context.Context
	at     time.Time

	mu     sync.Mutex
	timed  context.Context // nil until it is needed
	cancel context.CancelFunc
	ended  atomic.Bool // end was called
	timing atomic.Bool // timed is set, and may be read without mu
}

// withDeadline is like context.WithDeadline, but if the context has several reasons to end before
// anybody looks, it may name any of them. The caller must call end.
func withDeadline(parent context.Context, at time.Time) *deadline {
	if earlier, ok := parent.Deadline(); ok && earlier.Before(at) {
		at = earlier
	}
	return &deadline{parent: parent, at: at}
}

// start returns the context with the timer.
func (d *deadline) start() context.Context {
	if d.timing.Load() {
		return d.timed
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.timed == nil {
		d.timed, d.cancel = context.WithDeadline(d.parent, d.at)
		if d.ended.Load() {
			d.cancel()
		}
		d.timing.Store(true)
	}
	return d.timed
}

// end cancels the context.
func (d *deadline) end() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ended.Store(true); d.cancel != nil {
		d.cancel()
	}
}

// Deadline implements context.Context.
func (d *deadline) Deadline() (time.Time, bool) { return d.at, true }

// Done implements context.Context.
func (d *deadline) Done() <-chan struct{} { return d.start().Done() }

// Err implements context.Context.
func (d *deadline) Err() error {
	if !d.timing.Load() && !d.ended.Load() && d.parent.Err() == nil && time.Until(d.at) > 0 {
		return nil
	}
	return d.start().Err()
}

// Value implements context.Context. Derived contexts and context.Cause find the context with
// the timer by a value, after they have called Done or Err.
func (d *deadline) Value(key any) any {
	if d.timing.Load() {
		return d.timed.Value(key)
	}
	return d.parent.Value(key)
}
