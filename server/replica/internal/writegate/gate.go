package writegate

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// Write describes a write that asks for admission.
type Write struct {
	Caller string
	Lane   Lane
	Bytes  int
}

// Gate admits writes. It is safe for concurrent use.
type Gate struct {
	mu    sync.Mutex
	lanes [laneCount]lane

	work         time.Duration // of the state machine, before workingSince
	workingSince time.Time     // zero while it is idle

	shortageEnds time.Time
}

// New returns a gate with nothing in flight.
func New() *Gate {
	g := &Gate{}
	for i := range g.lanes {
		g.lanes[i] = lane{window: newWindow(), flows: map[string]*flow{}}
	}
	return g
}

// Ticket is the place of one write.
type Ticket struct {
	gate   *Gate
	lane   Lane
	flow   *flow
	weight int

	element *list.Element // while it waits
	ready   chan struct{} // closed when it is admitted; nil if it never waited

	admitted time.Time
	worked   time.Duration // Gate.worked at that time
}

// Admit waits for the turn of a write, and fails only if ctx ends. The caller must then call Done.
//
// The wait needs no limit of its own: writes in flight end when they are applied, and fail when
// leadership is lost or the disk stalls.
func (g *Gate) Admit(ctx context.Context, w Write) (*Ticket, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	t := g.arrive(w)
	if t.ready == nil {
		return t, nil
	}
	var halfway <-chan time.Time
	if deadline, ok := ctx.Deadline(); ok && (w.Lane == Medium || w.Lane == Bulk) {
		halfway = time.After(time.Until(deadline) / 2)
	}
	for {
		select {
		case <-t.ready:
			return t, nil
		case <-halfway:
			g.exemptFromShortage(t)
		case <-ctx.Done():
			g.withdraw(t)
			return nil, ctx.Err()
		}
	}
}

func (g *Gate) arrive(w Write) *Ticket {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	l := &g.lanes[w.Lane]
	t := &Ticket{gate: g, lane: w.Lane, flow: l.flowOf(w.Caller, now), weight: w.Lane.weight(w.Bytes)}
	l.arrive(t.weight, now)
	t.flow.arrive(t.weight, now)
	// If both have room, whoever waits is held by the window of another caller.
	if g.hasRoom(w.Lane, now) && t.flow.isOpen() {
		g.admit(t, now)
		return t
	}
	t.ready = make(chan struct{})
	l.enqueue(t)
	return t
}

func (g *Gate) hasRoom(in Lane, now time.Time) bool {
	l := &g.lanes[in]
	lagging := l.inFlight > 0 && g.worked(now)-l.progress > MaxLag
	return l.isOpen() && (!lagging || in.revokes())
}

func (g *Gate) admit(t *Ticket, now time.Time) {
	l := &g.lanes[t.lane]
	t.admitted = now
	t.worked = g.worked(now)
	if l.inFlight == 0 {
		l.progress = t.worked
	}
	l.served = max(l.served, t.flow.served)
	t.flow.served = l.served // a caller cannot save up turns
	l.admit(t.weight)
	t.flow.admit(t.weight)
	if t.element != nil {
		l.dequeue(t)
		close(t.ready)
	}
}

// exemptFromShortage admits a write that has used half of its time, so that a shortage only delays it.
func (g *Gate) exemptFromShortage(t *Ticket) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	if t.element != nil && now.Before(g.shortageEnds) {
		g.admit(t, now)
	}
}

func (g *Gate) withdraw(t *Ticket) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if t.element == nil { // it was admitted at the same moment
		g.release(t, time.Now())
		return
	}
	l := &g.lanes[t.lane]
	l.dequeue(t)
	l.waiting -= t.weight
	t.flow.waiting -= t.weight
}

// Done ends a write. took is the time that applying it took, and retained are its bytes that count
// during a shortage of memory. Both are 0 if it failed.
func (t *Ticket) Done(took time.Duration, retained int) {
	g := t.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	m := measurement{weight: t.weight, latency: now.Sub(t.admitted), lag: g.worked(now) - t.worked}
	m.congested = m.lag > MaxLag || retained > 0 && now.Before(g.shortageEnds)
	g.lanes[t.lane].adjust(m, now)
	t.flow.adjust(m, now)
	t.flow.served += took
	hold := time.Duration(0)
	if retained > 0 { // smaller writes share a window, and so share its second
		hold = time.Duration(max(retained, Unit)) * time.Second / Unit
	}
	g.releaseBy(t, now.Add(hold), now)
}

// releaseBy releases a write at a time, or as soon as there is no shortage.
func (g *Gate) releaseBy(t *Ticket, latest, now time.Time) {
	wait := min(latest.Sub(now), g.shortageEnds.Sub(now))
	if wait <= 0 {
		g.release(t, now)
		return
	}
	time.AfterFunc(wait, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.releaseBy(t, latest, time.Now())
	})
}

func (g *Gate) release(t *Ticket, now time.Time) {
	l := &g.lanes[t.lane]
	l.inFlight -= t.weight
	t.flow.inFlight -= t.weight
	l.progress = g.worked(now)
	for l.isOpen() {
		next := l.next()
		if next == nil {
			return
		}
		g.admit(next, now)
	}
}

// Applying reports that the state machine begins or ends a batch of entries.
func (g *Gate) Applying(begins bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	g.work = g.worked(now)
	g.workingSince = time.Time{}
	if begins {
		g.workingSince = now
	}
}

// worked returns how long the state machine has worked in total.
func (g *Gate) worked(now time.Time) time.Duration {
	if g.workingSince.IsZero() {
		return g.work
	}
	return g.work + now.Sub(g.workingSince)
}

// ReportShortage says that a voter is low on memory. The report expires after a lease, so that a
// member that has failed slows nobody.
func (g *Gate) ReportShortage(lease time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.shortageEnds = time.Now().Add(lease)
}

// Waiting returns the number of writes that wait for admission.
func (g *Gate) Waiting() (n int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i := range g.lanes {
		for _, f := range g.lanes[i].queued {
			n += int64(f.tickets.Len())
		}
	}
	return n
}
