package cpushare

import (
	"runtime"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

// simulate runs a test on a fake clock, without the requests of earlier tests.
func simulate(t *testing.T, test func(*testing.T)) {
	t.Helper()
	requests.until.Store(0)
	shortRequests.until.Store(0)
	faketime.Test(t, test)
}

// TestYield checks that work offers its core only while short requests are expected, and
// loses no more than two thirds of its time to a thread that keeps the core.
func TestYield(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const steps = 100
		var offers int
		var kept time.Duration // for how long the other thread keeps the core
		y := yielder{made: time.Now(), yield: func() {
			offers++
			time.Sleep(kept)
		}}
		work := func() int {
			offers = 0
			for range steps {
				time.Sleep(slice)
				y.offer(time.Now())
			}
			return offers
		}
		NoteRequest(time.Now())
		if n := work(); n != 0 {
			t.Errorf("%d offers without a short request", n)
		}
		NoteShortRequest(time.Now())
		if n := work(); n != steps {
			t.Errorf("%d offers in %d steps after a short request", n, steps)
		}
		kept = 4 * slice
		if lost := time.Duration(work()) * kept; lost == 0 || lost > 2*steps*slice {
			t.Errorf("%v lost to a busy thread in %v of work", lost, steps*slice)
		}
		time.Sleep(expectedFor)
		if n := work(); n != 0 {
			t.Errorf("%d offers long after the last short request", n)
		}
	})
}

func TestParallelismLeavesCoreForChecks(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for cores, want := range map[int]int{1: 1, 2: 1, 8: 7} {
		simulate(t, func(t *testing.T) {
			runtime.GOMAXPROCS(cores)
			if got := Parallelism(); got != cores {
				t.Errorf("%d of %d cores without checks", got, cores)
			}
			NoteShortRequest(time.Now())
			if got := Parallelism(); got != want {
				t.Errorf("%d of %d cores beside checks, want %d", got, cores, want)
			}
		})
	}
}
