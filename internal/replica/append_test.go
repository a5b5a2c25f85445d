package replica

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/raftlog"
	"github.com/pemba-authz/pemba/internal/store"
)

// equalsSequentialLog compares each member with a machine that applies its log one entry at a time.
func (g *group) equalsSequentialLog() {
	g.t.Helper()
	g.same()
	for name, r := range g.nodes {
		plain := newBenchAt(g.t, store.Config{InMemory: true, CacheBytes: -1, Thresholds: r.config.Store.Thresholds}, nil, 0)
		for entry, err := range raftlog.Entries(r.node.files.logs, 1) {
			if err != nil {
				g.t.Fatal(err)
			}
			plain.m.ApplyBatch([]*raft.Log{entry})
		}
		if got, want := r.store.Stats().Hash, plain.m.store.Stats().Hash; got != want {
			g.t.Errorf("%s has the state hash %v, want %v", name, got, want)
		}
	}
}

func TestRoundsEqualSequentialLog(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.pipes = &pipes{latency: time.Millisecond}
		members := g.found(3)
		propose(t, g.leader(), Proposal{Tx: schemaOf(testSchema)})
		var callers sync.WaitGroup
		for caller := range 60 {
			callers.Go(func() {
				for i := range 15 {
					tx := touch(t, fmt.Sprintf("document:d%d#viewer@user:u%d", i, caller/4))
					tx.Updates[0].Op = []store.Op{store.Create, store.Touch, store.Delete}[(caller/2+i)%3]
					if _, err := members[caller%3].Propose(t.Context(), Proposal{Tx: tx}); err != nil && !store.IsRefusal(err) {
						t.Error(err)
					}
				}
			})
		}
		callers.Wait()
		if batches := g.leader().meters.measures().ApplyEntries; batches.Sum < 2*float64(batches.Count) {
			t.Errorf("%v entries were applied in %d batches", batches.Sum, batches.Count)
		}
		g.equalsSequentialLog()
	})
}

// The followers have an entry that never reaches the leader's disk: its append fails at once, or
// hangs until the node loses it.
func TestLeaderLosesEntryThatItSentEarly(t *testing.T) {
	for _, hang := range []time.Duration{0, DefaultDiskStall + 10*time.Second} {
		grouped(t, func(t *testing.T, g *group) {
			brakes := braked(g)
			old := g.leader()
			other := g.follower()
			before := propose(t, other, Proposal{Tx: schemaOf(testSchema)}).Revision
			pause(t.Context(), time.Second)
			release := brakes[old.config.Name].hang()
			defer release()
			create := Proposal{Tx: touch(t, "document:a#viewer@user:anne"), IdempotencyKey: "once"}
			create.Tx.Updates[0].Op = store.Create
			outcome := make(chan error, 1)
			go func() {
				_, err := old.Propose(t.Context(), create)
				outcome <- err
			}()
			pause(t.Context(), 500*time.Millisecond)
			if other.node.raft.LastIndex() <= old.node.raft.LastIndex() || other.Head() != before || len(outcome) > 0 {
				t.Fatalf("want the entry sent but not committed; the follower has index %d and head %d", other.node.raft.LastIndex(), other.Head())
			}
			pause(t.Context(), hang)
			if err := old.node.files.close(); err != nil {
				t.Fatal(err)
			}
			old.node.files.close = func() error { return nil }
			release()
			if gone, ok := errors.AsType[*UnavailableError](<-outcome); !ok || !gone.MayApply {
				t.Errorf("want an unknown outcome, got %v", gone)
			}
			<-old.Failed()
			g.kill(old)
			g.again(old)
			if result := propose(t, g.leader(), create); !result.Repeated || result.Created != 1 {
				t.Errorf("the retry: %+v", result)
			}
			g.equalsSequentialLog()
		})
	}
}

func TestBatchIsNotStampedByADisputedClock(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		clocks := g.foundWithClocks(3)
		leader := g.leader()
		if _, undisputed := leader.clock.undisputedTime(); !undisputed {
			t.Error("a correct clock is disputed")
		}
		clocks[leader.config.Name].set(month)
		data, err := (&command{kind: kindTransaction, tx: touch(t, "document:a#viewer@user:anne")}).encode()
		if err != nil {
			t.Fatal(err)
		}
		if leader.appendAtOnce(t.Context(), []batchedCommand{{data: data}}) > 0 {
			t.Error("the command was appended")
		}
		clocks[leader.config.Name].set(0)
	})
}
