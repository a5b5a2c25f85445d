package writegate

import "time"

// maxLagPause is the longest pause between two parts of a large change for a voter that lags. It
// guarantees progress, and exempts a single large write, which may be a revocation.
const maxLagPause = 2 * time.Second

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
		until = later(until, earlier(g.lagEnds, t.flow.applied.Add(maxLagPause)))
	}
	if t.due.IsZero() {
		return until
	}
	return earlier(until, t.due)
}
