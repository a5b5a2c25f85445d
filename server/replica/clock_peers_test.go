package replica

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/server/store"
)

const (
	week  = 7 * 24 * time.Hour
	month = 30 * 24 * time.Hour
	guest = "document:plan#viewer@user:guest"
)

// skewedClock runs like a real clock, and can be set.
type skewedClock struct{ skew atomic.Int64 }

func (c *skewedClock) now() time.Time      { return time.Now().Add(time.Duration(c.skew.Load())) }
func (c *skewedClock) set(d time.Duration) { c.skew.Store(int64(d)) }

func expiringIn(text string, d time.Duration) string {
	return fmt.Sprintf("%s[expiration:%s]", text, time.Now().Add(d).UTC().Format(time.RFC3339))
}

// foundWithClocks founds a cluster whose members have clocks of their own, by name.
func (g *group) foundWithClocks(n int) map[string]*skewedClock {
	g.commit = rareCommits
	clocks := map[string]*skewedClock{}
	for i := range n {
		c := g.config(fmt.Sprintf("n%d", i+1), n, []string{"n1:1", "n2:1", "n3:1"}[:n]...)
		clocks[c.Name] = &skewedClock{}
		c.Now = clocks[c.Name].now
		g.open(c)
	}
	propose(g.t, g.leader(), Proposal{Tx: schemaOf(testSchema)})
	propose(g.t, g.leader(), Proposal{Tx: touch(g.t, expiringIn(guest, week))})
	pause(g.t.Context(), 3*time.Second)
	return clocks
}

func wantClockRefusal(t *testing.T, r *Replica) {
	t.Helper()
	sn, read := r.Snapshot(t.Context(), Consistency{})
	if read == nil {
		sn.Close()
	}
	_, write := r.Propose(t.Context(), Proposal{})
	for i, err := range []error{read, write, r.Serving(), r.Lagging(0), r.Stale()} {
		if err == nil || !strings.Contains(err.Error(), "correct the clock") {
			t.Errorf("call %d with a wrong clock: %v", i, err)
		}
	}
}

func TestWrongClockIsRejected(t *testing.T) {
	for _, c := range []struct {
		members               int
		skew                  time.Duration
		leader, restart, lost bool
	}{
		{members: 3, skew: month, leader: true},
		{members: 3, skew: -month, leader: true},
		{members: 3, skew: month, restart: true},
		{members: 3, skew: -10 * time.Second},
		{members: 3, skew: month, leader: true, lost: true},
		{members: 2, skew: month, leader: true},
		{members: 2, skew: -month, restart: true},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			grouped(t, func(t *testing.T, g *group) {
				clocks := g.foundWithClocks(c.members)
				if c.lost {
					g.kill(g.follower())
					pause(t.Context(), 2*clockSampleAge)
				}
				wrong := g.follower()
				if c.leader {
					wrong = g.leader()
				}
				if c.restart {
					g.shut(wrong)
				}
				clocks[wrong.config.Name].set(c.skew)
				if c.restart {
					wrong = g.again(wrong)
				}
				wantClockRefusal(t, wrong)
				pause(t.Context(), expiryEvery+choresEvery)
				wantClockRefusal(t, wrong)

				leader := g.leader()
				if _, err := leader.TransferLeader(t.Context(), string(wrong.id)); err == nil {
					t.Error("the member with the wrong clock may lead")
				}
				members := leader.askMembers(t.Context(), nil).Members
				if slices.ContainsFunc(members, func(m Member) bool { return m.Reachable && m.Healthy == (m.ID == string(wrong.id)) }) {
					t.Errorf("only %s should be unhealthy: %+v", wrong.id, members)
				}
				if at := propose(t, leader, Proposal{}).Time; time.Since(at).Abs() > time.Second {
					t.Errorf("a write is dated %v", at)
				}
				clocks[wrong.config.Name].set(0)
				if !readable(t, wrong, guest) || wrong.store.Floor() != 0 {
					t.Error("the relationship or its history is gone")
				}
			})
		})
	}
}

func TestDelayIsNotSkew(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.foundWithClocks(3)
		g.ether.slow(findTimeout - 100*time.Millisecond) // in one direction only
		defer g.ether.heal()
		pause(t.Context(), 2*clockSampleAge)
		for name, r := range g.nodes {
			if s := r.clockStatus(); s != (ClockStatus{}) {
				t.Errorf("%s: %+v", name, s)
			}
		}
	})
}

func TestAllClocksAreSet(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		clocks := g.foundWithClocks(3)
		for _, skew := range []time.Duration{month, 0} {
			for _, c := range clocks {
				c.set(skew)
			}
			pause(t.Context(), 5*time.Second)
			r := g.follower()
			if s := r.clockStatus(); s.Rejected || s.Unconfirmed != 0 || s.LogAhead != 0 {
				t.Errorf("at %v: %+v", skew, s)
			}
			if at := propose(t, r, Proposal{Tx: store.Transaction{Actor: "anne"}}).Time; (time.Until(at) - skew).Abs() > time.Second {
				t.Errorf("at %v a write is dated %v", skew, at)
			}
		}
		g.same()
	})
}

func TestClockTies(t *testing.T) {
	base := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		apart     time.Duration
		agreed    time.Time
		deviation *int64
		rejected  bool
	}{
		"founders":              {month, time.Time{}, nil, true},
		"we are new":            {20 * time.Second, time.Time{}, new(int64), true},
		"they are new":          {month, base, nil, false},
		"we restarted":          {month, base.Add(-time.Hour), new(month.Milliseconds()), false},
		"a little drift":        {20 * time.Second, base, new(int64), false},
		"much unexplained skew": {time.Hour, base, new(int64), true},
	} {
		theirs := base.Add(c.apart)
		p := peerClocks{voter: true, agreed: c.agreed, samples: []clockSample{{earliest: theirs, latest: theirs, deviationMs: c.deviation}}}
		if v := p.judge(base, DefaultMaxClockSkew); v.rejected != c.rejected || !v.tied {
			t.Errorf("%s: %+v", name, v)
		}
	}
}
