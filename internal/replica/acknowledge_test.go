package replica

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// stallMachine stops a member's state machine after its next entry, until resume is called.
func stallMachine(r *Replica) (resume func()) {
	synctest.Wait()
	resumed := make(chan struct{})
	moved := r.machine.moved
	r.machine.moved = func() {
		moved()
		<-resumed
	}
	return sync.OnceFunc(func() { close(resumed) })
}

// leaveUnacknowledged has the followers apply a write that the leader commits but does not apply.
// It returns the write's revision, and a function that lets the leader continue.
func leaveUnacknowledged(t *testing.T, g *group, write Proposal) (store.Revision, func()) {
	leader := g.leader()
	resume := stallMachine(leader)
	var running sync.WaitGroup
	for _, p := range []Proposal{{Tx: touch(t, "document:first#viewer@user:anne")}, write} {
		before := g.follower().Head()
		running.Go(func() { _, _ = leader.Propose(t.Context(), p) }) // it fails if the leader is replaced
		g.until("the followers have applied the write", func() bool {
			return g.followers()[0].Head() > before && g.followers()[1].Head() == g.followers()[0].Head()
		})
	}
	rev := g.follower().Head()
	if leader.Head() >= rev {
		t.Fatal("the leader is not behind the followers")
	}
	return rev, func() {
		resume()
		running.Wait()
	}
}

// revisionWithin reads with a limit on the fake clock.
func revisionWithin(t *testing.T, r *Replica, mode Mode, limit time.Duration) (store.Revision, error) {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	snap, err := r.Snapshot(ctx, Consistency{Mode: mode})
	if err != nil {
		return 0, err
	}
	defer snap.Close()
	return snap.Revision(), nil
}

func TestAcknowledgedReadPassesUnacknowledgedWrite(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		all := g.found(3)
		acknowledged := propose(t, g.follower(), Proposal{Tx: schemaOf(testSchema)}).Revision
		_, resume := leaveUnacknowledged(t, g, Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
		defer resume()
		for _, r := range all {
			if rev, err := revisionWithin(t, r, Acknowledged, time.Second); err != nil || rev < acknowledged {
				t.Errorf("%s: revision %d, and %d was acknowledged: %v", r.config.Name, rev, acknowledged, err)
			}
			if rev, err := revisionWithin(t, r, FullyConsistent, time.Second); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s: a fully consistent read did not wait: revision %d, %v", r.config.Name, rev, err)
			}
		}
	})
}

func TestAcknowledgedReadWaitsForAcknowledgedWrite(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		writer := g.followers()[0]
		reader := g.followers()[1]
		resume := stallMachine(reader)
		defer resume()
		schema := propose(t, writer, Proposal{Tx: schemaOf(testSchema)}).Revision
		g.until("the reader has stalled", func() bool { return reader.Head() == schema })
		acknowledged := propose(t, writer, Proposal{Tx: touch(t, "document:a#viewer@user:anne")}).Revision
		if rev, err := revisionWithin(t, reader, Acknowledged, time.Second); err == nil {
			t.Errorf("revision %d was read after %d was acknowledged", rev, acknowledged)
		}
		resume()
		if rev, err := revisionWithin(t, reader, Acknowledged, time.Second); err != nil || rev < acknowledged {
			t.Errorf("revision %d, and %d was acknowledged: %v", rev, acknowledged, err)
		}
	})
}

// TestAcknowledgedReadAcrossElection replaces the leader by a member that has yet to apply its last write.
func TestAcknowledgedReadAcrossElection(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		all := g.found(3)
		leader := g.leader()
		followers := g.followers()
		resumes := []func(){stallMachine(followers[0]), stallMachine(followers[1])}
		resume := func() {
			resumes[0]()
			resumes[1]()
		}
		defer resume()
		schema := propose(t, leader, Proposal{Tx: schemaOf(testSchema)}).Revision
		g.until("the followers have stalled", func() bool { return followers[0].Head() == schema && followers[1].Head() == schema })
		acknowledged := propose(t, leader, Proposal{Tx: touch(t, "document:a#viewer@user:anne")}).Revision

		g.ether.isolate(leader.config.Network.Address(), true)
		g.until("another member is elected", func() bool {
			id, _ := followers[0].node.leader()
			return id != "" && id != string(leader.id)
		})
		for _, r := range all {
			if rev, err := revisionWithin(t, r, Acknowledged, time.Second); err == nil {
				t.Errorf("%s has answered at revision %d before the new leader had applied %d", r.config.Name, rev, acknowledged)
			}
		}
		resume()
		for _, r := range followers {
			if rev, err := revisionWithin(t, r, Acknowledged, time.Minute); err != nil || rev < acknowledged {
				t.Errorf("%s: revision %d, and %d was acknowledged: %v", r.config.Name, rev, acknowledged, err)
			}
		}
		g.ether.heal()
	})
}

// TestConfirmWrite repeats a write on a follower that knows its result before the leader does.
func TestConfirmWrite(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader := g.leader()
		follower := g.follower()
		proposed := context.WithValue(t.Context(), ReceiptKey{}, &Receipt{})
		if _, err := follower.Propose(proposed, Proposal{Tx: schemaOf(testSchema)}); err != nil {
			t.Fatal(err)
		}
		rev, resume := leaveUnacknowledged(t, g, Proposal{Tx: touch(t, "document:a#viewer@user:anne"), IdempotencyKey: "key"})
		defer resume()
		if _, ok := follower.ResultOf("", "key"); !ok {
			t.Fatal("the follower has no result")
		}
		bounded, cancel := context.WithTimeout(proposed, time.Second)
		defer cancel()
		if err := follower.ConfirmWrite(bounded); err != nil {
			t.Errorf("a call whose proposal was applied has waited: %v", err)
		}

		var confirming sync.WaitGroup
		defer confirming.Wait()
		confirming.Go(func() {
			if err := follower.ConfirmWrite(t.Context()); err != nil || leader.Head() < rev {
				t.Errorf("the leader has revision %d, and the write %d: %v", leader.Head(), rev, err)
			}
		})
		time.Sleep(2 * follower.MaxTokenWait()) // a read would give up
		resume()
	})
}
