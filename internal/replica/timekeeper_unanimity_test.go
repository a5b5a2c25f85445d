package replica

import (
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/clocks"
)

// TestClockStepNeedsUnanimity sets some of three clocks forward. Even a majority must not
// confirm the step, because the confirmed time deletes data.
func TestClockStepNeedsUnanimity(t *testing.T) {
	for name, wrong := range map[string][]string{"minority": {"n1"}, "majority": {"n1", "n2"}} {
		t.Run(name, func(t *testing.T) {
			grouped(t, func(t *testing.T, g *group) {
				walls := g.foundWithClocks(3)
				for _, member := range wrong {
					walls[member].set(month)
				}
				pause(t.Context(), expiryEvery+choresEvery)
				for member, r := range g.nodes {
					if ahead := time.Until(r.ConfirmedTime(r.config.Now())); ahead > clocks.HarmlessStep {
						t.Errorf("%s confirmed a time that is %v ahead", member, ahead)
					}
				}
				for _, c := range walls {
					c.set(0)
				}
				pause(t.Context(), clocks.SampleAge)
				for member, r := range g.nodes {
					if !readable(t, r, guest) || r.store.Floor() != 0 {
						t.Errorf("%s lost the relationship or its history", member)
					}
				}
			})
		})
	}
}
