package writegate

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const cheap = 20 * time.Microsecond

// leader is a log with a commit latency, and a state machine that applies it in order.
type leader struct {
	t       *testing.T
	gate    *Gate
	commit  time.Duration
	machine chan struct{}
	writers sync.WaitGroup
}

// simulate runs a test on a fake clock, after which the gate must be empty.
func simulate(t *testing.T, commit time.Duration, test func(*leader)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := &leader{t: t, gate: New(), commit: commit, machine: make(chan struct{}, 1)}
		test(l)
		l.writers.Wait()
		time.Sleep(time.Minute)
		l.gate.mu.Lock()
		defer l.gate.mu.Unlock()
		for i := range l.gate.lanes {
			if left := &l.gate.lanes[i]; left.inFlight != 0 || left.waiting != 0 || len(left.queued) > 0 {
				t.Errorf("lane %d is left with %+v", i, left.window)
			}
		}
	})
}

// write returns its latency, or the time after which ctx ended it.
func (l *leader) write(ctx context.Context, w Write, cost time.Duration) time.Duration {
	began := time.Now()
	ticket, err := l.gate.Admit(ctx, w)
	if err != nil {
		return time.Since(began)
	}
	time.Sleep(l.commit)
	l.machine <- struct{}{}
	l.gate.Applying(true)
	time.Sleep(cost)
	l.gate.Applying(false)
	<-l.machine
	retained := 0
	if w.Lane == Medium || w.Lane == Bulk {
		retained = w.Bytes
	}
	ticket.Done(cost, retained)
	return time.Since(began)
}

// start starts clients that each write several times.
func (l *leader) start(clients, each int, w Write, cost time.Duration) {
	for range clients {
		l.writers.Go(func() {
			for range each {
				l.write(l.t.Context(), w, cost)
			}
		})
	}
}

// drain returns the time until all writers have finished.
func (l *leader) drain() time.Duration {
	began := time.Now()
	l.writers.Wait()
	return time.Since(began)
}

// expect starts a cheap write that must end within a time.
func (l *leader) expect(w Write, within time.Duration) {
	l.writers.Go(func() {
		if took := l.write(l.t.Context(), w, cheap); took > within {
			l.t.Errorf("%+v took %v, want at most %v", w, took, within)
		}
	})
}

func TestRandomMixes(t *testing.T) {
	for seed := range uint64(24) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			simulate(t, time.Duration(1+random.IntN(5))*time.Millisecond, func(l *leader) { runMix(l, random) })
		})
	}
}

// runMix queues 30 s of expensive writes after cheap ones, and beside those of another caller.
func runMix(l *leader, random *rand.Rand) {
	heavy := Write{Caller: "0", Lane: []Lane{Reading, Reading, Bulk, GuardedRevocation}[random.IntN(4)], Bytes: 500}
	l.start(1+random.IntN(64), random.IntN(20), heavy, cheap)
	l.drain()
	time.Sleep(100 * time.Millisecond)

	cost := 10 * time.Millisecond << random.IntN(8)
	callers := 1 + random.IntN(3)
	for i := range int(30 * time.Second / cost) {
		w := heavy
		w.Caller = fmt.Sprint(i % callers)
		ctx, cancel := context.WithTimeout(l.t.Context(), time.Duration(random.IntN(200))*time.Second)
		l.writers.Go(func() {
			defer cancel()
			l.write(ctx, w, cost)
		})
	}
	// Cheap writes open the lane, so each expensive caller may fill a window of its own.
	inFlight := time.Duration(callers)*max(2*MaxLag+cost, 2*cost) + 50*time.Millisecond
	for range 400 {
		time.Sleep(time.Duration(random.IntN(50)) * time.Millisecond)
		l.expect(Write{Caller: "0", Lane: NamedRevocation, Bytes: 100}, inFlight)
		l.expect(Write{Caller: "0", Lane: Small, Bytes: 100}, 2*inFlight)
		l.expect(Write{Caller: "other", Lane: heavy.Lane, Bytes: 100}, 4*inFlight)
		l.expect(Write{Caller: "0", Lane: FilterRevocation, Bytes: 100}, 4*inFlight)
	}
}

func TestCheapWritesShareCommits(t *testing.T) {
	const rounds = 50
	for commit, clients := range map[time.Duration]int{time.Millisecond: 16, 200 * time.Millisecond: 100} {
		for lane := range laneCount {
			simulate(t, commit, func(l *leader) {
				l.start(clients, rounds, Write{Lane: lane, Bytes: 4000}, cheap)
				if took := l.drain(); took > rounds*commit*5/4 {
					t.Errorf("lane %d: %d rounds of %v took %v", lane, rounds, commit, took)
				}
			})
		}
	}
}

func TestSuddenExpenseFillsOneWindow(t *testing.T) {
	simulate(t, time.Millisecond, func(l *leader) {
		const cost = 100 * time.Millisecond
		l.start(500, 1, Write{Lane: Reading}, cheap)
		synctest.Wait()
		l.start(300, 1, Write{Lane: Reading}, cost)
		time.Sleep(cost)
		l.expect(Write{Lane: FilterRevocation}, (fastCommitUnits+1)*cost)
		time.Sleep(2 * fastCommitUnits * cost)
		l.expect(Write{Lane: FilterRevocation}, 2*MaxLag+cost)
	})
}

// Each write that enters the log behind a long one takes one of raft's few places for batches.
func TestOnlyRevocationsJoinALaggingLane(t *testing.T) {
	simulate(t, time.Millisecond, func(l *leader) {
		l.start(1, 1, Write{Lane: Bulk}, 10*time.Second)
		for range 5 {
			time.Sleep(time.Second)
			l.start(1, 1, Write{Lane: Small}, cheap)
			l.start(1, 1, Write{Lane: NamedRevocation}, cheap)
		}
		synctest.Wait()
		if n := l.gate.Waiting(); n != 4 {
			t.Errorf("%d writes wait, want all small ones but the first", n)
		}
	})
}

func TestShortage(t *testing.T) {
	simulate(t, time.Millisecond, func(l *leader) {
		part := Write{Lane: Bulk, Bytes: 5 * Unit}
		l.gate.ReportShortage(12 * time.Second)
		l.start(8, 1, part, cheap)
		time.Sleep(7 * time.Second)
		if n := l.gate.Waiting(); n != 6 {
			t.Errorf("%d of 8 parts wait, want 6", n)
		}
		l.expect(Write{Lane: Medium, Bytes: 5000}, 10*time.Millisecond)
		ctx, cancel := context.WithTimeout(l.t.Context(), 2*time.Second)
		defer cancel()
		if took := l.write(ctx, part, cheap); took < time.Second || ctx.Err() != nil {
			t.Errorf("a write with a deadline took %v", took)
		}
		if took := l.drain(); took > 5*time.Second {
			t.Errorf("parts waited for %v, beyond the shortage", took)
		}
	})
}

func TestIdleCallersAreForgotten(t *testing.T) {
	simulate(t, time.Millisecond, func(l *leader) {
		for i := range 5000 {
			l.write(l.t.Context(), Write{Caller: fmt.Sprint(i), Lane: Reading}, cheap)
		}
		if n := len(l.gate.lanes[Reading].flows); n > 100 {
			t.Errorf("%d callers are remembered", n)
		}
	})
}
