package replica

import (
	"os"
	"strings"
	"testing"
)

// emptiedMember runs a test on a cluster whose leader is gone with its directory. alone starts a
// cluster of one in its place.
func emptiedMember(t *testing.T, test func(t *testing.T, g *group, alone Config, others []*Replica)) {
	t.Helper()
	grouped(t, func(t *testing.T, g *group) {
		all := g.found(3)
		lost := g.leader()
		propose(t, lost, Proposal{Tx: schemaOf(testSchema)})
		g.same()
		g.kill(lost)
		if err := os.RemoveAll(lost.config.Dir); err != nil {
			t.Fatal(err)
		}
		var others []*Replica
		for _, r := range all {
			if r != lost {
				others = append(others, r)
			}
		}
		test(t, g, g.config(lost.config.Name, 1), others)
	})
}

func TestEmptiedMemberNeverServes(t *testing.T) {
	emptiedMember(t, func(t *testing.T, g *group, alone Config, others []*Replica) {
		alone.ListenFirst = true
		r := g.open(alone)
		if err := r.Serving(); err == nil || !strings.Contains(err.Error(), "has a member at its address") {
			t.Fatalf("at its start: %v", err)
		}
		g.keepServing(others...)

		g.shut(r)
		g.ether.isolate(alone.Network.Address(), true)
		r = g.again(r)
		if r.Conflict() == nil {
			t.Error("it serves after a restart")
		}
		g.shut(r)
		g.ether.heal()
		r = g.open(g.config(alone.Name, 0, others[0].config.Network.Address()))
		g.until("it has joined", func() bool { return r.Serving() == nil && r.Timeline() == others[0].Timeline() })
	})
}

func TestEmptiedMemberIsFoundLater(t *testing.T) {
	for name, c := range map[string]struct{ written, old, yields bool }{
		"just founded and written": {written: true, yields: true},
		"old and unwritten":        {old: true, yields: true},
		"old and written":          {written: true, old: true},
	} {
		t.Run(name, func(t *testing.T) {
			emptiedMember(t, func(t *testing.T, g *group, alone Config, others []*Replica) {
				g.ether.isolate(alone.Network.Address(), true)
				r := g.open(alone)
				if c.written {
					propose(t, r, Proposal{Tx: schemaOf(testSchema)})
				}
				if c.old {
					pause(t.Context(), 2*newClusterAge)
				}
				g.ether.heal()
				g.keepServing(others...)
				if yielded := r.Conflict() != nil; yielded != c.yields {
					t.Errorf("its conflict: %v", r.Conflict())
				}
			})
		})
	}
}

func TestHasPeers(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		first := g.open(g.config("n1", 0))
		if first.HasPeers() {
			t.Error("a single node has peers")
		}
		c := g.config("n2", 0, "n1:1")
		c.NonVoter = true
		second := g.open(c)
		g.until("the read replica serves", func() bool { return second.Serving() == nil })
		if !first.HasPeers() || !second.HasPeers() {
			t.Error("a member has no peers")
		}
		g.killAll()
		g.recovered(first)
		if !g.again(first).HasPeers() {
			t.Error("the members that a recovery left behind could not join again")
		}
	})
}
