package clocks

import (
	"fmt"
	"time"
)

// Status describes a node's wall clock.
type Status struct {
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

// Warning describes a problem that does not stop the node; "" if there is none.
// resetVersion is the first cluster version whose leader sets the log's time back.
func (w *Wall) Warning(s Status, resetVersion int) string {
	switch {
	case s.Rejected:
	case s.LogAhead > 2*w.Tolerance(): // two accepted clocks can differ by that much
		return fmt.Sprintf("the log's time is %v ahead of the clock; the leader resets it once the cluster has version %d", s.LogAhead.Round(time.Second), resetVersion)
	case s.Unconfirmed > unconfirmedShown:
		return fmt.Sprintf("%v of downtime or clock change is not confirmed, so expired data is deleted that much later; check the clock: if it is ahead, checks treat relationships as expired too early", s.Unconfirmed.Round(time.Second))
	case s.SetBack > 0:
		return fmt.Sprintf("time went back by %v within the last day; check the clock", s.SetBack.Round(time.Second))
	}
	return ""
}

// Status describes the clock. logAhead is the log's time minus the clock, if positive.
func (w *Wall) Status(logAhead time.Duration) Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	at := w.advance()
	v := w.voters.Load().compare(at.base(), w.limit)
	s := Status{Skew: v.skew, Rejected: v.disputed, LogAhead: logAhead, Unconfirmed: at.base().Sub(w.confirmed.base)}
	if at.Uptime-w.setBackAt < setBackShown {
		s.SetBack = w.setBack
	}
	return s
}

// Dispute describes a disputed clock to other members; "" if it is not disputed.
func (w *Wall) Dispute() string {
	v := w.verdict()
	if !v.disputed {
		return ""
	}
	return "it refuses requests that depend on time: its clock is " + v.text(w.limit)
}

func (v verdict) text(limit time.Duration) string {
	direction := "ahead of"
	if v.skew < 0 {
		direction = "behind"
	}
	other := "the cluster's"
	remedy := "correct the clock"
	if !v.outvoted {
		other = "another voter's, no clock has a majority"
		remedy = "check the clocks of all voters"
	}
	return fmt.Sprintf("%v %s %s, and --max-clock-skew is %v: %s", v.skew.Abs().Round(100*time.Millisecond), direction, other, limit, remedy)
}
