package replica

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/reads"
)

// TestReadIgnoresEarlierResponses: responses that left the voters before a read began, and
// those of non-voters, say nothing about who leads now.
func TestReadIgnoresEarlierResponses(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.dropping(nil)
		g.found(3)
		// With the leader, two replicas would be a majority of the five members.
		for _, name := range []string{"replica1", "replica2"} {
			c := g.config(name, 0, "n1:1")
			c.NonVoter = true
			replica := g.open(c)
			g.until("the replica has joined", func() bool { return replica.Lagging(time.Second) == nil })
		}
		leader := g.leader()
		release := make(chan struct{})
		var begun atomic.Bool
		g.dropping(func(from, to string, m any) bool {
			if strings.Contains(from+to, "replica") {
				return false
			} else if !isRequest(m) {
				<-release
			}
			return isRequest(m) && begun.Load()
		})
		leader.reads.confirmations.Join()
		pause(t.Context(), 160*time.Millisecond)
		begun.Store(true)
		read := leader.reads.confirmations.Join()
		pause(t.Context(), time.Millisecond)
		close(release)
		if _, err := read.Wait(t.Context()); err == nil {
			t.Error("the read was confirmed")
		}
		g.dropping(nil)
	})
}

func TestReadRequiresTheVotersTerm(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		n := g.leader().node
		term := n.term.Load()
		voter, _ := n.server(g.follower().id)
		for _, claimed := range []uint64{term - 1, term} {
			current := claimed == term
			inTerm, err := n.sendHeartbeat(voter, claimed)
			if err != nil || inTerm != current {
				t.Errorf("a heartbeat in term %d of %d: %t, %v", claimed, term, inTerm, err)
			}
			// The leader's own term counts too, even if the asker agrees.
			err = n.quorum.Confirm(t.Context(), claimed, reads.Asker{ID: voter.ID, Term: claimed})
			if (err == nil) != current {
				t.Errorf("confirming term %d of %d: %v", claimed, term, err)
			}
		}
	})
}

// TestReadWaitsForCommitIndex has a follower apply a write before the leader does. A read on the
// leader that begins afterwards must include that write.
func TestReadWaitsForCommitIndex(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader := g.leader()
		follower := g.follower()
		propose(t, leader, Proposal{Tx: schemaOf(testSchema)})

		// The leader's state machine stops after the next write, and so misses the one after it.
		var running sync.WaitGroup
		defer running.Wait()
		resume := make(chan struct{})
		defer close(resume)
		synctest.Wait()
		moved := leader.machine.moved
		leader.machine.moved = func() {
			moved()
			<-resume
		}
		for _, text := range []string{"document:a#viewer@user:anne", "document:b#viewer@user:anne"} {
			write := Proposal{Tx: touch(t, text)}
			before := follower.Head()
			running.Go(func() {
				if _, err := leader.Propose(t.Context(), write); err != nil {
					t.Error(err)
				}
			})
			g.until("the follower has applied the write", func() bool { return follower.Head() > before })
		}
		shown := follower.Head()
		if leader.Head() >= shown {
			t.Fatal("the leader is not behind the follower")
		}

		running.Go(func() {
			sn, err := leader.Snapshot(t.Context(), Consistency{Mode: FullyConsistent})
			if err != nil {
				t.Error(err)
				return
			}
			defer sn.Close()
			if sn.Revision() < shown {
				t.Errorf("a stale read: revision %d, after a follower has shown %d", sn.Revision(), shown)
			}
		})
		pause(t.Context(), 100*time.Millisecond) // of the fake clock; the voters confirm the term meanwhile
	})
}

// TestReadFailsWithTheStateMachine has the leader fail to apply a write that a follower has shown.
// A read that was waiting for that write must not return the state before it.
func TestReadFailsWithTheStateMachine(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader := g.leader()
		follower := g.follower()
		propose(t, leader, Proposal{Tx: schemaOf(testSchema)})

		// The leader's state machine stops before the next write counts as applied.
		var running sync.WaitGroup
		defer running.Wait()
		resume := make(chan struct{})
		synctest.Wait()
		moved := leader.machine.moved
		leader.machine.moved = func() {
			<-resume
			moved()
		}
		before := follower.Head()
		write := Proposal{Tx: touch(t, "document:a#viewer@user:anne")}
		running.Go(func() { _, _ = leader.Propose(t.Context(), write) }) // its outcome is unknown
		g.until("the follower has applied the write", func() bool { return follower.Head() > before })

		running.Go(func() {
			sn, err := leader.Snapshot(t.Context(), Consistency{Mode: FullyConsistent})
			if err == nil {
				t.Errorf("a stopped state machine has answered at revision %d", sn.Revision())
				sn.Close()
			}
		})
		pause(t.Context(), 100*time.Millisecond) // of the fake clock; the voters confirm the term meanwhile
		leader.machine.halt(errors.New("disk error"))
		close(resume)
	})
}
