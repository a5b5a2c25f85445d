package clocks

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
)

// DefaultMaxSkew is the default limit for the difference between two voters' clocks.
const DefaultMaxSkew = 5 * time.Second

// Wall holds the evidence for and against this node's wall clock.
//
// Clocks are compared by their base: what they show minus the monotonic time since the
// replica was opened. A base is constant until its clock is set, so a sample of a voter
// stays valid, and a step of the local clock shows at the very next reading.
type Wall struct {
	now    func() time.Time
	opened time.Time
	limit  time.Duration // negative: the clock is trusted

	voters  atomic.Pointer[voterClocks] // replaced under mu
	sampled chan struct{}               // closed at the first sample
	wake    chan struct{}               // requests new samples

	refused  atomic.Bool // the current dispute affects requests
	outvoted atomic.Bool // at the last comparison

	mu        sync.Mutex
	confirmed confirmedClock
	setBack   time.Duration // size of the last backward step
	setBackAt time.Duration // monotonic
}

// NewWall returns a clock that has not been compared yet. A negative maxSkew trusts it.
func NewWall(now func() time.Time, maxSkew time.Duration) *Wall {
	w := &Wall{now: now, opened: time.Now(), limit: maxSkew, sampled: make(chan struct{}), wake: make(chan struct{}, 1)}
	w.voters.Store(&voterClocks{})
	return w
}

// Reading is the wall clock and the monotonic clock at one moment.
type Reading struct {
	Wall   time.Time
	Uptime time.Duration
}

func (c Reading) base() time.Time { return c.Wall.Add(-c.Uptime) }

// Uptime returns the monotonic time since NewWall.
func (w *Wall) Uptime() time.Duration { return time.Since(w.opened) }

// Read retries if it was descheduled between the two clocks, which would look like a step.
func (w *Wall) Read() Reading {
	for {
		before := w.Uptime()
		wall := w.now()
		if w.Uptime()-before < jitter {
			return Reading{wall.Round(0), before}
		}
	}
}

// Tolerance is the largest difference between two times that is not corrected or reported.
func (w *Wall) Tolerance() time.Duration {
	if w.limit < 0 {
		return DefaultMaxSkew
	}
	return w.limit
}

func (w *Wall) resample() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

func (w *Wall) verdict() verdict { return w.voters.Load().compare(w.Read().base(), w.limit) }

// NeedsSample reports whether the clock has yet to be compared with another voter's.
func (w *Wall) NeedsSample() bool {
	return w.limit >= 0 && !w.voters.Load().alone && !w.isSampled()
}

func (w *Wall) isSampled() bool {
	select {
	case <-w.sampled:
		return true
	default:
		return false
	}
}

// FirstSample requests samples, and returns a channel that is closed once there has been one.
func (w *Wall) FirstSample() <-chan struct{} {
	w.resample()
	return w.sampled
}

// Fault returns an *UnavailableError while the clock is disputed. It never blocks.
func (w *Wall) Fault() error {
	if len(w.voters.Load().samples) == 0 {
		return nil
	}
	return w.FaultAt(w.Read())
}

// FaultAt is Fault for one reading.
func (w *Wall) FaultAt(at Reading) error {
	v := w.voters.Load().compare(at.base(), w.limit)
	if !v.disputed {
		return nil
	}
	w.resample() // all clocks may have been set together
	return &replicaerr.UnavailableError{Msg: "requests that depend on time are refused: this node's clock is " + v.text(w.limit), RetryAfter: time.Second}
}

// Refusal is Fault for work that is refused because of it, which affects Unready.
func (w *Wall) Refusal() error {
	err := w.Fault()
	if err != nil {
		w.refused.Store(true)
	}
	return err
}

// Unready returns an error if this node refuses requests that a majority would answer.
func (w *Wall) Unready() error {
	if !w.refused.Load() || !w.verdict().outvoted {
		return nil
	}
	return w.Fault()
}

// Outvoted reports whether the other voters had a majority for another time at the last comparison.
func (w *Wall) Outvoted() bool { return w.outvoted.Load() }

// FallbackTime dates the entries of a leader whose clock is disputed.
func (w *Wall) FallbackTime() time.Time { return w.voters.Load().fallbackTime(w.Read()) }

// NoteSetBack records that the log's time was set back.
func (w *Wall) NoteSetBack(by time.Duration, at Reading) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.setBack = by
	w.setBackAt = at.Uptime
}
