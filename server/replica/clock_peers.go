package replica

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
	"github.com/pemba-authz/pemba/server/replica/internal/replicaerr"
)

const (
	clockSampleEvery = time.Second
	clockSamplePause = 100 * time.Millisecond // between rounds that requests ask for
	clockSampleAge   = 10 * time.Second       // after which a silent voter no longer counts
)

// clockSample bounds the base of a voter's clock. The voter read it between the request and
// the response, so a delay widens the interval but never moves it off the true value.
type clockSample struct {
	id               raft.ServerID
	earliest, latest time.Time
	taken            time.Duration
}

// offset returns the least amount by which a base is ahead of the sample.
func (s *clockSample) offset(base time.Time) time.Duration {
	return max(base.Sub(s.latest), 0) + min(base.Sub(s.earliest), 0)
}

// peerClocks is an immutable view of the other voters' clocks.
type peerClocks struct {
	alone, voter bool // this node is the only voter; it is a voter
	voters       int
	samples      []clockSample
	agreed       time.Time // base of the cluster's time when a majority last supported this clock; zero after a start
}

type clockVerdict struct {
	skew      time.Duration // from the median; if the clock is disputed, from the furthest voter
	supported bool          // a majority of all voters is within the limit
	unanimous bool          // no voter is beyond it
	disputed  bool          // neither
	outvoted  bool          // it is disputed, and the other voters have a majority for another time
}

// judge compares a base with the voters' clocks.
func (p *peerClocks) judge(base time.Time, limit time.Duration) clockVerdict {
	if len(p.samples) == 0 {
		return clockVerdict{}
	}
	offsets := make([]time.Duration, 0, maxExpect)
	for i := range p.samples {
		offsets = append(offsets, p.samples[i].offset(base))
	}
	if p.voter {
		offsets = append(offsets, 0)
	}
	n, others, near := len(offsets), offsets[:len(p.samples)], countNear(offsets, 0, limit)
	v := clockVerdict{supported: near > p.voters/2, unanimous: near == n}
	if v.disputed = !v.supported && !v.unanimous; v.disputed {
		v.skew = slices.MaxFunc(others, func(a, b time.Duration) int { return cmp.Compare(a.Abs(), b.Abs()) })
		v.outvoted = slices.ContainsFunc(others, func(o time.Duration) bool { return countNear(others, o, limit) > p.voters/2 })
		return v
	}
	slices.Sort(offsets)
	v.skew = max(offsets[(n-1)/2], 0) + min(offsets[n/2], 0)
	return v
}

func countNear(offsets []time.Duration, to, limit time.Duration) (n int) {
	for _, o := range offsets {
		if (o - to).Abs() <= limit {
			n++
		}
	}
	return n
}

// fallbackTime dates the entries of a disputed leader. It decides no expiration, but must not
// move the log's time into the future: it continues the last agreed time, or else is the
// earliest of the clocks.
func (p *peerClocks) fallbackTime(at clockReading) time.Time {
	if !p.agreed.IsZero() {
		return p.agreed.Add(at.uptime)
	}
	var ahead time.Duration
	for i := range p.samples {
		ahead = max(ahead, p.samples[i].offset(at.base()))
	}
	return at.wall.Add(-ahead)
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
		r.predictRefusals()
		outvoted := r.wall.verdict().outvoted
		if r.node.established.Load() && r.usable() == nil {
			if err := r.leadByClock(outvoted); err != nil && r.ctx.Err() == nil {
				r.complain("the leader could not act on a clock problem; retrying", "error", err)
			}
		}
		r.wall.outvoted.Store(outvoted) // after the transfer, which needs raft messages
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

// leadByClock transfers the leadership of an outvoted member, and resets the time of an idle log.
func (r *Replica) leadByClock(outvoted bool) error {
	if w := r.wall; w.limit >= 0 && !w.peers.Load().alone && !isClosed(w.sampled) {
		return nil
	}
	if !outvoted {
		return r.resetLogTime(r.ctx)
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
		log.Error("this node's clock has no majority; it refuses requests that depend on time until the clocks agree", "skew", s.Skew.String())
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
		p.voter, p.voters = votes(r.id), len(voters)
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
		if v.supported {
			p.agreed = at.base().Add(-v.skew)
		}
		if v.supported && v.unanimous {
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
	sample := clockSample{id: of.ID, earliest: theirs.Add(-received), latest: theirs.Add(time.Millisecond - sent), taken: received}
	w.update(func(p *peerClocks) {
		p.samples = append(slices.DeleteFunc(p.samples, func(s clockSample) bool { return s.id == of.ID }), sample)
	})
}

// describeClock adds this node's clock to its state.
func (r *Replica) describeClock(to *peerv1.StateResponse) {
	s, at := r.clockStatus(), r.wall.read()
	to.NowUnixMs, to.ClockWarning = at.wall.UnixMilli(), s.warning(r.wall.tolerance())
	if v := r.wall.verdict(); v.disputed {
		to.ClockFault = "it refuses requests that depend on time: its clock is " + v.text(r.wall.limit)
	}
}

// judgeOlderClock judges the clock of a member whose release does not do so itself.
func (r *Replica) judgeOlderClock(m *Member) {
	limit := r.wall.limit
	if m.MaxFormat < formatClocks && limit > 0 && m.ClockSkew.Abs()-m.RoundTrip > limit && r.ClockFault() == nil {
		m.clockFault = "its clock is " + clockVerdict{skew: m.ClockSkew, outvoted: true}.text(limit)
	}
}

// checkSuccessorClock refuses to transfer leadership to a member whose clock is disputed.
func (r *Replica) checkSuccessorClock(ctx context.Context, s raft.Server) error {
	if m, _ := r.askMember(ctx, s, nil); m.clockFault != "" {
		return replicaerr.Refuse(ClusterState, "%s cannot lead: %s", s.ID, m.clockFault)
	}
	return nil
}
