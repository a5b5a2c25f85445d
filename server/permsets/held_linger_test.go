package permsets

import (
	"testing"
	"time"

	"github.com/pemba-authz/pemba/server/bubble"
)

// TestLinger measures, on a simulated clock, how long Held rests after a step.
func TestLinger(t *testing.T) {
	const pace = 20 * time.Millisecond
	for name, c := range map[string]struct {
		took   time.Duration
		missed int64 // during the third pause
		want   time.Duration
	}{
		"a quick step":       {100 * time.Microsecond, 0, 0},
		"a slower step":      {10 * time.Millisecond, 0, 500*time.Millisecond - pace},
		"a very slow step":   {time.Minute, 0, 2*time.Second - pace},
		"few checks missed":  {time.Minute, mostMissed - 1, 2*time.Second - pace},
		"many checks missed": {time.Minute, mostMissed, 3 * pace},
	} {
		bubble.Test(t, func(t *testing.T) {
			h, rows, began := &Held{source: &Source{Pace: pace}}, &heldRows{}, time.Now()
			rows.missed.Store(mostMissed) // before the step, so they do not count
			defer time.AfterFunc(5*pace/2, func() { rows.missed.Add(c.missed) }).Stop()
			h.linger(t.Context(), rows, c.took)
			if got := time.Since(began); got != c.want {
				t.Errorf("%s: rested for %v, want %v", name, got, c.want)
			}
		})
	}
}
