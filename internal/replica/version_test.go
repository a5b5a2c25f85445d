package replica

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func (g *group) restartWithLimit(name string, limit int) *Replica {
	g.t.Helper()
	r := g.nodes[name]
	g.shut(r)
	c := r.config
	c.MaxVersion, c.Network = limit, g.ether.join(c.Network.Address())
	return g.open(c)
}

func (g *group) staysHeld() {
	g.t.Helper()
	g.leader()
	pause(g.t.Context(), 5*surveyEvery+time.Second)
	for name, r := range g.nodes {
		err := r.requireWritable(g.t.Context())
		if err == nil || !strings.Contains(err.Error(), "--max-cluster-version") || r.version() != formatTuples {
			g.t.Fatalf("%s has version %d: %v", name, r.version(), err)
		}
	}
}

func TestOneMemberHoldsTheVersion(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		for _, name := range []string{"n1", "n2", "n3"} {
			c := g.config(name, 3, "n1:1", "n2:1", "n3:1")
			c.MaxVersion = formatTuples
			g.open(c)
		}
		g.staysHeld()
		g.restartWithLimit("n1", -1)
		g.restartWithLimit("n2", -1)
		g.staysHeld()
		for _, name := range []string{"n3", "n1"} {
			if _, err := g.leader().TransferLeader(t.Context(), string(g.nodes[name].id)); err != nil {
				t.Fatal(err)
			}
			g.staysHeld()
		}
		holder := g.nodes["n3"]
		g.shut(holder)
		g.staysHeld()
		g.again(holder)
		r := g.restartWithLimit("n3", -1)
		g.until("the version is raised", func() bool { return r.version() == maxFormat })
	})
}

func TestDirectoryRemembersTheVersionLimit(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		c := g.config("n1", 0)
		c.MaxVersion = formatTuples
		g.open(c)
		g.restartWithLimit("n1", 0)
		g.staysHeld()
		g.restartWithLimit("n1", -1)
		r := g.restartWithLimit("n1", 0)
		g.until("the version is raised", func() bool { return r.version() == maxFormat })
		if r = g.restartWithLimit("n1", formatTuples); r.version() != maxFormat {
			t.Errorf("a late limit lowered the version to %d", r.version())
		}
	})
}

func TestOneFounderHoldsTheVersion(t *testing.T) {
	names := []string{"n1", "n2", "n3"}
	for _, holder := range names {
		grouped(t, func(t *testing.T, g *group) {
			for _, name := range names {
				c := g.config(name, 3, "n1:1", "n2:1", "n3:1")
				if name == holder {
					c.MaxVersion = formatTuples
				}
				g.open(c)
			}
			g.staysHeld()
		})
	}
}

// A follower whose log ends before the cluster's version rose must not blame the cluster.
func TestFollowerWithAnOlderLogIsUnavailable(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.dropping(nil)
		for _, name := range []string{"n1", "n2", "n3"} {
			c := g.config(name, 3, "n1:1", "n2:1", "n3:1")
			if name == "n1" {
				c.MaxVersion = minWritable - 1
			}
			g.open(c)
		}
		if _, err := g.leader().TransferLeader(t.Context(), string(g.nodes["n2"].id)); err != nil {
			t.Fatal(err)
		}
		late := g.nodes["n3"]
		g.until("the follower has caught up", func() bool { return late.Stale() == nil })
		g.dropping(func(_, to string, message any) bool {
			return to == late.config.Network.Address() && hasEntries(message)
		})
		g.restartWithLimit("n1", -1)
		g.until("the version is raised", func() bool { return g.leader().version() == maxFormat })

		write := Proposal{Tx: schemaOf(testSchema)}
		_, err := late.Propose(t.Context(), write)
		if unavailable, ok := errors.AsType[*UnavailableError](err); !ok || unavailable.MayApply {
			t.Errorf("at version %d: %v, want an unavailable node and no write", late.version(), err)
		}
		g.dropping(nil)
		g.until("the follower writes", func() bool {
			_, err := late.Propose(t.Context(), write)
			return err == nil
		})
	})
}
