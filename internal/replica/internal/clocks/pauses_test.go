package clocks

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

// runPauses returns a running detector, and a function that pauses its process.
func runPauses(t *testing.T) (p *Pauses, pause func(time.Duration)) {
	began := time.Now()
	var missed atomic.Int64
	p = NewPauses(func() time.Duration { return time.Since(began) + time.Duration(missed.Load()) })
	time.Sleep(time.Minute) // a slow start is no pause
	go p.Run(t.Context().Done())
	synctest.Wait()
	return p, func(d time.Duration) { missed.Add(int64(d)) }
}

func TestPauseDelaysEarlierRequestsAndItsBacklog(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		p, pause := runPauses(t)
		early := time.Now()
		expect := func(what string, arrived time.Time, delayed bool) {
			t.Helper()
			if got := p.Delayed(arrived); (got > 0) != delayed {
				t.Errorf("%s: delayed by %v", what, got)
			}
		}
		time.Sleep(time.Hour)
		expect("a slow request", early, false)
		pause(time.Second)
		expect("after a hiccup", early, false)
		pause(3 * time.Second)
		expect("before the ticker has run", time.Now(), true)
		time.Sleep(minBacklog)
		expect("a new request", time.Now(), false)
		time.Sleep(time.Hour)
		expect("an earlier request, much later", early, true)
		expect("a new request, much later", time.Now(), false)
	})
}

func TestLongBacklogIsBounded(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		p, pause := runPauses(t)
		pause(time.Minute)
		resumed := time.Now()
		for p.Delayed(time.Now()) > 0 && time.Since(resumed) < time.Minute {
			time.Sleep(backlogQuiet / 2)
		}
		if got := time.Since(resumed); got != maxBacklog {
			t.Errorf("steady requests were refused for %v, want %v", got, maxBacklog)
		}
	})
}
