package writegate

import (
	"container/list"
	"maps"
	"time"
)

// Kind groups a caller's writes by what limits their work. Each kind is measured separately, so
// that the slow guards of a key delay neither its plain writes nor its revocations.
type Kind int

const (
	Small   Kind = iota // a few named relationships
	Medium              // below a Unit
	Bulk                // a part of a large change
	Reading             // it has guards, filters or a schema

	FilterRevocation
	GuardedRevocation
	BulkRevocation // as large as Bulk, but it never waits for a voter that lags

	kindCount
)

// IsBulk reports whether writes of this kind are always heavy.
func (k Kind) IsBulk() bool { return k == Bulk || k == BulkRevocation }

// isSized reports whether the size of a write limits its work.
func (k Kind) isSized() bool { return k == Small || k == Medium }

// weight returns the bytes that a write counts as.
func (k Kind) weight(size int) int {
	if k.isSized() {
		return max(size, 1)
	}
	return max(size, Unit)
}

// slowWrite is the time to apply a write above which its flow is heavy. A cheap write can take that
// long on a busy machine. That costs its flow one turn, which comes first, as it has used little time.
const slowWrite = MaxLag / 4

// flow has the writes of one caller and kind.
type flow struct {
	window
	caller    *caller
	kind      Kind
	slow      bool      // its last write was
	pauseEnds time.Time // at the latest, while a voter lags

	tickets list.List // that wait, oldest first
	waiting int       // their bytes

	served time.Duration // spent on its writes, but not less than on others when it was last idle
}

func (f *flow) isHeavy() bool { return f.kind.IsBulk() || f.slow }

func (f *flow) isIdle() bool { return f.inFlight == 0 && f.waiting == 0 }

// first returns the oldest waiting write, or nil.
func (f *flow) first() *Ticket {
	if f == nil || f.tickets.Len() == 0 {
		return nil
	}
	return f.tickets.Front().Value.(*Ticket)
}

// caller has a flow for each kind that it has used.
type caller [kindCount]*flow

func (c *caller) isExpired(now time.Time) bool {
	for _, f := range c {
		if f != nil && (!f.isIdle() || !now.After(f.expires)) {
			return false
		}
	}
	return true
}

// callers are those that have written recently.
type callers struct {
	byName  map[string]*caller
	sweepAt int // the number of callers at which the idle ones are removed
}

func (all *callers) flowOf(w Write, now time.Time) *flow {
	c := all.byName[w.Caller]
	if c == nil {
		all.sweep(now)
		c = &caller{}
		all.byName[w.Caller] = c
	}
	if c[w.Kind] == nil {
		c[w.Kind] = &flow{window: newWindow(), caller: c, kind: w.Kind}
	}
	return c[w.Kind]
}

func (all *callers) sweep(now time.Time) {
	if len(all.byName) < all.sweepAt {
		return
	}
	maps.DeleteFunc(all.byName, func(_ string, c *caller) bool { return c.isExpired(now) })
	const negligible = 64
	all.sweepAt = 2*len(all.byName) + negligible
}
