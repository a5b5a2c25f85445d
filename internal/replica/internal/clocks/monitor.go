package clocks

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Monitor compares a Wall with the clocks of the other voters.
type Monitor struct {
	Wall   *Wall
	Self   raft.ServerID
	Logger *slog.Logger

	ResetVersion int // see Wall.Warning

	Members  func() []raft.Server
	ReadTime func(raft.Server) (_ time.Time, answered bool) // asks a member for its wall clock
	LogAhead func() time.Duration                           // see Wall.Status

	// HasExpirations reports whether a dispute would affect checks.
	HasExpirations func() bool

	// Compared is called after each comparison, before Wall.Outvoted changes. An outvoted leader can then
	// still send the messages that transfer its leadership.
	Compared func(outvoted bool)
}

// Run compares the clocks at intervals, and on request, until stop is closed.
func (m *Monitor) Run(stop <-chan struct{}) {
	var last Status
	for {
		m.compare()
		status := m.Wall.Status(m.LogAhead())
		m.logChange(last, status)
		last = status
		m.predictRefusals()
		outvoted := m.Wall.verdict().outvoted
		m.Compared(outvoted)
		m.Wall.outvoted.Store(outvoted)
		select {
		case <-time.After(samplePause):
		case <-stop:
			return
		}
		select {
		case <-time.After(SampleEvery - samplePause):
		case <-m.Wall.wake:
		case <-stop:
			return
		}
	}
}

// predictRefusals makes an outvoted node unready before a check has to fail.
func (m *Monitor) predictRefusals() {
	if !m.Wall.verdict().disputed {
		m.Wall.refused.Store(false)
	} else if m.HasExpirations() {
		m.Wall.refused.Store(true)
	}
}

func (m *Monitor) logChange(last, s Status) {
	warning := m.Wall.Warning(s, m.ResetVersion)
	switch {
	case s.Rejected && !last.Rejected:
		m.Logger.Error("this node's clock has no majority; it refuses requests that depend on time until the clocks agree", "skew", s.Skew.String())
	case last.Rejected && !s.Rejected:
		m.Logger.Info("this node's clock agrees with the cluster's again")
	case m.Wall.Warning(last, m.ResetVersion) == "" && warning != "":
		m.Logger.Warn("the clock may be wrong", "reason", warning)
	}
}

// compare samples every other voter once.
func (m *Monitor) compare() {
	w := m.Wall
	if w.limit < 0 {
		return
	}
	voters := slices.DeleteFunc(slices.Clone(m.Members()), func(s raft.Server) bool { return s.Suffrage != raft.Voter })
	votes := func(id raft.ServerID) bool {
		return slices.ContainsFunc(voters, func(s raft.Server) bool { return s.ID == id })
	}
	w.update(func(p *voterClocks) {
		p.voter = votes(m.Self)
		p.voters = len(voters)
		p.alone = p.voter && len(voters) == 1
		p.samples = slices.DeleteFunc(p.samples, func(s sample) bool { return !votes(s.id) })
	})
	var asked sync.WaitGroup
	for _, s := range voters {
		if s.ID != m.Self {
			asked.Go(func() { m.sample(s) })
		}
	}
	asked.Wait()
	w.update(func(p *voterClocks) {
		at := w.advance()
		// An isolated member keeps its samples, and with them its verdict.
		recent := func(s sample) bool { return at.Uptime-s.taken < SampleAge }
		if slices.ContainsFunc(p.samples, recent) {
			p.samples = slices.DeleteFunc(p.samples, func(s sample) bool { return !recent(s) })
		}
		v := p.compare(at.base(), w.limit)
		if v.supported {
			p.agreed = at.base().Add(-v.skew)
		}
		if v.supported && v.unanimous {
			w.confirmed = confirmedClock{base: at.base()}
		}
	})
}

func (m *Monitor) sample(of raft.Server) {
	sent := m.Wall.Uptime()
	theirs, answered := m.ReadTime(of)
	if !answered {
		return
	}
	received := m.Wall.Uptime()
	taken := sample{id: of.ID, earliest: theirs.Add(-received), latest: theirs.Add(time.Millisecond - sent), taken: received}
	m.Wall.update(func(p *voterClocks) {
		p.samples = append(slices.DeleteFunc(p.samples, func(s sample) bool { return s.id == of.ID }), taken)
	})
}

// update publishes a changed copy of the view. change runs under mu.
func (w *Wall) update(change func(*voterClocks)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := *w.voters.Load()
	p.samples = slices.Clone(p.samples)
	change(&p)
	w.voters.Store(&p)
	if len(p.samples) > 0 && !w.isSampled() {
		close(w.sampled)
	}
}
