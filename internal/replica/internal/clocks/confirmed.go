package clocks

import (
	"encoding/json"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// HarmlessStep is confirmed at once. It is well below the grace of expired relationships.
	HarmlessStep     = time.Minute
	longestProbation = 7 * 24 * time.Hour

	stableKey = "pemba clock" // in raft's stable store
	saveEvery = time.Minute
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

func (c *confirmedClock) advance(at Reading) {
	if c.step > 0 && at.Uptime >= c.due {
		c.base = c.base.Add(c.step)
		c.step = 0
	}
	switch gap := at.base().Sub(c.base); {
	case gap <= HarmlessStep:
		*c = confirmedClock{base: at.base()}
	case c.step == 0:
		c.step = gap
		c.due = at.Uptime + min(gap, longestProbation)
	case gap < c.step: // a larger gap waits for its own probation
		c.step = gap
		c.due = min(c.due, at.Uptime+min(gap, longestProbation))
	}
}

// advance reads the clocks and updates the confirmed time. The caller holds mu.
func (w *Wall) advance() Reading {
	at := w.Read()
	if w.limit < 0 {
		w.confirmed = confirmedClock{base: at.base()}
		return at
	}
	if back := w.confirmed.base.Sub(at.base()); back > w.limit && w.voters.Load().alone {
		w.setBack = back
		w.setBackAt = at.Uptime
	}
	w.confirmed.advance(at)
	return at
}

// ConfirmedTime returns now, or an earlier time if neither the other voters nor the monotonic
// clock confirm that it is that late. While the clock is disputed, it returns the Unix epoch.
func (w *Wall) ConfirmedTime(now time.Time) time.Time {
	if w.limit < 0 {
		return now
	}
	if w.Fault() != nil {
		return time.Unix(0, 0).In(now.Location())
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	at := w.advance()
	if confirmed := w.confirmed.base.Add(at.Uptime); confirmed.Before(now) {
		return confirmed.In(now.Location())
	}
	return now
}

// ConfirmedStart returns the confirmed time at which this process started.
func (w *Wall) ConfirmedStart() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.confirmed.base
}

// savedClock survives restarts. The log's time cannot serve instead, because a wrong clock
// would confirm itself with one write and a restart.
type savedClock struct {
	Confirmed time.Time     `json:"confirmed"`
	Step      time.Duration `json:"step,omitempty"`
	Remaining time.Duration `json:"remaining,omitempty"` // of the step's probation
}

// Load continues from the saved time. If there is none, it continues from fallback, or from the
// present if that is zero, and saves that. Its error is that of Save.
func (w *Wall) Load(stable raft.StableStore, fallback time.Time) error {
	var s savedClock
	data, err := stable.Get([]byte(stableKey))
	found := err == nil && json.Unmarshal(data, &s) == nil
	if !found {
		s = savedClock{Confirmed: fallback}
		if fallback.IsZero() {
			s.Confirmed = w.Read().base()
		}
	}
	w.mu.Lock()
	w.confirmed = confirmedClock{s.Confirmed, s.Step, s.Remaining}
	w.mu.Unlock()
	if found {
		return nil
	}
	return w.Save(stable)
}

// Save stores the confirmed time. A failure is safe, because an older time only delays deletions.
func (w *Wall) Save(stable raft.StableStore) error {
	w.mu.Lock()
	at := w.advance()
	s := savedClock{Confirmed: w.confirmed.base.Add(at.Uptime), Step: w.confirmed.step, Remaining: max(w.confirmed.due-at.Uptime, 0)}
	w.mu.Unlock()
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return stable.Set([]byte(stableKey), data)
}

// KeepSaved calls save at intervals, and once after stop is closed, even if that happened before
// KeepSaved started or during a save.
func KeepSaved(stop <-chan struct{}, save func()) {
	for stopped := false; !stopped; {
		select {
		case <-time.After(saveEvery):
		case <-stop:
			stopped = true
		}
		save()
	}
}
