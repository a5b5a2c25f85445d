package clocks

import (
	"sync/atomic"
	"time"
)

// Elapsed measures how much time has passed, even if the machine was
// suspended.
//
// The clock that Go measures intervals with stops during a suspension. The wall
// clock does not, but it can be set. So this clock follows the first, and whenever
// the wall clock jumps ahead of it, adds the difference. If the wall clock is set
// forward, that looks like a suspension: data then seems older than it is, never
// newer. Setting it back changes nothing.
type Elapsed struct {
	read   func() (wall, steady time.Duration)
	offset atomic.Pointer[wallOffset]
}

// wallOffset is the difference between the two clocks.
type wallOffset struct {
	ahead  time.Duration // how far the wall clock is ahead
	missed time.Duration // time during which the steady clock stood still
}

// jitter is the largest correction of the wall clock that is ignored.
const jitter = 20 * time.Millisecond

// NewElapsed returns a clock that starts at 0.
func NewElapsed() *Elapsed {
	began := time.Now()
	return elapsedOf(func() (wall, steady time.Duration) {
		now := time.Now()
		return time.Duration(now.UnixNano()), now.Sub(began)
	})
}

func elapsedOf(read func() (wall, steady time.Duration)) *Elapsed {
	c := &Elapsed{read: read}
	wall, steady := read()
	c.offset.Store(&wallOffset{ahead: wall - steady})
	return c
}

// Now returns the time since the clock started.
func (c *Elapsed) Now() time.Duration {
	for {
		old := c.offset.Load() // loaded before the clocks are read, so that no jump counts twice
		wall, steady := c.read()
		jump := wall - steady - old.ahead
		if -jitter < jump && jump < jitter {
			return steady + old.missed
		}
		found := &wallOffset{ahead: wall - steady, missed: old.missed + max(jump, 0)}
		if c.offset.CompareAndSwap(old, found) {
			return steady + found.missed
		}
	}
}
