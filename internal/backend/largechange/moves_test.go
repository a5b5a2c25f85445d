package largechange

import (
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

func TestPlansOfAbandonedMovesAreFreed(t *testing.T) {
	var m Mover
	start := time.Now()
	m.keepPlan(store.Move{Type: "abandoned"}, movePlan{used: start})
	m.keepPlan(store.Move{Type: "running"}, movePlan{used: start.Add(time.Second)})
	m.keepPlan(store.Move{Type: "new"}, movePlan{used: start.Add(movePlanAge)})
	for name, want := range map[string]bool{"abandoned": false, "running": true, "new": true} {
		if _, kept := m.plans.Load(store.Move{Type: name}); kept != want {
			t.Errorf("the plan of the %s move is kept: %t, want %t", name, kept, want)
		}
	}
}
