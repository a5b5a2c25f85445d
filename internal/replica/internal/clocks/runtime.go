package clocks

import (
	"sync"
	"time"
)

const (
	// StampEvery is the interval at which a running process records that it runs.
	StampEvery = 100 * time.Millisecond
	stampGap   = 250 * time.Millisecond
)

// RunTime is a clock that stands still while the process or the whole machine is paused.
type RunTime struct {
	now func() time.Duration

	mu    sync.Mutex
	stamp time.Duration // when the process was last known to run
	lost  time.Duration // the sum of all pauses
}

// NewRunTime returns a clock that follows now, which must continue during a pause.
func NewRunTime(now func() time.Duration) *RunTime {
	return &RunTime{now: now, stamp: now()}
}

// Run calls each at intervals until stop is closed, and notices pauses in between.
// Time before Run is not a pause.
func (r *RunTime) Run(stop <-chan struct{}, each func()) {
	r.mu.Lock()
	r.lost += r.now() - r.stamp
	r.stamp = r.now()
	r.mu.Unlock()
	tick := time.NewTicker(StampEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			r.wake()
			each()
		case <-stop:
			return
		}
	}
}

// wake records that the process is running.
func (r *RunTime) wake() {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.now()
	if gap := now - r.stamp; gap > stampGap {
		r.lost += gap
	}
	r.stamp = now
}

// Now returns how long the process has been running, without its pauses. It
// measures how long something else, such as a disk, has really had.
func (r *RunTime) Now() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now := r.now(); now-r.stamp <= stampGap {
		return now - r.lost
	}
	return r.stamp - r.lost
}
