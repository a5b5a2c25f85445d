package replica

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// The queue outlasts a proposal's patience, and so does each of the longer writes, which the new
// leader must apply before it accepts another.
func TestPlannedLeaderChangesFailNoQueuedWrite(t *testing.T) {
	for cost, queued := range map[time.Duration]int{500 * time.Millisecond: 60, 2 * leastPatience: 12} {
		grouped(t, func(t *testing.T, g *group) {
			members := g.found(3)
			propose(t, g.leader(), Proposal{Tx: schemaOf(testSchema)})
			for _, r := range members {
				slowDown(r, cost)
			}
			var writers sync.WaitGroup
			defer writers.Wait()
			for i := range queued {
				tx := touch(t, fmt.Sprintf("document:d%d#viewer@user:anne", i))
				tx.Updates[0].Op = store.Create // a repetition would be refused
				tx.Preconditions = []store.Precondition{{Filter: store.Filter{ResourceType: "document", ResourceID: "lock"}}}
				writers.Go(func() {
					if _, err := members[i%3].Propose(t.Context(), Proposal{Tx: tx}); err != nil {
						t.Errorf("writes of %v: %v", cost, err)
					}
				})
			}
			for range 2 {
				time.Sleep(leastPatience + time.Second)
				leader := g.leader()
				// A transfer tests nothing unless a write is queued.
				g.until(fmt.Sprintf("a write of %v is queued", cost), func() bool { return leader.Status().WaitingWrites > 0 })
				if _, err := leader.TransferLeader(t.Context(), ""); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}
