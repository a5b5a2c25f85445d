package cpushare

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func never() bool  { return false }
func always() bool { return true }

func TestPacerDefersOnlyForRequestsWithoutCore(t *testing.T) {
	const work = 1000 * slice
	for name, c := range map[string]struct {
		pacer    *Pacer
		requests bool
		slowdown time.Duration
	}{
		"saturated":   {&Pacer{hasCore: never}, true, maxSlowdown},
		"no requests": {&Pacer{hasCore: never}, false, 0},
		"free core":   {&Pacer{hasCore: always}, true, 0},
		"capped":      {&Pacer{hasCore: always, Capped: true}, false, maxSlowdown},
		"urgent":      {&Pacer{hasCore: never, Capped: true, Urgent: always}, true, 0},
	} {
		simulate(t, func(t *testing.T) {
			began := time.Now()
			c.pacer.Pause()
			for range 4 * work / slice {
				if c.requests {
					NoteRequest(time.Now())
				}
				time.Sleep(slice / 4)
				c.pacer.Pause()
			}
			if slept := time.Since(began) - work; slept != c.slowdown*work {
				t.Errorf("%s: slept for %v during %v of work", name, slept, work)
			}
		})
	}
}

// Under overload, a sleep lasts until all waiting requests have run.
func TestPacerMakesUpForLongSleeps(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const work, runQueue = 1000 * slice, 100 * slice
		p := Pacer{hasCore: func() bool {
			time.Sleep(runQueue)
			return false
		}}
		began := time.Now()
		for range work / slice {
			NoteRequest(time.Now())
			time.Sleep(slice)
			p.Pause()
		}
		if slept := time.Since(began) - work; slept > maxSlowdown*work+2*runQueue {
			t.Errorf("slept for %v during %v of work", slept, work)
		}
	})
}

func TestParallelStepsShareOneRate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const steps, step = 5, 20 * slice
		var urgent atomic.Bool
		p := Pacer{hasCore: never, Urgent: urgent.Load}
		pauseAll := func() time.Duration {
			began := time.Now()
			NoteRequest(began)
			var running sync.WaitGroup
			for range steps {
				running.Go(func() { p.PauseAfter(step) })
			}
			running.Wait()
			return time.Since(began)
		}
		if took := pauseAll(); took != steps*maxSlowdown*step {
			t.Errorf("%d steps of %v slept for %v", steps, step, took)
		}
		time.AfterFunc(step, func() { urgent.Store(true) })
		if took := pauseAll(); took > 2*step {
			t.Errorf("the steps slept for %v, but were urgent after %v", took, step)
		}
		urgent.Store(false)
		if took := pauseAll(); took > steps*maxSlowdown*step {
			t.Errorf("after an interrupted sleep, the steps slept for %v", took)
		}
	})
}

func TestBusyGoroutinesTakeTheFreeCore(t *testing.T) {
	await := func(want bool) {
		for deadline := time.Now().Add(30 * time.Second); leavesCoreFree() != want; time.Sleep(slice) {
			if time.Now().After(deadline) {
				t.Errorf("a core is free: %t, want %t", !want, want)
				return
			}
		}
	}
	var stop atomic.Bool
	var running sync.WaitGroup
	for range max(Cores()-1, 1) {
		running.Go(func() {
			for !stop.Load() {
				runtime.Gosched()
			}
		})
	}
	await(false)
	stop.Store(true)
	running.Wait()
	await(true)
}
