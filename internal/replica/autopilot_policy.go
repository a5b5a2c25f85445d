package replica

import (
	"slices"
	"time"
)

// observation is what the leader knows about a member over time.
type observation struct {
	healthy  time.Time // since when it is healthy; zero if it is not
	answered time.Time // when it last answered
}

// autopilotPolicy decides when the leader promotes or removes a member. It sees only the health of the
// members over time, and belongs to one goroutine. A new leader starts with an empty one.
//
//   - A member gets its vote once it has been healthy for the stabilization time without a break.
//   - A voter is removed only if the healthy voters are a majority, and MinQuorum voters remain.
type autopilotPolicy map[string]*observation

// observe adds the members' latest state to what is known.
func (a autopilotPolicy) observe(c *Cluster, now time.Time) {
	for _, m := range c.Members {
		w := a[m.ID]
		if w == nil {
			w = &observation{answered: now}
			a[m.ID] = w
		}
		switch {
		case !m.Healthy:
			w.healthy = time.Time{}
		case w.healthy.IsZero():
			w.healthy = now
		}
		if m.Reachable {
			w.answered = now
		}
	}
	for id := range a {
		if !slices.ContainsFunc(c.Members, func(m Member) bool { return m.ID == id }) {
			delete(a, id)
		}
	}
}

// nextVoter returns a member that may get a vote now. A voter whose disk is nearly full
// would stop all writes, so such a member does not.
func (a autopilotPolicy) nextVoter(c *Cluster, demoted []string, now time.Time) string {
	for _, m := range c.Members {
		w := a[m.ID]
		if m.Voter || m.nonVoter || !m.Healthy || m.NearlyFull || w == nil || slices.Contains(demoted, m.ID) {
			continue
		}
		if now.Sub(w.healthy) >= c.Autopilot.Stabilization {
			return m.ID
		}
	}
	return ""
}

// deadMember returns a member that may be removed, because it has not answered for too
// long and the others have a majority without it.
func (a autopilotPolicy) deadMember(c *Cluster, now time.Time) string {
	if c.Autopilot.CleanupDeadAfter <= 0 {
		return ""
	}
	var voters, healthy int
	for _, m := range c.Members {
		if m.Voter {
			voters++
			if m.Healthy {
				healthy++
			}
		}
	}
	for _, m := range c.Members {
		w := a[m.ID]
		if m.Self || m.Reachable || w == nil || now.Sub(w.answered) < c.Autopilot.CleanupDeadAfter {
			continue
		}
		if m.Voter && (voters-1 < c.Autopilot.MinQuorum || healthy < voters/2+1) {
			continue
		}
		return m.ID
	}
	return ""
}
