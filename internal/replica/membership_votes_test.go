package replica

import (
	"errors"
	"strings"
	"testing"
)

// TestPromoteAbsent checks that an absent member does not become a voter: it would
// count for the majority, but could not help to reach it. It must become one when
// it is back.
func TestPromoteAbsent(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		first := g.open(g.config("n1", 0))
		c := g.config("n2", 0, "n1:1")
		c.NonVoter = true
		second := g.open(c)
		g.until("it is a member", func() bool { return second.Serving() == nil })
		g.kill(second)
		var refused *ClusterError
		if err := first.Promote(t.Context(), string(second.id)); !errors.As(err, &refused) || !strings.Contains(err.Error(), "2 voters, with a quorum of 2") {
			t.Errorf("a vote for a member that is away: %v", err)
		}
		propose(t, first, Proposal{Tx: schemaOf(testSchema)})
		second = g.again(second)
		g.until("it is well", func() bool {
			seen, err := first.Cluster(t.Context())
			return err == nil && seen.Members[0].Healthy && seen.Members[1].Healthy
		})
		if err := first.Promote(t.Context(), string(second.id)); err != nil || first.node.voters() != 2 {
			t.Errorf("a vote for a member that is back: %v, %d vote", err, first.node.voters())
		}
		if err := first.Promote(t.Context(), string(second.id)); err != nil {
			t.Errorf("a second time: %v", err)
		}
	})
}

// TestFoundingIsOver starts members that have data, with arbitrary settings for
// founding and joining a cluster.
func TestFoundingIsOver(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		r := g.found(3)[1]
		propose(t, r, Proposal{Tx: schemaOf(testSchema)})
		for _, expect := range []int{-1, 0, 1, 2, 3, 9, 100} {
			for _, join := range [][]string{nil, {"n3:1"}, {"n1:1", "a:1", "b:1", "c:1", "d:1", "e:1", "f:1"}} {
				g.shut(r)
				c := r.config
				c.Expect, c.Join, c.Network = expect, join, g.ether.join(c.Network.Address())
				r = g.open(c)
				g.until("it serves", func() bool { return r.Serving() == nil })
			}
		}
		c := g.config("new", 100, "n1:1")
		if r, err := Open(t.Context(), c); err == nil {
			g.shut(r)
			t.Error("a new node takes 100 founders")
		}
	})
}
