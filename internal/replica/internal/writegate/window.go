package writegate

import "time"

const (
	// Unit is the smallest window, in bytes.
	Unit = 128 << 10
	// MaxLag is the work ahead of a write above which a window shrinks.
	MaxLag = 200 * time.Millisecond

	initialUnits = 2 // one write is replicated while another is applied

	// The largest window allows a thousand Units a second at the measured commit latency, within these limits.
	fastCommitUnits = 16
	slowCommitUnits = 128
)

// window limits the bytes in flight of a flow, or of several.
type window struct {
	size     int
	inFlight int
	work     time.Duration // that its writes have taken in total
	expires  time.Time     // after which the measurements behind size are outdated
}

func newWindow() window { return window{size: initialUnits * Unit} }

func (w *window) isOpen() bool { return w.inFlight < w.size }

// expire shrinks an unused window, because earlier cheap writes say nothing about a new burst.
func (w *window) expire(now time.Time) {
	if now.After(w.expires) {
		w.size = min(w.size, max(initialUnits*Unit, w.inFlight))
	}
}

// share is the place of one write in a window.
type share struct {
	window     *window
	workBefore time.Duration // window.work at its admission
}

func (w *window) admit(weight int) share {
	w.inFlight += weight
	return share{window: w, workBefore: w.work}
}

// measurement describes a write that has ended.
type measurement struct {
	weight  int
	took    time.Duration // to apply it
	latency time.Duration // since its admission
	lag     time.Duration // for which the state machine worked meanwhile, on anybody's writes
}

// release ends a write, and adjusts the window. waiting are the bytes that may be waiting for it.
func (s share) release(m measurement, congested bool, waiting int, now time.Time) {
	w := s.window
	w.work += m.took
	demand := w.inFlight + waiting
	switch {
	case congested || w.work-s.workBefore > MaxLag:
		w.size = Unit
	case 2*demand >= w.size:
		commitLatency := m.latency - m.lag
		units := min(max(int(commitLatency.Milliseconds()), fastCommitUnits), slowCommitUnits)
		w.size = min(w.size+m.weight, 2*demand, units*Unit)
		w.expires = now.Add(2 * m.latency)
	}
	w.inFlight -= m.weight
}
