package replica

import (
	"strings"
	"testing"
	"time"
)

// clonedCluster runs a test on three stopped members, and a copy of the first one's directory in "clone".
func clonedCluster(t *testing.T, test func(*testing.T, *group, []*Replica)) {
	t.Helper()
	grouped(t, func(t *testing.T, g *group) {
		all := g.found(3)
		propose(t, all[0], Proposal{Tx: schemaOf(testSchema)})
		g.same()
		g.killAll()
		g.copyDir("n1", "clone")
		test(t, g, all)
	})
}

func (g *group) offlineConfig(name string) Config {
	c := g.config(name, 0)
	c.Network = nil
	return c
}

func (g *group) inspect(c Config) *Inspection {
	g.t.Helper()
	found, err := Inspect(c.Dir)
	if err != nil {
		g.t.Fatal(err)
	}
	return found
}

func (g *group) recoverClone(supersede bool) {
	g.t.Helper()
	c := g.offlineConfig("clone")
	c.Supersede = supersede
	found := g.inspect(c)
	if err := Recover(g.t.Context(), c, RecoverPlan{Cluster: found.Cluster, Node: found.Node}); err != nil {
		g.t.Fatal(err)
	}
}

// replaceClone does what a restore with --replace does.
func (g *group) replaceClone(supersede bool) {
	c := g.offlineConfig("clone")
	found := g.inspect(c)
	c.Cluster = found.Cluster
	c.Epoch, c.Ancestry = found.Successor(found.Epoch, supersede)
	c.Former = found.Others()
	c.Supersede = supersede
	c.Dir += "-next"
	g.shut(g.open(c))
	g.shut(g.open(c)) // to verify it
	g.copyDir("clone-next", "clone")
}

func (g *group) cloneYields() {
	g.t.Helper()
	r, err := Open(g.t.Context(), g.config("clone", 0))
	if err == nil {
		g.nodes["clone"] = r
		g.t.Fatal("the copy serves")
	}
	if !strings.Contains(err.Error(), "found its cluster running") {
		g.t.Fatal(err)
	}
}

func TestTentativeTimeline(t *testing.T) {
	for how, begin := range map[string]func(g *group, supersede bool){
		"recovered": (*group).recoverClone,
		"replaced":  (*group).replaceClone,
		"recovered and exported": func(g *group, supersede bool) {
			g.recoverClone(supersede)
			g.shut(g.open(g.offlineConfig("clone")))
		},
	} {
		t.Run(how+", it yields for good", func(t *testing.T) {
			clonedCluster(t, func(t *testing.T, g *group, all []*Replica) {
				begin(g, false)
				for i, r := range all {
					all[i] = g.again(r)
				}
				g.cloneYields()
				g.keepServing(all...)
				g.killAll()
				g.cloneYields()

				g.recoverClone(false)
				g.keepServing(g.open(g.config("clone", 0)))
			})
		})
		t.Run(how+" with supersede", func(t *testing.T) {
			clonedCluster(t, func(t *testing.T, g *group, all []*Replica) {
				begin(g, true)
				second, third := g.again(all[1]), g.again(all[2])
				g.leader()
				clone := g.open(g.config("clone", 0))
				g.over(second)
				g.over(third)
				g.keepServing(clone)
			})
		})
		t.Run(how+", a later majority is fenced", func(t *testing.T) {
			clonedCluster(t, func(t *testing.T, g *group, all []*Replica) {
				begin(g, false)
				g.shut(g.open(g.config("clone", 0)))
				second, third := g.again(all[1]), g.again(all[2])
				g.leader()
				clone := g.open(g.config("clone", 0))
				g.over(second)
				g.over(third)
				g.keepServing(clone)
			})
		})
	}
}

// TestTentativeTimelineAtKnownAddress lets the cluster call the copy while that looks for it.
func TestTentativeTimelineAtKnownAddress(t *testing.T) {
	clonedCluster(t, func(t *testing.T, g *group, all []*Replica) {
		g.recoverClone(false)
		second, third := g.again(all[1]), g.again(all[2])
		g.leader()
		c := g.offlineConfig("clone")
		c.Network = g.ether.join("n1:1")
		if r, err := Open(t.Context(), c); err == nil {
			g.nodes["clone"] = r
			t.Error("the copy serves")
		}
		g.keepServing(second, third)
	})
}

func TestTentativeTimelineBesideElection(t *testing.T) {
	clonedCluster(t, func(t *testing.T, g *group, all []*Replica) {
		g.recoverClone(false)
		g.ether.cut("n2:1", "n3:1", true)
		g.ether.cut("n3:1", "n2:1", true)
		second, third := g.again(all[1]), g.again(all[2])
		g.cloneYields()
		g.ether.heal()
		g.keepServing(second, third)
	})
}

// TestRecoveryBesideMinority recovers a member while another still names the leader that it has lost.
func TestRecoveryBesideMinority(t *testing.T) {
	clonedCluster(t, func(t *testing.T, g *group, all []*Replica) {
		g.recoverClone(false)
		g.again(all[1])
		g.again(all[2])
		leader := g.leader()
		pause(t.Context(), time.Second)
		minority := g.follower()
		g.ether.isolate(leader.config.Network.Address(), true)
		clone := g.open(g.config("clone", 0))
		g.over(minority)
		g.keepServing(clone)
	})
}
