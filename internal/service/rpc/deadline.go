package rpc

import (
	"cmp"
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

	// touched says that timed or ended is set. Until then, Err and Value need no lock.
	touched atomic.Bool

	mu     sync.Mutex
	timed  context.Context // nil until it is needed
	cancel context.CancelFunc
	ended  bool // end was called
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
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.timed == nil {
		d.touched.Store(true)
		if inherited, ok := d.parent.Deadline(); ok && inherited.Equal(d.at) && time.Until(d.at) > 0 {
			d.timed, d.cancel = context.WithCancel(d.parent) // the parent has the timer
		} else {
			d.timed, d.cancel = context.WithDeadline(d.parent, d.at)
		}
		if d.ended {
			d.cancel()
		}
	}
	return d.timed
}

// end cancels the context.
func (d *deadline) end() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.touched.Store(true)
	d.ended = true
	if d.cancel != nil {
		d.cancel()
	}
}

// Deadline implements context.Context.
func (d *deadline) Deadline() (time.Time, bool) { return d.at, true }

// Done implements context.Context.
func (d *deadline) Done() <-chan struct{} { return d.start().Done() }

// Err implements context.Context.
func (d *deadline) Err() error {
	if !d.touched.Load() && d.parent.Err() == nil && time.Until(d.at) > 0 {
		return nil
	}
	return d.start().Err()
}

// Value implements context.Context. Derived contexts and context.Cause find the context with
// the timer by a value, after they have called Done or Err.
func (d *deadline) Value(key any) any {
	if !d.touched.Load() {
		return d.parent.Value(key)
	}
	d.mu.Lock()
	ctx := cmp.Or(d.timed, d.parent)
	d.mu.Unlock()
	return ctx.Value(key)
}
