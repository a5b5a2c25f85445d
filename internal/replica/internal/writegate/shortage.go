package writegate

import "time"

// shortage limits the rate of writes while a voter is low on memory, because merges and compactions
// release their bytes only some time after they are applied.
type shortage struct {
	ends   time.Time
	repaid [kindCount]time.Time // when the bytes so far would have passed at one Unit a second
}

// ReportShortage says that a voter is low on memory. The report expires after a lease, so that a
// member that has failed slows nobody.
func (g *Gate) ReportShortage(lease time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	if !g.shortage.lasts(now) {
		g.shortage = shortage{}
	}
	g.shortage.ends = now.Add(lease)
}

func (s *shortage) lasts(now time.Time) bool { return now.Before(s.ends) }

// budget returns the kind whose rate a write counts toward.
func (k Kind) budget() Kind {
	if k.IsBulk() {
		return Bulk
	}
	return k
}

// charge counts the retained bytes of an applied write. The debt does not accumulate beyond one write
// and one Unit, or writes that passed because they were due would hold others back long afterward.
func (s *shortage) charge(kind Kind, bytes int, now time.Time) {
	kind = kind.budget()
	cost := time.Duration(bytes) * time.Second / Unit
	outstanding := earlier(later(s.repaid[kind], now), now.Add(time.Second))
	s.repaid[kind] = later(s.repaid[kind], outstanding.Add(cost))
}

// until returns the time before which the shortage holds a write back. One Unit may be outstanding.
func (s *shortage) until(t *Ticket) time.Time {
	return earlier(s.repaid[t.flow.kind.budget()].Add(-time.Second), s.ends)
}

// setDue exempts a waiting write from the reports of voters after half of its time, so that it is only delayed.
// The writes ahead of it in its flow must then pass too.
func (t *Ticket) setDue(deadline time.Time) {
	t.due = t.arrived.Add(deadline.Sub(t.arrived) / 2)
	due := later(t.due, t.arrived.Add(Grace))
	for element := t.element.Prev(); element != nil; element = element.Prev() {
		ahead := element.Value.(*Ticket)
		if !ahead.due.IsZero() && !ahead.due.After(due) {
			return
		}
		ahead.due = due
	}
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
