package replica

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/store"
)

func TestIdleMembersCompact(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.foundWith(func(c *Config) { c.Store.Retention = time.Second })
		var texts []string
		for i := range 2000 {
			texts = append(texts, fmt.Sprintf("document:hot#viewer@user:u%d", i))
		}
		for range 2 { // the second time, the floor has just moved
			propose(t, g.leader(), Proposal{Tx: touch(t, texts...)})
			deleted := propose(t, g.leader(), Proposal{Tx: store.Transaction{Deletes: []store.FilterDelete{{Filter: store.Filter{ResourceType: "document"}}}}})
			for name, r := range g.nodes {
				g.until(name+" has compacted", func() bool { return r.Compaction().Floor >= deleted.Revision })
				if found, err := r.store.Garbage(t.Context()); err != nil || found.Versions > 50 {
					t.Errorf("%s: %+v, %v, %+v", name, found, err, r.Compaction())
				}
			}
		}
		killed := g.follower()
		g.kill(killed)
		propose(t, g.leader(), Proposal{Tx: touch(t, texts[0])})
		g.again(killed)
		g.same()
	})
}

func TestCompactionNeedsSpace(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		c := g.config("n1", 1)
		c.Store.MinFree = 1 << 30
		c.Store.Disk = func(string) (free, total uint64, err error) { return 1<<30 + 1, 1 << 40, nil }
		r := g.open(c)
		if err := r.StartCompaction(); err != nil {
			t.Fatal(err)
		}
		g.until("it has ended", func() bool { return !r.Compaction().Running })
		if r.Compaction().Error == "" {
			t.Error("the copy used the space that writes need")
		}
		propose(t, r, Proposal{Tx: schemaOf(testSchema)})
	})
}

// Raft refuses a snapshot while a committed change of the membership waits for the state machine.
// It chooses between the two at random, so the test repeats the race.
func TestCompactionDuringChangeOfMembership(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		r := g.found(1)[0]
		propose(t, r, Proposal{Tx: schemaOf(testSchema)})
		var applying sync.Mutex
		gate := make(chan struct{})
		close(gate)
		synctest.Wait()
		moved := r.machine.moved
		r.machine.moved = func() {
			moved()
			applying.Lock()
			open := gate
			applying.Unlock()
			<-open
		}
		for i := range 12 {
			applying.Lock()
			gate = make(chan struct{})
			applying.Unlock()
			r.node.raft.Barrier(0)
			synctest.Wait()
			id := raft.ServerID(fmt.Sprint("absent", i))
			r.node.raft.AddNonvoter(id, nowhereOf(id), 0, 0)
			synctest.Wait()
			compacted := make(chan error)
			go func() {
				_, _, err := r.rewriteDatabase(store.Garbage{})
				compacted <- err
			}()
			synctest.Wait()
			close(gate)
			if err := <-compacted; err != nil {
				t.Fatal(err)
			}
		}
	})
}
