package replica

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// DefaultMaxClockSkew is the default of Config.MaxClockSkew.
const DefaultMaxClockSkew = 5 * time.Second

// wallClock holds the evidence for and against this node's wall clock.
//
// Clocks are compared by their base: what they show minus the monotonic time since the
// replica was opened. A base is constant until its clock is set, so a sample of a peer
// stays valid, and a step of the local clock shows at the very next reading.
type wallClock struct {
	now    func() time.Time
	opened time.Time
	limit  time.Duration // negative: the clock is trusted

	peers     atomic.Pointer[peerClocks] // replaced under mu
	sampled   chan struct{}              // closed at the first sample
	wake      chan struct{}              // requests a round of samples
	resetting chan struct{}              // held, like a lock, while the log's time is reset

	refused     atomic.Bool  // the current dispute affects requests
	outvoted    atomic.Bool  // at the last comparison
	schemaWrite sync.RWMutex // keeps the schema fixed while a disputed leader checks and appends a command

	mu        sync.Mutex
	confirmed confirmedClock
	setBack   time.Duration // size of the last backward step
	setBackAt time.Duration // monotonic
}

func newWallClock(c *Config) *wallClock {
	w := &wallClock{
		now: c.Now, opened: time.Now(), limit: c.MaxClockSkew,
		sampled: make(chan struct{}), wake: make(chan struct{}, 1), resetting: make(chan struct{}, 1),
	}
	w.peers.Store(&peerClocks{})
	return w
}

// clockReading is the wall clock and the monotonic clock at one moment.
type clockReading struct {
	wall   time.Time
	uptime time.Duration
}

func (c clockReading) base() time.Time { return c.wall.Add(-c.uptime) }

func (w *wallClock) uptime() time.Duration { return time.Since(w.opened) }

// read retries if it was descheduled between the two clocks, which would look like a step.
func (w *wallClock) read() clockReading {
	for {
		before := w.uptime()
		if wall := w.now(); w.uptime()-before < clockJitter {
			return clockReading{wall.Round(0), before}
		}
	}
}

// tolerance is the largest difference between two times that is not corrected or reported.
func (w *wallClock) tolerance() time.Duration {
	if w.limit < 0 {
		return DefaultMaxClockSkew
	}
	return w.limit
}

func (w *wallClock) resample() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

func (w *wallClock) verdict() clockVerdict { return w.peers.Load().judge(w.read().base(), w.limit) }

// fault returns an error if a reading is disputed.
func (w *wallClock) fault(at clockReading) error {
	v := w.peers.Load().judge(at.base(), w.limit)
	if !v.disputed {
		return nil
	}
	w.resample() // all clocks may have been set together
	return &UnavailableError{Msg: "requests that depend on time are refused: this node's clock is " + v.text(w.limit), RetryAfter: time.Second}
}

func (v clockVerdict) text(limit time.Duration) string {
	direction, other, remedy := "ahead of", "the cluster's", "correct the clock"
	if v.skew < 0 {
		direction = "behind"
	}
	if !v.outvoted {
		other, remedy = "another voter's, no clock has a majority", "check the clocks of all voters"
	}
	return fmt.Sprintf("%v %s %s, and --max-clock-skew is %v: %s", v.skew.Abs().Round(100*time.Millisecond), direction, other, limit, remedy)
}

// ClockFault returns an *UnavailableError while this node's clock is disputed: a voter
// contradicts it, and no majority supports it. It never blocks.
func (r *Replica) ClockFault() error {
	if len(r.wall.peers.Load().samples) == 0 {
		return nil
	}
	return r.wall.fault(r.wall.read())
}

// awaitClockSample keeps a member that has just started from acting on an unchecked clock.
// Without a leader there may be nobody to ask, and Config.MaxStaleness decides.
func (r *Replica) awaitClockSample(ctx context.Context) error {
	w := r.wall
	if !w.needsSample() {
		return nil
	}
	w.resample()
	if leader, _ := r.leader(); leader == "" || r.node.alone() {
		return nil
	}
	select {
	case <-w.sampled:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-r.stop:
		return ErrClosed
	case <-time.After(max(r.config.MaxTokenWait, findTimeout)):
		return &UnavailableError{Msg: "this node has not compared its clock with another voter's yet", RetryAfter: time.Second}
	}
}

// needsSample reports whether the clock has yet to be compared with another voter's.
func (w *wallClock) needsSample() bool {
	return w.limit >= 0 && !w.peers.Load().alone && !isClosed(w.sampled)
}

// ClockStatus describes a node's wall clock.
type ClockStatus struct {
	Skew        time.Duration // the clock minus the majority's, beyond what network delay explains
	Rejected    bool          // the node refuses requests that depend on time because of Skew
	LogAhead    time.Duration // the log's time minus the clock, if positive
	Unconfirmed time.Duration // the clock minus ConfirmedTime
	SetBack     time.Duration // the last backward step of the log's time or a single node's clock, for a day
}

const (
	setBackShown     = 24 * time.Hour
	unconfirmedShown = 15 * time.Minute // ordinary restarts take less
)

func (r *Replica) clockStatus() ClockStatus {
	w := r.wall
	s := ClockStatus{LogAhead: r.logAhead()}
	w.mu.Lock()
	defer w.mu.Unlock()
	at := w.advance()
	v := w.peers.Load().judge(at.base(), w.limit)
	s.Skew, s.Rejected, s.Unconfirmed = v.skew, v.disputed, at.base().Sub(w.confirmed.base)
	if at.uptime-w.setBackAt < setBackShown {
		s.SetBack = w.setBack
	}
	return s
}

// warning describes a problem that does not stop the node; "" if there is none.
func (s ClockStatus) warning(tolerance time.Duration) string {
	switch {
	case s.Rejected:
	case s.LogAhead > 2*tolerance: // two accepted clocks can differ by that much
		return fmt.Sprintf("the log's time is %v ahead of the clock; the leader resets it once the cluster has version %d", s.LogAhead.Round(time.Second), formatClocks)
	case s.Unconfirmed > unconfirmedShown:
		return fmt.Sprintf("%v of downtime or clock change is not confirmed, so expired data is deleted that much later; check the clock: if it is ahead, checks treat relationships as expired too early", s.Unconfirmed.Round(time.Second))
	case s.SetBack > 0:
		return fmt.Sprintf("time went back by %v within the last day; check the clock", s.SetBack.Round(time.Second))
	}
	return ""
}
