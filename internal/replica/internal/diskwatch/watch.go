// Package diskwatch notices writes to a member's disk that do not end, and decides what the member
// does about them.
//
// A write to a disk that hangs does not fail. Raft's main loop waits for it, but heartbeats continue
// beside that loop. So the others would follow a leader that can commit nothing. That is why every
// write to the disk is reported to a Watch, which is checked from outside.
//
// A write that takes longer than the limit is a stall. It cannot be cancelled, so the node can only
// wait or withdraw. StallHandler decides which, and states the invariants.
//
// The only lock is that of Watch, which calls nothing while it holds it.
package diskwatch

import (
	"fmt"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
)

// Watch knows the unfinished writes to this node's disk. Its times come from
// clocks.RunTime, because no write can end while the process is paused.
type Watch struct {
	ran  func() time.Duration
	hold func()

	mu      sync.Mutex
	writes  map[*write]struct{}
	stall   *StallError   // the current stall; nil if there is none
	stalled chan struct{} // closed during a stall, and after the end
	ended   bool
}

// write is an unfinished write.
type write struct {
	what  string
	began time.Duration
}

// New returns a watch without writes. hold, if not nil, is called before each write.
func New(ran func() time.Duration, hold func()) *Watch {
	return &Watch{ran: ran, hold: hold, writes: map[*write]struct{}{}, stalled: make(chan struct{})}
}

// Begin records the start of a write, and returns the function to call at its end.
func (d *Watch) Begin(what string) (end func()) {
	w := &write{what: what, began: d.ran()}
	d.mu.Lock()
	d.writes[w] = struct{}{}
	d.mu.Unlock()
	if d.hold != nil {
		d.hold()
	}
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.writes, w)
	}
}

// Pending returns the oldest unfinished write, and how long it has taken; 0 if
// there is none.
func (d *Watch) Pending() (what string, took time.Duration) {
	now := d.ran()
	d.mu.Lock()
	defer d.mu.Unlock()
	for w := range d.writes {
		if age := now - w.began; age > took {
			what = w.what
			took = age
		}
	}
	return what, took
}

// SlowerThan reports whether a write has been pending for longer than limit.
func (d *Watch) SlowerThan(limit time.Duration) bool {
	_, took := d.Pending()
	return took > limit
}

// Check records a stall if a write has taken longer than limit, and otherwise ends the stall.
func (d *Watch) Check(limit time.Duration) {
	what, took := d.Pending()
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.stall != nil
	d.stall = nil
	if took > limit {
		d.stall = &StallError{What: what, Took: took}
	}
	switch {
	case d.ended:
	case d.stall != nil && !before:
		close(d.stalled)
	case d.stall == nil && before:
		d.stalled = make(chan struct{})
	}
}

// Stall returns the current stall, nil if the disk works.
func (d *Watch) Stall() *StallError {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stall
}

// StalledFor returns how long the current stall has lasted; 0 if the disk works.
func (d *Watch) StalledFor() time.Duration {
	if stall := d.Stall(); stall != nil {
		return stall.Took
	}
	return 0
}

// End says that raft has stopped, so nobody must wait for its writes any more.
func (d *Watch) End() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stall == nil && !d.ended {
		close(d.stalled)
	}
	d.ended = true
}

// Stalled returns a channel that is closed when a write stalls, or at the end.
func (d *Watch) Stalled() chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stalled
}

// Err returns the current stall as an *UnavailableError, or nil if the disk works.
func (d *Watch) Err() error {
	stall := d.Stall()
	if stall == nil {
		return nil
	}
	return &replicaerr.UnavailableError{Msg: stall.Error(), RetryAfter: time.Second}
}

// StallError means that a write to the disk does not end.
type StallError struct {
	What string // where it writes to
	Took time.Duration
}

func (e *StallError) Error() string {
	return fmt.Sprintf("this node's disk is stalled: a write to %s has been pending for %v", e.What, e.Took.Round(100*time.Millisecond))
}
