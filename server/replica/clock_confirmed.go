package replica

import (
	"encoding/json"
	"time"
)

const (
	harmlessStep     = time.Minute // is confirmed at once; well below expiryGrace
	longestProbation = 7 * 24 * time.Hour

	clockKey       = "pemba clock" // in raft's stable store
	clockSaveEvery = time.Minute
)

// confirmedClock is a lower bound of the true time that advances with the monotonic clock.
//
// A node without peers cannot tell downtime from a clock that was set forward. It accepts
// such a step after running for as long as the step, or longestProbation.
type confirmedClock struct {
	base time.Time
	step time.Duration // that is on probation; 0 for none
	due  time.Duration // the uptime at which it is accepted
}

func (c *confirmedClock) advance(at clockReading) {
	if c.step > 0 && at.uptime >= c.due {
		c.base, c.step = c.base.Add(c.step), 0
	}
	switch gap := at.base().Sub(c.base); {
	case gap <= harmlessStep:
		*c = confirmedClock{base: at.base()}
	case c.step == 0:
		c.step, c.due = gap, at.uptime+min(gap, longestProbation)
	case gap < c.step: // a larger gap waits for its own probation
		c.step, c.due = gap, min(c.due, at.uptime+min(gap, longestProbation))
	}
}

// advance reads the clocks and updates the confirmed time. The caller holds mu.
func (w *wallClock) advance() clockReading {
	at := w.read()
	if w.limit < 0 {
		w.confirmed = confirmedClock{base: at.base()}
		return at
	}
	if back := w.confirmed.base.Sub(at.base()); back > w.limit && w.peers.Load().alone {
		w.setBack, w.setBackAt = back, at.uptime
	}
	w.confirmed.advance(at)
	return at
}

// ConfirmedTime returns now, or an earlier time if neither the other voters nor the monotonic
// clock confirm that it is that late. Whatever deletes data because of its age must use it.
// While the clock is disputed, it returns the Unix epoch.
func (r *Replica) ConfirmedTime(now time.Time) time.Time {
	w := r.wall
	if w.limit < 0 {
		return now
	}
	if r.ClockFault() != nil {
		return time.Unix(0, 0).In(now.Location())
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	at := w.advance()
	if confirmed := w.confirmed.base.Add(at.uptime); confirmed.Before(now) {
		return confirmed.In(now.Location())
	}
	return now
}

// savedClock survives restarts. The log's time cannot serve instead, because a wrong clock
// would confirm itself with one write and a restart.
type savedClock struct {
	Confirmed time.Time     `json:"confirmed"`
	Step      time.Duration `json:"step,omitempty"`
	Remaining time.Duration `json:"remaining,omitempty"` // of the step's probation
}

// loadClock continues from the saved times, or else from that of the log or the backup.
func (r *Replica) loadClock(f *files) {
	var s savedClock
	data, err := f.stable.Get([]byte(clockKey))
	found := err == nil && json.Unmarshal(data, &s) == nil
	if !found {
		s = savedClock{Confirmed: r.wall.read().base()}
		if ms := r.logTime.Load(); ms != 0 {
			s.Confirmed = time.UnixMilli(ms)
		} else if !r.config.BackupTime.IsZero() {
			s.Confirmed = r.config.BackupTime
		}
	}
	r.wall.mu.Lock()
	r.wall.confirmed = confirmedClock{s.Confirmed, s.Step, s.Remaining}
	r.wall.mu.Unlock()
	if !found {
		r.saveClock(f)
	}
}

// saveClock only logs a failure: an older saved time delays deletions, which is safe.
func (r *Replica) saveClock(f *files) {
	w := r.wall
	w.mu.Lock()
	at := w.advance()
	s := savedClock{Confirmed: w.confirmed.base.Add(at.uptime), Step: w.confirmed.step, Remaining: max(w.confirmed.due-at.uptime, 0)}
	w.mu.Unlock()
	data, err := json.Marshal(s)
	if err == nil {
		err = f.stable.Set([]byte(clockKey), data)
	}
	if err != nil {
		r.complain("the confirmed time could not be saved", "error", err)
	}
}

// keepClockSaved saves at intervals, and once after the replica was stopped, even if that
// happened before this function started or during a save.
func (r *Replica) keepClockSaved() {
	for stopped := false; !stopped; {
		select {
		case <-time.After(clockSaveEvery):
		case <-r.stop:
			stopped = true
		}
		if r.failure.Load() == nil && r.disk.fault() == nil {
			r.saveClock(r.node.files)
		}
	}
}
