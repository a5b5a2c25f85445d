package metrics

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

func TestStallDelaysEveryProbeThatWasDue(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		const half = probeInterval / 2
		ctx, cancel := context.WithTimeout(t.Context(), 11*half)
		defer cancel()
		var got []time.Duration
		stallOnce := func() {
			if len(got) == 1 {
				time.Sleep(5 * half)
			}
		}
		probeScheduling(ctx, stallOnce, func(delay time.Duration) { got = append(got, delay) })
		if want := []time.Duration{0, 5 * half, 3 * half, half, 0}; !slices.Equal(got, want) {
			t.Errorf("the delays are %v, want %v", got, want)
		}
	})
}
