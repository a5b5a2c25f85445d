package replica

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

// brake blocks or slows the disk writes of one member.
type brake struct {
	mu   sync.Mutex
	gate chan struct{} // writes wait until it is closed; nil: they do not wait
	slow time.Duration // that each write takes
}

func (b *brake) hold() {
	b.mu.Lock()
	gate, slow := b.gate, b.slow
	b.mu.Unlock()
	if gate != nil {
		<-gate
	}
	time.Sleep(slow)
}

// hang blocks all writes until the returned function is called.
func (b *brake) hang() (release func()) {
	gate := make(chan struct{})
	b.mu.Lock()
	b.gate = gate
	b.mu.Unlock()
	return sync.OnceFunc(func() {
		b.mu.Lock()
		b.gate = nil
		b.mu.Unlock()
		close(gate)
	})
}

// braked opens three members, and returns their brakes by name.
func braked(g *group) map[string]*brake { return brakedMembers(g, 3, 0) }

// brakedMembers is braked for any number of voters and read replicas.
func brakedMembers(g *group, voters, replicas int) map[string]*brake {
	brakes := map[string]*brake{}
	var join []string
	for i := range voters {
		join = append(join, fmt.Sprintf("n%d:1", i+1))
	}
	for i := range voters + replicas {
		c := g.config(fmt.Sprintf("n%d", i+1), voters, join...)
		if i >= voters {
			c.Expect = 0
			c.NonVoter = true
		}
		b := &brake{}
		c.hold = b.hold
		brakes[c.Name] = b
		g.open(c)
	}
	g.until("the cluster serves", func() bool {
		for _, r := range g.nodes {
			if r.Serving() != nil || r.Lagging(5*time.Second) != nil {
				return false
			}
		}
		return true
	})
	return brakes
}

// TestLeaderDiskHangs blocks the disk of the leader. Another member must take over
// within seconds, with the write that was waiting. If the disk works again, the old
// leader becomes a follower; if not, the node ends with a reason.
func TestLeaderDiskHangs(t *testing.T) {
	for _, back := range []bool{true, false} {
		grouped(t, func(t *testing.T, g *group) {
			brakes := braked(g)
			old, other := g.leader(), g.follower()
			propose(t, other, Proposal{Tx: schemaOf(testSchema)})
			release := brakes[old.config.Name].hang()
			defer release()
			began := time.Now()
			propose(t, other, Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
			if took := time.Since(began); took > DefaultDiskStall+5*time.Second { // of the clock of the test
				t.Errorf("a write waited for %v", took)
			}
			if err := old.Lagging(time.Hour); err == nil || !strings.Contains(err.Error(), "disk") {
				t.Errorf("a node whose disk hangs is ready, or says something else: %v", err)
			}
			var unavailable *UnavailableError
			if _, err := old.Propose(t.Context(), Proposal{Tx: touch(t, "document:b#viewer@user:anne")}); !errors.As(err, &unavailable) {
				t.Errorf("a write by the node whose disk hangs: %v", err)
			}
			c, err := other.Cluster(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range c.Members {
				if hangs := m.ID == string(old.id); hangs == m.Healthy || hangs && !strings.Contains(m.Reason, "disk is stalled") || hangs && m.Leader {
					t.Errorf("%s: healthy %t, leader %t, %q", m.Name, m.Healthy, m.Leader, m.Reason)
				}
			}
			if back {
				release()
				g.until("the old leader is ready again", func() bool { return old.Lagging(5*time.Second) == nil })
				g.same()
				return
			}
			<-old.Failed()
			if err := old.Serving(); err == nil || !strings.Contains(err.Error(), "has been pending for 30") {
				t.Errorf("the node ended, and says %v", err)
			}
		})
	}
}

// TestSlowDiskLeads slows the disk writes of the leader, some of them very much. It
// must remain the leader.
func TestSlowDiskLeads(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		brakes := braked(g)
		leader := g.leader()
		propose(t, leader, Proposal{Tx: schemaOf(testSchema)})
		for _, slow := range []time.Duration{150 * time.Millisecond, 5 * time.Second, 150 * time.Millisecond} {
			brakes[leader.config.Name].slow = slow
			for range 3 {
				propose(t, leader, Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
			}
		}
		if g.leader() != leader || leader.Status().LeaderChanges != 1 {
			t.Error("a disk that is slow and works cost the lead")
		}
	})
}

// TestLonelyDiskHangs blocks the disk of a single node. No other node can take
// over, so it must continue to answer reads, and report the problem.
func TestLonelyDiskHangs(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		b := &brake{}
		r := open(t, Config{Dir: t.TempDir(), unsynced: true, hold: b.hold})
		propose(t, r, Proposal{Tx: schemaOf(testSchema)})
		release := b.hang()
		defer release()
		began := time.Now()
		var unavailable *UnavailableError
		if _, err := r.Propose(t.Context(), Proposal{Tx: touch(t, "document:a#viewer@user:anne")}); !errors.As(err, &unavailable) || !unavailable.MayApply {
			t.Errorf("a write: %v", err)
		}
		if took := time.Since(began); took > DefaultDiskStall+time.Second {
			t.Errorf("a write was refused after %v", took)
		}
		pause(t.Context(), 2*DefaultDiskStallExit)
		if _, err := r.Propose(t.Context(), Proposal{Tx: touch(t, "document:b#viewer@user:anne")}); !errors.As(err, &unavailable) || unavailable.MayApply {
			t.Errorf("another write: %v", err)
		}
		if r.Lagging(0) == nil || r.usable() != nil {
			t.Errorf("ready: %v; usable: %v", r.Lagging(0), r.usable())
		}
		for _, mode := range []Mode{MinimizeLatency, FullyConsistent} {
			sn, err := r.Snapshot(t.Context(), Consistency{Mode: mode})
			if err != nil {
				t.Fatal(err)
			}
			sn.Close()
		}
		release()
		testenv.Eventually(t, "the member has caught up", func() bool { return r.Lagging(0) == nil })
		propose(t, r, Proposal{Tx: touch(t, "document:c#viewer@user:anne")})
	})
}
