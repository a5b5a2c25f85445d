package store

import (
	"sync/atomic"
	"time"
)

// statsWait is how long RecentStats waits for a write.
const statsWait = time.Second

// recentStats is the state of RecentStats.
type recentStats struct {
	last    atomic.Pointer[Stats] // nil before the first result
	overdue atomic.Int64          // calls of Stats that have exceeded statsWait, and still wait
}

// RecentStats is Stats for monitoring, which must also work while a write takes long or the disk
// is stalled. It then returns its previous result, if it has one. The caller must not change it.
func (s *Store) RecentStats() Stats {
	r := &s.recent
	if r.overdue.Load() > 0 {
		return *r.last.Load()
	}
	done := make(chan struct{})
	var stats Stats
	go func() {
		defer close(done)
		stats = s.Stats()
		r.last.Store(&stats)
	}()
	var timeout <-chan time.Time
	if r.last.Load() != nil {
		timeout = time.After(statsWait)
	}
	select {
	case <-done:
		return stats
	case <-timeout:
	}
	r.overdue.Add(1)
	go func() {
		<-done
		r.overdue.Add(-1)
	}()
	return *r.last.Load()
}
