package writegate

import (
	"container/list"
	"maps"
	"slices"
	"time"
)

// Lane groups writes by what limits their work, and by whether they revoke.
type Lane int

const (
	Small   Lane = iota // a few relationships
	Medium              // below a Unit
	Bulk                // a part of a large change
	Reading             // it has guards, filters or a schema

	NamedRevocation
	FilterRevocation
	GuardedRevocation

	laneCount
)

func (l Lane) revokes() bool { return l >= NamedRevocation }

// weight returns the bytes that a write counts as.
func (l Lane) weight(size int) int {
	if l == Small || l == Medium || l == NamedRevocation {
		return max(size, 1)
	}
	return max(size, Unit)
}

type lane struct {
	window
	progress time.Duration // Gate.worked when a write last ended, or when the lane was last empty

	flows   map[string]*flow
	queued  []*flow       // those with waiting writes
	served  time.Duration // of the flow that was admitted last
	sweepAt int           // the number of flows at which the idle ones are removed
}

// flow has the writes of one caller in one lane.
type flow struct {
	window
	tickets list.List     // that wait, oldest first
	served  time.Duration // spent on its writes
}

// flowOf returns the flow for a caller's next write.
func (l *lane) flowOf(caller string, now time.Time) *flow {
	f := l.flows[caller]
	if f == nil {
		l.sweep(now)
		f = &flow{window: newWindow()}
		l.flows[caller] = f
	}
	if f.demand() == 0 { // being idle earns no credit
		f.served = max(f.served, l.served)
	}
	return f
}

func (l *lane) sweep(now time.Time) {
	if len(l.flows) < l.sweepAt {
		return
	}
	maps.DeleteFunc(l.flows, func(_ string, f *flow) bool { return f.demand() == 0 && now.After(f.expires) })
	const negligible = 64
	l.sweepAt = 2*len(l.flows) + negligible
}

func (l *lane) enqueue(t *Ticket) {
	if t.flow.tickets.Len() == 0 {
		l.queued = append(l.queued, t.flow)
	}
	t.element = t.flow.tickets.PushBack(t)
}

// dequeue also moves the flow to the end, so that flows of equal service alternate.
func (l *lane) dequeue(t *Ticket) {
	t.flow.tickets.Remove(t.element)
	t.element = nil
	at := slices.Index(l.queued, t.flow)
	l.queued = slices.Delete(l.queued, at, at+1)
	if t.flow.tickets.Len() > 0 {
		l.queued = append(l.queued, t.flow)
	}
}

// next returns the waiting write whose turn it is; nil if no caller's window has room.
func (l *lane) next() *Ticket {
	var first *flow
	for _, f := range l.queued {
		if f.isOpen() && (first == nil || f.served < first.served) {
			first = f
		}
	}
	if first == nil {
		return nil
	}
	return first.tickets.Front().Value.(*Ticket)
}
