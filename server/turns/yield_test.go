package turns

import (
	"testing"
	"time"

	"github.com/pemba-authz/pemba/server/bubble"
)

// TestYield checks that a long call offers its core only while short calls are expected, and
// loses no more than two thirds of its time to a thread that keeps the core.
func TestYield(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q := New(Config{})
		var offers int
		var kept time.Duration // for how long the other thread keeps the core
		q.yielder.yield = func() {
			offers++
			q.yielder.made = q.yielder.made.Add(-kept)
		}
		offersOf := func(isLong bool, takes time.Duration) int {
			t.Helper()
			offers = 0
			if err := work(t.Context(), q, Caller{}, isLong, takes); err != nil {
				t.Fatal(err)
			}
			return offers
		}
		const takes = 100 * Slice / 2 // a hundred pauses
		if n := offersOf(true, takes); n != 0 {
			t.Errorf("%d offers without a short call", n)
		}
		if n := offersOf(false, Slice/2); n != 0 {
			t.Errorf("%d offers by a short call", n)
		}
		if n := offersOf(true, takes); n != 100 {
			t.Errorf("%d offers in 100 pauses after a short call", n)
		}
		kept = 2 * Slice
		if lost := time.Duration(offersOf(true, takes)) * kept; lost == 0 || lost > 2*takes {
			t.Errorf("%v lost to a busy thread in %v of work", lost, takes)
		}
		offersOf(true, shortExpected)
		if n := offersOf(true, takes); n != 0 {
			t.Errorf("%d offers long after the last short call", n)
		}
	})
}
