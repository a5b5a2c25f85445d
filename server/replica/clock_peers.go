package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

const (
	clockSampleEvery = time.Second
	clockSamplePause = 100 * time.Millisecond // between rounds that requests ask for
	clockSampleAge   = 10 * time.Second       // after which a silent voter no longer counts

	// undecidedSkew is tolerated when nothing shows which of two clocks is wrong, because
	// both members have to stop then.
	undecidedSkew = time.Minute
)

// clockSample bounds the base of a voter's clock. The voter read it between the request and
// the response, so a delay widens the interval but never moves it off the true value.
type clockSample struct {
	id               raft.ServerID
	earliest, latest time.Time
	taken            time.Duration
	deviationMs      *int64 // from its own peerClocks.agreed; nil if unknown
}

// offset returns the least amount by which a base is ahead of the sample.
func (s *clockSample) offset(base time.Time) time.Duration {
	return max(base.Sub(s.latest), 0) + min(base.Sub(s.earliest), 0)
}

// peerClocks is an immutable view of the other voters' clocks.
type peerClocks struct {
	alone, voter bool // this node is the only voter; it is a voter
	samples      []clockSample
	agreed       time.Time // base of the cluster's time when a majority last had one; zero if unknown
}

type clockVerdict struct {
	skew      time.Duration
	rejected  bool
	clocks    int  // of voters, that were compared
	tied      bool // exactly half of them contradict this one
	unanimous bool // none does
}

// judge compares a base with the median of the voters' clocks.
func (p *peerClocks) judge(base time.Time, limit time.Duration) clockVerdict {
	if len(p.samples) == 0 {
		return clockVerdict{}
	}
	offsets := make([]time.Duration, 0, maxExpect)
	if p.voter {
		offsets = append(offsets, 0)
	}
	for i := range p.samples {
		offsets = append(offsets, p.samples[i].offset(base))
	}
	slices.Sort(offsets)
	n := len(offsets)
	low, high := offsets[(n-1)/2], offsets[n/2]
	v := clockVerdict{skew: max(low, 0) + min(high, 0), clocks: n, unanimous: offsets[0] >= -limit && offsets[n-1] <= limit}
	v.rejected = v.skew.Abs() > limit
	if v.tied = !v.rejected && (low < -limit || high > limit); !v.tied {
		return v
	}
	for i := range p.samples {
		if s := &p.samples[i]; p.losesTie(base, s, limit) {
			v.skew, v.rejected = s.offset(base), true
		}
	}
	return v
}

// losesTie decides against the clock that has moved further from the last agreed time.
func (p *peerClocks) losesTie(base time.Time, s *clockSample, limit time.Duration) bool {
	apart := s.offset(base).Abs()
	if apart <= limit {
		return false
	}
	if p.agreed.IsZero() {
		return s.deviationMs != nil || apart > undecidedSkew
	}
	ours, theirs := base.Sub(p.agreed).Abs(), s.offset(p.agreed).Abs()
	if s.deviationMs != nil {
		theirs = (time.Duration(*s.deviationMs) * time.Millisecond).Abs()
	}
	if (ours - theirs).Abs() < apart/2 { // the deviations do not explain the difference
		return apart > undecidedSkew
	}
	return ours > theirs
}

// update publishes a changed copy of the view. change runs under mu.
func (w *wallClock) update(change func(*peerClocks)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := *w.peers.Load()
	p.samples = slices.Clone(p.samples)
	change(&p)
	w.peers.Store(&p)
	if len(p.samples) > 0 && !isClosed(w.sampled) {
		close(w.sampled)
	}
}

// watchClock compares clocks and acts on the result until the replica is closed.
func (r *Replica) watchClock() {
	var last ClockStatus
	for {
		r.compareClocks()
		s := r.clockStatus()
		r.logClockChange(last, s)
		last = s
		if r.node.established.Load() && r.usable() == nil {
			if err := r.leadByClock(s); err != nil && r.ctx.Err() == nil {
				r.complain("the leader could not act on a clock problem; retrying", "error", err)
			}
		}
		select {
		case <-time.After(clockSamplePause):
		case <-r.over:
			return
		}
		select {
		case <-time.After(clockSampleEvery - clockSamplePause):
		case <-r.wall.wake:
		case <-r.over:
			return
		}
	}
}

// leadByClock hands over leadership if the clock is rejected. Such a member may still win an
// election, because it may be the only one with the whole log, but it stamps no entry.
func (r *Replica) leadByClock(s ClockStatus) error {
	if w := r.wall; w.limit >= 0 && !w.peers.Load().alone && !isClosed(w.sampled) {
		return nil // entryTime would wait for a sample, which only this goroutine takes
	}
	if !s.Rejected {
		_, err := r.entryTime(r.ctx) // resets the time of an idle log
		return err
	}
	heir, err := r.bestSuccessor(r.ctx)
	if err != nil || heir.ID == "" {
		return err
	}
	return r.transferred(r.node.raft.LeadershipTransferToServer(heir.ID, heir.Address))
}

func (r *Replica) logClockChange(last, s ClockStatus) {
	log, tolerance := r.config.Logger, r.wall.tolerance()
	switch {
	case s.Rejected && !last.Rejected:
		log.Error("this node's clock differs from the cluster's; it refuses requests until the clock is corrected", "skew", s.Skew.String())
	case last.Rejected && !s.Rejected:
		log.Info("this node's clock agrees with the cluster's again")
	case last.warning(tolerance) == "" && s.warning(tolerance) != "":
		log.Warn("the clock may be wrong", "reason", s.warning(tolerance))
	}
}

// compareClocks samples every other voter once.
func (r *Replica) compareClocks() {
	w := r.wall
	if w.limit < 0 {
		return
	}
	voters := slices.DeleteFunc(slices.Clone(r.node.servers()), func(s raft.Server) bool { return s.Suffrage != raft.Voter })
	votes := func(id raft.ServerID) bool {
		return slices.ContainsFunc(voters, func(s raft.Server) bool { return s.ID == id })
	}
	w.update(func(p *peerClocks) {
		p.voter = votes(r.id)
		p.alone = p.voter && len(voters) == 1
		p.samples = slices.DeleteFunc(p.samples, func(s clockSample) bool { return !votes(s.id) })
	})
	var asked sync.WaitGroup
	for _, s := range voters {
		if s.ID != r.id {
			asked.Go(func() { r.sampleClock(s) })
		}
	}
	asked.Wait()
	w.update(func(p *peerClocks) {
		at := w.advance()
		// An isolated member keeps its samples, and with them its verdict.
		if recent := func(s clockSample) bool { return at.uptime-s.taken < clockSampleAge }; slices.ContainsFunc(p.samples, recent) {
			p.samples = slices.DeleteFunc(p.samples, func(s clockSample) bool { return !recent(s) })
		}
		v := p.judge(at.base(), w.limit)
		majority := v.clocks > len(voters)/2 && !v.tied
		if majority || p.alone {
			p.agreed = at.base().Add(-v.skew)
		}
		if majority && v.unanimous {
			w.confirmed = confirmedClock{base: at.base()}
		}
	})
}

func (r *Replica) sampleClock(of raft.Server) {
	w := r.wall
	sent := w.uptime()
	answer, err := r.askOne(r.ctx, string(r.node.link.places.of(of.ID, of.Address)), nil)
	if err != nil || answer.GetId() != string(of.ID) {
		return
	}
	received, theirs := w.uptime(), time.UnixMilli(answer.GetNowUnixMs())
	sample := clockSample{
		id: of.ID, earliest: theirs.Add(-received), latest: theirs.Add(time.Millisecond - sent),
		taken: received, deviationMs: answer.ClockDeviationMs,
	}
	w.update(func(p *peerClocks) {
		p.samples = append(slices.DeleteFunc(p.samples, func(s clockSample) bool { return s.id == of.ID }), sample)
	})
}

// describeClock adds this node's clock to its state.
func (r *Replica) describeClock(to *peerv1.StateResponse) {
	s, at := r.clockStatus(), r.wall.read()
	to.NowUnixMs, to.ClockWarning = at.wall.UnixMilli(), s.warning(r.wall.tolerance())
	if s.Rejected {
		to.ClockFault = "its clock is " + skewText(s.Skew, r.wall.limit)
	}
	if agreed := r.wall.peers.Load().agreed; !agreed.IsZero() {
		to.ClockDeviationMs = new(at.base().Sub(agreed).Milliseconds())
	}
}

// judgeOlderClock judges the clock of a member whose release does not do so itself.
func (r *Replica) judgeOlderClock(m *Member) {
	limit := r.wall.limit
	if m.MaxFormat < formatClocks && limit > 0 && m.ClockSkew.Abs()-m.RoundTrip > limit && r.ClockFault() == nil {
		m.clockFault = "its clock is " + skewText(m.ClockSkew, limit)
	}
}

// checkSuccessorClock refuses to transfer leadership to a member whose clock is rejected.
func (r *Replica) checkSuccessorClock(ctx context.Context, s raft.Server) error {
	if m, _ := r.askMember(ctx, s, nil); m.clockFault != "" {
		return refuse(ClusterState, "%s cannot lead: %s", s.ID, m.clockFault)
	}
	return nil
}
