package replica

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica/internal/clocks"
	"github.com/pemba-authz/pemba/internal/store"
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
	walls := map[string]*skewedClock{}
	for i := range n {
		c := g.config(fmt.Sprintf("n%d", i+1), n, []string{"n1:1", "n2:1", "n3:1"}[:n]...)
		walls[c.Name] = &skewedClock{}
		c.Now = walls[c.Name].now
		g.open(c)
	}
	propose(g.t, g.leader(), Proposal{Tx: schemaOf(testSchema)})
	propose(g.t, g.leader(), Proposal{Tx: touch(g.t, expiringIn(guest, week))})
	pause(g.t.Context(), 3*time.Second)
	return walls
}

func wantClockRefusal(t *testing.T, r *Replica) {
	t.Helper()
	sn, read := r.Snapshot(t.Context(), Consistency{})
	if read == nil {
		sn.Close()
	}
	_, write := r.Propose(t.Context(), Proposal{})
	for i, err := range []error{read, write} {
		if err == nil || !strings.Contains(err.Error(), "depend on time") {
			t.Errorf("call %d with a wrong clock: %v", i, err)
		}
	}
}

func TestWrongClockIsRejected(t *testing.T) {
	for _, c := range []struct {
		skew            time.Duration
		leader, restart bool
	}{
		{skew: month, leader: true},
		{skew: -month, leader: true},
		{skew: month, restart: true},
		{skew: -10 * time.Second},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			grouped(t, func(t *testing.T, g *group) {
				walls := g.foundWithClocks(3)
				wrong := g.follower()
				if c.leader {
					wrong = g.leader()
				}
				if c.restart {
					g.shut(wrong)
				}
				walls[wrong.config.Name].set(c.skew)
				if c.restart {
					wrong = g.again(wrong)
				}
				wantClockRefusal(t, wrong)
				pause(t.Context(), expiryEvery+choresEvery)
				wantClockRefusal(t, wrong)
				if wrong.Lagging(0) == nil || wrong.progress.ineligible() == nil {
					t.Error("the member is ready, or may be elected")
				}

				leader := g.leader()
				if _, err := leader.TransferLeader(t.Context(), string(wrong.id)); err == nil {
					t.Error("the member with the wrong clock may lead")
				}
				members := leader.survey.askMembers(t.Context(), nil).Members
				if slices.ContainsFunc(members, func(m Member) bool { return m.Reachable && m.Healthy == (m.ID == string(wrong.id)) }) {
					t.Errorf("only %s should be unhealthy: %+v", wrong.id, members)
				}
				if at := propose(t, leader, Proposal{}).Time; time.Since(at).Abs() > time.Second {
					t.Errorf("a write is dated %v", at)
				}
				walls[wrong.config.Name].set(0)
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
		pause(t.Context(), 2*clocks.SampleAge)
		for name, r := range g.nodes {
			if s := r.wall.Status(r.clock.logAhead()); s != (ClockStatus{}) {
				t.Errorf("%s: %+v", name, s)
			}
		}
	})
}

func TestAllClocksAreSet(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		walls := g.foundWithClocks(3)
		for _, skew := range []time.Duration{month, 0} {
			for _, c := range walls {
				c.set(skew)
			}
			pause(t.Context(), 5*time.Second)
			r := g.follower()
			if s := r.wall.Status(r.clock.logAhead()); s.Rejected || s.Unconfirmed != 0 || s.LogAhead != 0 {
				t.Errorf("at %v: %+v", skew, s)
			}
			if at := propose(t, r, Proposal{Tx: store.Transaction{Actor: "anne"}}).Time; (time.Until(at) - skew).Abs() > time.Second {
				t.Errorf("at %v a write is dated %v", skew, at)
			}
		}
		g.same()
	})
}

func TestClockTie(t *testing.T) {
	for _, c := range []struct {
		skew    time.Duration
		restart bool
	}{{month, false}, {-month, false}, {month, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			grouped(t, func(t *testing.T, g *group) {
				walls := g.foundWithClocks(2)
				wrong, right := g.leader(), g.follower()
				walls[wrong.config.Name].set(c.skew)
				if c.restart {
					g.shut(wrong)
					wrong = g.again(wrong)
				}
				pause(t.Context(), expiryEvery+choresEvery)
				for _, r := range []*Replica{wrong, right} {
					wantTie(t, r)
				}
				walls[wrong.config.Name].set(0)
				pause(t.Context(), 2*clocks.SampleEvery)
				if !readable(t, right, guest) || right.store.Floor() != 0 {
					t.Error("the relationship or its history is gone")
				}
			})
		})
	}
}

func wantTie(t *testing.T, r *Replica) {
	t.Helper()
	wantClockRefusal(t, r)
	if err := r.Lagging(0); err != nil || slices.ContainsFunc(r.survey.askMembers(t.Context(), nil).Members, func(m Member) bool { return m.Healthy }) {
		t.Errorf("the member should be ready, but none healthy: %v", err)
	}
	if confirmed, fallback := r.ConfirmedTime(r.config.Now()), r.wall.FallbackTime(); confirmed.Unix() != 0 || time.Since(fallback).Abs() > time.Second {
		t.Errorf("confirmed time %v, fallback time %v", confirmed, fallback)
	}
	write := touch(t, "document:plan#viewer@user:anne")
	if result, err := r.AnyClock().Propose(t.Context(), Proposal{Tx: write}); err != nil || time.Since(result.Time).Abs() > time.Second {
		t.Errorf("a write is dated %v: %v", result.Time, err)
	}
	rel := write.Updates[0].Relationship
	for name, tx := range map[string]store.Transaction{
		"create":       {Updates: []store.Update{{Op: store.Create, Relationship: rel}}},
		"guard":        {Guards: []store.Guard{{Resource: rel.Resource, Permission: "view", Subject: rel.Subject}}},
		"precondition": {Preconditions: []store.Precondition{{Filter: store.Filter{ResourceType: "document"}}}},
		"expiry":       {Expired: []engine.Relationship{rel}},
	} {
		_, local := r.AnyClock().Propose(t.Context(), Proposal{Tx: tx})
		for _, err := range []error{local, r.proposeOwn(t.Context(), tx)} { // only the leader checks the second
			if err == nil || !strings.Contains(err.Error(), "depend on time") {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}
