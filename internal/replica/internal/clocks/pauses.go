package clocks

import (
	"sync"
	"time"
)

const (
	// minPause is the time without a sign of life that counts as a pause. A busy process does not reach
	// it, because Go runs a goroutine whose timer has fired before those that are queued.
	minPause       = 2 * time.Second
	signOfLifeTick = minPause / 4

	// What was sent during a pause waits in the sockets, and looks like a new request when it is read.
	// That backlog has been read after minBacklog, once no write has arrived for backlogQuiet, and at
	// the latest after maxBacklog.
	minBacklog   = 500 * time.Millisecond
	backlogQuiet = 100 * time.Millisecond
	maxBacklog   = 2 * time.Second
)

// Pauses notices that the process or its machine was paused, and recognizes the requests that may
// have been sent before it resumed.
type Pauses struct {
	elapsed func() time.Duration

	mu      sync.Mutex
	running bool          // Run has given its first sign of life
	alive   time.Duration // the last sign of life, by elapsed
	length  time.Duration // of the last pause; 0 if there was none
	resumed time.Time     // its end
	drained time.Time     // the end of its backlog, which is at most maxBacklog after resumed
}

// NewPauses takes a clock that continues during a pause. The time before Run is no pause.
func NewPauses(elapsed func() time.Duration) *Pauses { return &Pauses{elapsed: elapsed} }

// Run gives signs of life until stop is closed. It does nothing else, so that nothing can block it.
func (p *Pauses) Run(stop <-chan struct{}) {
	tick := time.NewTicker(signOfLifeTick)
	defer tick.Stop()
	for {
		p.mu.Lock()
		p.noteLife()
		p.running = true
		p.mu.Unlock()
		select {
		case <-tick.C:
		case <-stop:
			return
		}
	}
}

// noteLife requires mu.
func (p *Pauses) noteLife() {
	now := p.elapsed()
	if gap := now - p.alive; p.running && gap >= minPause {
		p.length = gap
		p.resumed = time.Now()
		p.drained = p.resumed.Add(minBacklog)
	}
	p.alive = now
}

// Delayed returns the length of the pause that may have delayed a request, or 0. It notices that pause
// itself, because after one, requests can run before Run does.
func (p *Pauses) Delayed(arrived time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.noteLife()
	if !arrived.Before(p.drained) {
		return 0
	}
	backlog := max(p.drained.Sub(p.resumed), arrived.Sub(p.resumed)+backlogQuiet)
	p.drained = p.resumed.Add(min(backlog, maxBacklog))
	return p.length
}
