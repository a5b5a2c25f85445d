package writegate

import "time"

// Grace is how much longer than a caller's next write its cancellation may take to reach the leader.
// It passes through the member that received the cancelled write, while the next may come directly.
const Grace = 100 * time.Millisecond

// admitNext admits the waiting write whose turn it is, if any. It must be called whenever one may
// have become admissible. That write calls it again once it is in the log.
func (g *Gate) admitNext(now time.Time) {
	if len(g.queued) == 0 || g.entering != nil || g.isBehind(now) {
		return
	}
	var heavyWaitsUntil time.Time
	for _, f := range g.queued {
		if !f.isHeavy() && !g.hasRoom(f) {
			heavyWaitsUntil = g.heavyRest
		}
	}
	var next *Ticket
	var soonest time.Time
	for _, f := range g.queued {
		t := f.first()
		if !g.hasRoom(f) || t.followsSmall() {
			continue
		}
		at := later(g.heldUntil(t), g.mayOvertakeAt(t))
		at = later(at, t.arrived.Add(t.hold))
		if f.isHeavy() {
			at = later(at, heavyWaitsUntil)
		}
		switch {
		case at.After(now) && (soonest.IsZero() || at.Before(soonest)):
			soonest = at
		case !at.After(now) && (next == nil || g.precedes(t, next, now)):
			next = t
		}
	}
	switch {
	case next != nil:
		g.dequeue(next)
		g.admit(next, now)
		g.entering = next
		close(next.ready)
	case !soonest.IsZero():
		g.wakeAfter(soonest.Sub(now))
	}
}

func (g *Gate) wakeAfter(d time.Duration) {
	if g.wake != nil {
		g.wake.Reset(d)
		return
	}
	g.wake = time.AfterFunc(d, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.admitNext(time.Now())
	})
}

// isBehind reports whether the state machine is busy with a long batch. Without a write in flight it
// is false, so that writes fail instead of waiting for a stalled disk or a former leader.
func (g *Gate) isBehind(now time.Time) bool {
	return g.inFlight > 0 && !g.workingSince.IsZero() && now.Sub(g.workingSince) > MaxLag
}

// sharedWindow returns the window that a flow needs besides its own, or nil.
func (g *Gate) sharedWindow(f *flow) *window {
	switch {
	case f.isHeavy():
		return &g.heavy
	case f.kind == Small:
		return nil
	case f.kind == FilterRevocation || f.kind == GuardedRevocation:
		return &g.revocations
	}
	return &g.light
}

func (g *Gate) hasRoom(f *flow) bool {
	shared := g.sharedWindow(f)
	return f.isOpen() && (shared == nil || shared.isOpen())
}

// followsSmall reports whether an earlier small write of the same caller waits. That is never
// overtaken: it may be part of a batch, which does not carry its cancellation.
func (t *Ticket) followsSmall() bool {
	small := t.flow.caller[Small].first()
	return small != nil && small.number < t.number
}

// mayOvertakeAt returns the time from which the earlier writes of its caller no longer hold a write back.
func (g *Gate) mayOvertakeAt(t *Ticket) time.Time {
	end := t.arrived.Add(Grace)
	for _, f := range t.flow.caller {
		if other := f.first(); other != nil && other.number < t.number && g.heldUntil(other).Before(end) {
			return end
		}
	}
	return time.Time{}
}

// precedes orders two writes that may be admitted.
func (g *Gate) precedes(a, b *Ticket, now time.Time) bool {
	window := g.sharedWindow(a.flow)
	switch {
	case a.flow.isHeavy() != b.flow.isHeavy() && now.Before(g.heavyRest):
		return b.flow.isHeavy()
	case window != nil && window == g.sharedWindow(b.flow) && a.flow.served != b.flow.served:
		return a.flow.served < b.flow.served
	}
	return a.number < b.number
}
