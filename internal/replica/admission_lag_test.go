package replica

import (
	"testing"
	"time"
)

// largePart is the cost, for throttledWrites, of a write that counts as a part of a large change.
const largePart = 1100 * time.Millisecond

func TestLaggingVoterSlowsLargeChange(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader := g.leader()
		slow := g.follower()
		propose(t, leader, Proposal{Tx: schemaOf(testSchema)})
		slowDown(leader, 200*time.Millisecond)
		slowDown(slow, 500*time.Millisecond)
		w := throttledWrites{t: t}
		for i := range 40 {
			w.write(t.Context(), leader, largePart)
			if age := slow.fresh.Age(); age > 4*time.Second {
				t.Fatalf("after %d parts, the follower's data is %v old", i+1, age)
			}
		}
		g.same()
	})
}

func TestStuckVoterSlowsNothing(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader := g.leader()
		propose(t, leader, Proposal{Tx: schemaOf(testSchema)})
		slowDown(leader, 200*time.Millisecond)
		slowDown(g.follower(), 3*stuckApply)
		w := throttledWrites{t: t}
		for range 2 {
			w.write(t.Context(), leader, largePart)
		}
		time.Sleep(stuckApply + 2*lagLease)
		w.expect(leader, false, "beside a stuck voter")
	})
}
