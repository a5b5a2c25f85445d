package writegate

import (
	"container/list"
	"context"
	"slices"
	"sync"
	"time"
)

// Write describes a write that asks for admission.
type Write struct {
	Caller string
	Kind   Kind
	Bytes  int

	// Hold is the minimum time that the write waits in its place. See Order in the package comment.
	Hold time.Duration
}

// Gate admits writes. It is safe for concurrent use.
type Gate struct {
	rounds rounds

	mu       sync.Mutex
	callers  callers
	shortage shortage
	lagEnds  time.Time // see ReportLag
	inFlight int       // writes

	heavy, light, revocations window // shared by flows; see sharedWindow

	arrivals uint64
	queued   []*flow // those with waiting writes
	waiting  int     // the bytes of those writes
	entering *Ticket // it has waited, and is admitted, but is not yet in the log
	wake     *time.Timer

	served    time.Duration // of the flow that was admitted last
	heavyRest time.Time     // until which heavy writes wait for light ones

	work         time.Duration // of the state machine, before workingSince
	workingSince time.Time     // zero while it is idle
}

// New returns a gate with nothing in flight.
func New() *Gate {
	return &Gate{callers: callers{byName: map[string]*caller{}}, heavy: newWindow(), light: newWindow(), revocations: newWindow()}
}

// Ticket is the place of one write.
type Ticket struct {
	gate    *Gate
	flow    *flow
	weight  int
	number  uint64 // in the order of arrival
	arrived time.Time
	hold    time.Duration

	element *list.Element // while it waits
	ready   chan struct{} // closed when it is admitted; nil if it never waited
	due     time.Time     // after which no report of a voter holds it back; zero for never

	admitted    time.Time
	worked      time.Duration // Gate.worked at that time
	own, shared share         // shared has no window if the flow needed none
}

// Admit waits for the turn of a write, and fails only if ctx ends. The caller must then call Appended
// after Append has given the write its place, and Done in any case.
//
// The wait needs no limit of its own: writes in flight end when they are applied, and fail when
// leadership is lost or the disk stalls.
func (g *Gate) Admit(ctx context.Context, w Write) (*Ticket, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	t := g.arrive(w, deadline)
	if t.ready == nil {
		return t, nil
	}
	select {
	case <-t.ready:
		return t, nil
	case <-ctx.Done():
		g.withdraw(t)
		return nil, ctx.Err()
	}
}

func (g *Gate) arrive(w Write, deadline time.Time) *Ticket {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	t := g.newTicket(w, now)
	if g.admitsAtOnce(t, now) {
		g.admit(t, now)
		return t
	}
	g.enqueue(t)
	if !deadline.IsZero() {
		t.setDue(deadline)
	}
	g.admitNext(now)
	return t
}

// TryAdmit is Admit without waiting. If the write would have to wait, it returns nil and keeps no place.
func (g *Gate) TryAdmit(w Write) *Ticket {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	t := g.newTicket(w, now)
	if !g.admitsAtOnce(t, now) {
		return nil
	}
	g.admit(t, now)
	return t
}

func (g *Gate) newTicket(w Write, now time.Time) *Ticket {
	f := g.callers.flowOf(w, now)
	if f.isIdle() { // being idle earns no credit
		f.served = max(f.served, g.served)
	}
	f.expire(now)
	if shared := g.sharedWindow(f); shared != nil {
		shared.expire(now)
	}
	g.arrivals++
	return &Ticket{gate: g, flow: f, weight: w.Kind.weight(w.Bytes), number: g.arrivals, arrived: now, hold: w.Hold}
}

func (g *Gate) admitsAtOnce(t *Ticket, now time.Time) bool {
	return t.hold == 0 && len(g.queued) == 0 && g.entering == nil && !g.isBehind(now) && g.hasRoom(t.flow) && !now.Before(g.heldUntil(t))
}

func (g *Gate) enqueue(t *Ticket) {
	f := t.flow
	if f.tickets.Len() == 0 {
		g.queued = append(g.queued, f)
	}
	t.ready = make(chan struct{})
	t.element = f.tickets.PushBack(t)
	f.waiting += t.weight
	g.waiting += t.weight
}

func (g *Gate) dequeue(t *Ticket) {
	f := t.flow
	f.tickets.Remove(t.element)
	t.element = nil
	f.waiting -= t.weight
	g.waiting -= t.weight
	if f.tickets.Len() == 0 {
		at := slices.Index(g.queued, f)
		g.queued = slices.Delete(g.queued, at, at+1)
	}
}

func (g *Gate) admit(t *Ticket, now time.Time) {
	f := t.flow
	t.admitted = now
	t.worked = g.worked(now)
	t.own = f.admit(t.weight)
	if shared := g.sharedWindow(f); shared != nil {
		t.shared = shared.admit(t.weight)
	}
	g.inFlight++
	g.served = max(g.served, f.served)
	f.served = g.served // a caller cannot save up turns
}

func (g *Gate) withdraw(t *Ticket) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	if t.element != nil {
		g.dequeue(t)
	} else { // it was admitted at the same moment
		t.forget()
	}
	g.admitNext(now)
}

// Appended reports that the write has its place in the log, so that the next one may follow.
func (t *Ticket) Appended() {
	if t.ready == nil {
		return
	}
	g := t.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.entering == t {
		g.entering = nil
		g.admitNext(time.Now())
	}
}

// Failed ends a write that was not applied here, and so has measured nothing.
func (t *Ticket) Failed() { t.gate.withdraw(t) }

func (t *Ticket) forget() {
	t.own.window.inFlight -= t.weight
	if t.shared.window != nil {
		t.shared.window.inFlight -= t.weight
	}
	t.leave()
}

func (t *Ticket) leave() {
	g := t.gate
	g.inFlight--
	if g.entering == t {
		g.entering = nil
	}
}

// Done ends a write. took is the time that applying it took, and retained are its bytes that count
// during a shortage of memory.
func (t *Ticket) Done(took time.Duration, retained int) {
	g := t.gate
	f := t.flow
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	throttled := retained > 0 && g.shortage.lasts(now)
	if throttled {
		g.shortage.charge(f.kind, retained, now)
	}
	m := measurement{weight: t.weight, took: took, latency: now.Sub(t.admitted), lag: g.worked(now) - t.worked}
	t.own.release(m, throttled, f.waiting, now)
	if shared := t.shared.window; shared != nil {
		t.shared.release(m, shared == &g.heavy && (throttled || m.lag > MaxLag), g.waiting, now)
	}
	f.served += took
	f.pauseEnds = later(f.pauseEnds, now.Add(min(lagPauseFactor*took, maxLagPause)))
	f.slow = took > slowWrite && !f.kind.isSized()
	if f.isHeavy() {
		g.heavyRest = later(g.heavyRest, now.Add(took))
	}
	t.leave()
	g.admitNext(now)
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
	} else {
		g.admitNext(now)
	}
}

// worked returns how long the state machine has worked in total.
func (g *Gate) worked(now time.Time) time.Duration {
	if g.workingSince.IsZero() {
		return g.work
	}
	return g.work + now.Sub(g.workingSince)
}

// Waiting returns the number of writes that wait for admission.
func (g *Gate) Waiting() (n int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, f := range g.queued {
		n += int64(f.tickets.Len())
	}
	return n
}
