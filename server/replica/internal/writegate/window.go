package writegate

import "time"

const (
	// Unit is the smallest window, in bytes.
	Unit = 128 << 10
	// MaxLag is the apply lag above which a window shrinks.
	MaxLag = 200 * time.Millisecond

	initialUnits = 2 // one write is replicated while another is applied

	// The largest window allows a thousand Units a second at the measured commit latency, within these limits.
	fastCommitUnits = 16
	slowCommitUnits = 128
)

// window limits the bytes in flight of a lane, or of a caller in it.
type window struct {
	size     int
	inFlight int
	waiting  int
	expires  time.Time // after which the measurements behind size are outdated
}

func newWindow() window { return window{size: initialUnits * Unit} }

func (w *window) isOpen() bool { return w.inFlight < w.size }

func (w *window) demand() int { return w.inFlight + w.waiting }

// arrive counts a write as waiting. Earlier cheap writes say nothing about a new burst.
func (w *window) arrive(weight int, now time.Time) {
	if now.After(w.expires) {
		w.size = min(w.size, max(initialUnits*Unit, w.inFlight))
	}
	w.waiting += weight
}

func (w *window) admit(weight int) {
	w.waiting -= weight
	w.inFlight += weight
}

// measurement describes a write that has ended.
type measurement struct {
	weight       int
	latency, lag time.Duration
	congested    bool
}

// adjust is called while the write still counts as in flight.
func (w *window) adjust(m measurement, now time.Time) {
	switch {
	case m.congested:
		w.size = Unit
	case 2*w.demand() >= w.size:
		commitLatency := m.latency - m.lag
		units := min(max(int(commitLatency.Milliseconds()), fastCommitUnits), slowCommitUnits)
		w.size = min(w.size+m.weight, 2*w.demand(), units*Unit)
		w.expires = now.Add(2 * m.latency)
	}
}
