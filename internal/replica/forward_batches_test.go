package replica

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/writegate"
	"github.com/pemba-authz/pemba/internal/store"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// Raft's own timer would take a minute.
func TestFollowersLearnOfCommitsAtOnce(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.commit = time.Minute
		g.found(3)
		propose(t, g.leader(), Proposal{Tx: schemaOf(testSchema)})
		for round := range 2 {
			written := propose(t, g.follower(), Proposal{Tx: touch(t, fmt.Sprintf("document:d%d#viewer@user:anne", round))})
			time.Sleep(50 * time.Millisecond)
			for name, r := range g.nodes {
				if r.Head() < written.Revision {
					t.Errorf("round %d: %s is at revision %d of %d", round, name, r.Head(), written.Revision)
				}
			}
			if round == 0 {
				g.kill(g.leader())
			}
		}
	})
}

// Half of the writes are refused, so a result that reaches the wrong caller shows.
func TestBatchedWritesKeepTheirResults(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		follower := g.follower()
		g.until("the follower serves", func() bool { return follower.Lagging(time.Second) == nil })
		var batched atomic.Int64
		follower.forwarding.send = func(batch *peerv1.ProposeBatchRequest) ([]*peerv1.ProposeResponse, error) {
			batched.Add(int64(len(batch.Requests)))
			return follower.forwardBatch(batch)
		}
		text := func(i int) string { return fmt.Sprintf("document:d%d#viewer@user:anne", i) }
		const writers = 2*maxBatchLength + 10
		var stored []string
		for i := 0; i < writers; i += 2 {
			stored = append(stored, text(i))
		}
		propose(t, follower, Proposal{Tx: schemaOf(testSchema)})
		propose(t, follower, Proposal{Tx: touch(t, stored...)})
		follower.forwarding.calls = maxForwardCalls // as if two calls were slow
		var running sync.WaitGroup
		for i := range writers {
			tx := touch(t, text(i))
			tx.Updates[0].Op = store.Create
			running.Go(func() {
				result, err := follower.Propose(t.Context(), Proposal{Tx: tx})
				exists, refused := errors.AsType[*store.AlreadyExistsError](err)
				switch {
				case i%2 == 0 && (!refused || exists.Relationship.String() != text(i)):
					t.Errorf("%s is stored, but its create says %v", text(i), err)
				case i%2 == 1 && (err != nil || follower.Head() < result.Revision):
					t.Errorf("%s: revision %d, head %d, %v", text(i), result.Revision, follower.Head(), err)
				}
			})
		}
		running.Wait()
		if batched.Load() != writers {
			t.Errorf("%d writes were batched, want %d", batched.Load(), writers)
		}
		g.same()
	})
}

func TestBatchCarriesDeadlinesAndOmitsAbandonedWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent *peerv1.ProposeBatchRequest
		f := &forwardBatches{calls: maxForwardCalls}
		f.send = func(batch *peerv1.ProposeBatchRequest) ([]*peerv1.ProposeResponse, error) {
			sent = batch
			time.Sleep(time.Second)
			return nil, errNoLeader(nil)
		}
		var members []*batchMember
		for _, timeout := range []time.Duration{maxBatchDelay / 2, 3 * maxBatchDelay} {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			members = append(members, f.join(ctx, &peerv1.ProposeRequest{RequestId: timeout.String()}))
		}
		// The second has been sent when its caller leaves, who must not hear that it failed.
		_, err := members[1].await()
		if e, ok := errors.AsType[*UnavailableError](err); !ok || !e.MayApply {
			t.Errorf("got %v, want an unknown result", err)
		}
		f.stop()
		if len(sent.Requests) != 1 || sent.Requests[0] != members[1].request || sent.MaxWaitUs != (2*maxBatchDelay).Microseconds() {
			t.Errorf("sent %v", sent)
		}
	})
}

// The leader is applying a long write, so a batch would wait at its gate.
func TestCancellationReachesTheLeaderFromABatch(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader := g.leader()
		follower := g.follower()
		propose(t, follower, Proposal{Tx: schemaOf(testSchema)})
		slowDown(leader, 3*time.Second)
		follower.forwarding.mu.Lock()
		follower.forwarding.calls += maxForwardCalls // so that every write is batched
		follower.forwarding.mu.Unlock()

		var writers sync.WaitGroup
		defer writers.Wait()
		writers.Go(func() { propose(t, leader, Proposal{Tx: touch(t, "document:long#viewer@user:anne")}) })
		time.Sleep(500 * time.Millisecond)
		writers.Go(func() { propose(t, follower, Proposal{Tx: touch(t, "document:kept#viewer@user:anne")}) })
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(500*time.Millisecond, cancel)
		if _, err := follower.Propose(ctx, Proposal{Tx: touch(t, "document:abandoned#viewer@user:anne")}); err == nil {
			t.Fatal("the write did not wait")
		}
		writers.Wait()
		if !readable(t, leader, "document:kept#viewer@user:anne") || readable(t, leader, "document:abandoned#viewer@user:anne") {
			t.Error("want only the write whose caller waited")
		}
	})
}

// The revocation passes while the grant is on its way to the leader for the second time.
func TestResentWriteAwaitsItsCancellation(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		const grant = "document:a#viewer@user:anne"
		g.found(3)
		leader := g.leader()
		follower := g.follower()
		propose(t, follower, Proposal{Tx: schemaOf(testSchema)})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		revocation := touch(t, grant)
		revocation.Updates[0].Op = store.Delete
		follower.forwarding.mu.Lock()
		follower.forwarding.calls += maxForwardCalls // so that every write is batched
		follower.forwarding.send = func(*peerv1.ProposeBatchRequest) ([]*peerv1.ProposeResponse, error) {
			time.AfterFunc(writegate.Grace-time.Millisecond, cancel)
			propose(t, leader, Proposal{Tx: revocation})
			return []*peerv1.ProposeResponse{{Fault: leader.faultOf(context.DeadlineExceeded)}}, nil
		}
		follower.forwarding.mu.Unlock()

		_, err := follower.Propose(ctx, Proposal{Tx: touch(t, grant)})
		time.Sleep(time.Second)
		if readable(t, leader, grant) {
			t.Errorf("the grant was applied after its revocation: %v", err)
		}
		propose(t, follower, Proposal{Tx: touch(t, grant)})
		if !readable(t, leader, grant) {
			t.Error("a resent write whose caller waited is missing")
		}
	})
}

// The leader applies the batch, but its responses are lost.
func TestUnansweredBatchIsInDoubt(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader := g.leader()
		follower := g.follower()
		before := propose(t, follower, Proposal{Tx: schemaOf(testSchema)}).Revision
		follower.forwarding.mu.Lock()
		follower.forwarding.calls += maxForwardCalls // so that every attempt is batched
		follower.forwarding.mu.Unlock()
		g.ether.cutCalls(leader.config.Network.Address(), follower.config.Network.Address(), true)

		_, err := follower.Propose(t.Context(), Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
		if leader.Head() == before {
			t.Fatalf("the write was not applied: %v", err)
		}
		if e, ok := errors.AsType[*UnavailableError](err); !ok || !e.MayApply {
			t.Errorf("got %v, want an unknown result", err)
		}
	})
}
