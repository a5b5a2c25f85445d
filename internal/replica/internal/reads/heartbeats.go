package reads

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// heartbeatBackoff keeps reads from dialing a dead voter continuously.
	heartbeatBackoff = 50 * time.Millisecond

	// sampleEvery is how often a busy leader asks a voter that it does not prefer, to notice when
	// that voter has become the faster one.
	sampleEvery = 100 * time.Millisecond

	// failedLatency ranks a voter last until it confirms a read again.
	failedLatency = time.Duration(math.MaxInt64 / 2)
)

// heartbeats are the senders of the heartbeats that confirm reads, one for each
// voter. Its lock is taken before that of a sender.
type heartbeats struct {
	send func(to raft.Server, term uint64) (inTerm bool, err error)

	mu      sync.Mutex
	senders []*heartbeatSender
	closed  bool
	running sync.WaitGroup
}

// ranked returns the senders to some voters, the fastest first. It stops those to servers that are no
// longer members with that address and role, and those of earlier terms, which may be blocked on dead
// connections.
func (h *heartbeats) ranked(members, voters []raft.Server, term uint64) []*heartbeatSender {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return nil
	}
	h.senders = slices.DeleteFunc(h.senders, func(s *heartbeatSender) bool {
		obsolete := s.term < term || !slices.Contains(members, s.to)
		if obsolete {
			s.stop()
		}
		return obsolete
	})
	ranked := make([]*heartbeatSender, len(voters))
	for i, voter := range voters {
		ranked[i] = h.senderTo(voter, term)
	}
	now := time.Now()
	slices.SortStableFunc(ranked, func(a, b *heartbeatSender) int {
		return cmp.Compare(a.expectedLatency(now), b.expectedLatency(now))
	})
	return ranked
}

// senderTo requires mu.
func (h *heartbeats) senderTo(voter raft.Server, term uint64) *heartbeatSender {
	for _, s := range h.senders {
		if s.to == voter && s.term == term {
			return s
		}
	}
	s := &heartbeatSender{to: voter, term: term, wake: make(chan struct{}, 1)}
	h.senders = append(h.senders, s)
	h.running.Go(func() { s.run(h.send) })
	return s
}

func (h *heartbeats) close() {
	h.mu.Lock()
	h.closed = true
	for _, s := range h.senders {
		s.stop()
	}
	h.senders = nil
	h.mu.Unlock()
	h.running.Wait()
}

// heartbeatSender sends the heartbeats to one voter in one term, one at a time. Each heartbeat
// answers the confirmations that asked before it was sent.
type heartbeatSender struct {
	to   raft.Server
	term uint64
	wake chan struct{}

	mu       sync.Mutex
	waiting  []chan<- bool // for the next heartbeat
	stopped  bool
	inFlight bool
	sent     time.Time     // when the last heartbeat was
	latency  time.Duration // of recent heartbeats; 0 before the first
}

// ask has at most one answer sent: whether the voter is in the term. The channel must have room for it.
func (s *heartbeatSender) ask(answers chan<- bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		answers <- false
		return
	}
	s.waiting = append(s.waiting, answers)
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// withdraw forgets a confirmation that has ended, so that none accumulate behind a paused voter.
func (s *heartbeatSender) withdraw(answers chan<- bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = slices.DeleteFunc(s.waiting, func(c chan<- bool) bool { return c == answers })
}

// stop must be called at most once.
func (s *heartbeatSender) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	for _, answers := range s.waiting {
		answers <- false
	}
	s.waiting = nil
	close(s.wake)
}

// expectedLatency grows while a heartbeat is unanswered, so a paused voter soon ranks last.
func (s *heartbeatSender) expectedLatency(now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inFlight {
		return max(s.latency, now.Sub(s.sent))
	}
	return s.latency
}

func (s *heartbeatSender) needsSample() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.inFlight && time.Since(s.sent) >= sampleEvery
}

func (s *heartbeatSender) run(send func(raft.Server, uint64) (bool, error)) {
	for range s.wake {
		waiting := s.begin()
		if len(waiting) == 0 {
			continue
		}
		inTerm, err := send(s.to, s.term)
		s.finish(inTerm)
		for _, answers := range waiting {
			answers <- inTerm
		}
		if err != nil {
			time.Sleep(heartbeatBackoff)
		}
	}
}

// begin takes the confirmations that the next heartbeat answers.
func (s *heartbeatSender) begin() []chan<- bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	waiting := s.waiting
	s.waiting = nil
	if len(waiting) > 0 {
		s.inFlight = true
		s.sent = time.Now()
	}
	return waiting
}

// finish updates the latency. One response at most doubles it, so that a short pause of a near voter
// does not make the leader prefer a distant one.
func (s *heartbeatSender) finish(inTerm bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inFlight = false
	took := time.Since(s.sent)
	switch {
	case !inTerm:
		s.latency = failedLatency
	case s.latency == 0:
		s.latency = took
	default:
		s.latency = min(took, 2*s.latency)
	}
}
