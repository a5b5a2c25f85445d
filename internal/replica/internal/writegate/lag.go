package writegate

import "time"

// For a voter that lags, a flow pauses after a bulk write in proportion to its time, up to a maximum.
// That guarantees progress. A large delete pauses between its parts too: that voter would not apply
// them any sooner. A revocation in one transaction has its own flow, so it follows no paused write.
const (
	lagPauseFactor = 8
	maxLagPause    = 2 * time.Second
)

// ReportLag says that a voter applies entries too slowly. The report expires after a lease, which
// must always be the same.
func (g *Gate) ReportLag(lease time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lagEnds = time.Now().Add(lease)
}

// heldUntil returns the time before which the reports of voters hold a write back.
//
// The order of writes depends on this: for a waiting write, the result never falls below Grace from now.
func (g *Gate) heldUntil(t *Ticket) time.Time {
	until := g.shortage.until(t)
	if t.flow.kind == Bulk {
		until = later(until, earlier(g.lagEnds, t.flow.pauseEnds))
	}
	if t.due.IsZero() {
		return until
	}
	return earlier(until, t.due)
}
