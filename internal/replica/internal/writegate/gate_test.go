package writegate

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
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
	writers sync.WaitGroup

	mu      sync.Mutex
	last    int           // the index of the newest entry
	applied chan struct{} // closed when that entry is applied
}

// simulate runs a test on a fake clock, after which the gate must be empty.
func simulate(t *testing.T, commit time.Duration, test func(*leader)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := &leader{t: t, gate: New(), commit: commit, applied: make(chan struct{})}
		close(l.applied)
		test(l)
		l.writers.Wait()
		time.Sleep(time.Minute)
		g := l.gate
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.inFlight+g.waiting+len(g.queued)+g.heavy.inFlight+g.light.inFlight+g.revocations.inFlight != 0 || g.entering != nil {
			t.Errorf("the gate is not empty: %+v", g)
		}
		for name, c := range g.callers.byName {
			if !c.isExpired(time.Now()) {
				t.Errorf("caller %q is left with writes", name)
			}
		}
	})
}

// enter returns the index of a write once it is applied, or 0 if ctx ends before its admission.
func (l *leader) enter(ctx context.Context, w Write, cost time.Duration) (index int) {
	ticket, err := l.gate.Admit(ctx, w)
	if err != nil {
		return 0
	}
	runtime.Gosched() // another write may be scheduled first
	l.mu.Lock()
	previous := l.applied
	applied := make(chan struct{})
	l.applied = applied
	l.last++
	index = l.last
	l.mu.Unlock()
	ticket.Appended()

	time.Sleep(l.commit)
	<-previous
	l.gate.Applying(true)
	time.Sleep(cost)
	l.gate.Applying(false)
	close(applied)
	retained := 0
	if w.Kind == Medium || w.Kind == Bulk {
		retained = w.Bytes
	}
	ticket.Done(cost, retained)
	return index
}

// write returns its latency, or the time after which ctx ended it.
func (l *leader) write(ctx context.Context, w Write, cost time.Duration) time.Duration {
	began := time.Now()
	l.enter(ctx, w, cost)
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
	heavy := Write{Caller: "0", Kind: []Kind{Reading, Reading, Bulk, GuardedRevocation}[random.IntN(4)], Bytes: 500}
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
	// Until it is measured, each expensive caller may fill a window of its own.
	inFlight := time.Duration(callers)*max(2*MaxLag+cost, 2*cost) + Grace + 50*time.Millisecond
	for range 400 {
		time.Sleep(time.Duration(random.IntN(50)) * time.Millisecond)
		l.expect(Write{Caller: "0", Kind: Small, Bytes: 100}, inFlight)
		l.expect(Write{Caller: "0", Kind: FilterRevocation, Bytes: 100}, 2*inFlight)
		l.expect(Write{Caller: "other", Kind: heavy.Kind, Bytes: 100}, 4*inFlight)
	}
}

func TestCheapWritesShareCommits(t *testing.T) {
	const rounds = 50
	for commit, clients := range map[time.Duration]int{time.Millisecond: 16, 200 * time.Millisecond: 100} {
		for kind := range kindCount {
			simulate(t, commit, func(l *leader) {
				l.start(clients, rounds, Write{Kind: kind, Bytes: 4000}, cheap)
				if took := l.drain(); took > rounds*commit*5/4 {
					t.Errorf("kind %d: %d rounds of %v took %v", kind, rounds, commit, took)
				}
			})
		}
	}
}

func TestSuddenExpenseFillsOneWindow(t *testing.T) {
	simulate(t, time.Millisecond, func(l *leader) {
		const cost = 100 * time.Millisecond
		l.start(500, 1, Write{Kind: Reading}, cheap)
		synctest.Wait()
		l.start(300, 1, Write{Kind: Reading}, cost)
		time.Sleep(cost)
		l.expect(Write{Kind: FilterRevocation}, (fastCommitUnits+1)*cost+Grace)
		time.Sleep(2 * fastCommitUnits * cost)
		l.expect(Write{Kind: FilterRevocation}, 2*MaxLag+cost+Grace)
	})
}

// Each write that enters the log behind a long one takes one of raft's few places for batches.
func TestWritesWaitOutsideTheLogForALongOne(t *testing.T) {
	simulate(t, time.Millisecond, func(l *leader) {
		l.start(1, 1, Write{Kind: Bulk}, 10*time.Second)
		kinds := []Kind{Small, Reading, FilterRevocation, Small, GuardedRevocation, Medium}
		for i, kind := range kinds {
			time.Sleep(time.Second)
			l.writers.Go(func() {
				if index := l.enter(l.t.Context(), Write{Caller: fmt.Sprint(i % 2), Kind: kind}, cheap); index != i+2 {
					t.Errorf("write %d has index %d, want arrival order", i+2, index)
				}
			})
		}
		synctest.Wait()
		if n := l.gate.Waiting(); n != int64(len(kinds)) {
			t.Errorf("%d of %d writes wait", n, len(kinds))
		}
	})
}

// A write in flight fails when the disk stalls. The others must then reach the log to fail too.
func TestWritesDoNotWaitForAStalledMachine(t *testing.T) {
	simulate(t, time.Millisecond, func(l *leader) {
		first, _ := l.gate.Admit(t.Context(), Write{})
		l.gate.Applying(true)
		time.Sleep(time.Second)
		time.AfterFunc(time.Second, first.Failed)
		ctx, cancel := context.WithTimeout(l.t.Context(), 2*time.Second)
		defer cancel()
		second, err := l.gate.Admit(ctx, Write{})
		if err != nil {
			l.t.Fatal(err)
		}
		second.Failed()
	})
}

// steady sends cheap writes at a fixed rate for a time, and returns their median latency.
func (l *leader) steady(w Write, interval, duration time.Duration) time.Duration {
	latencies := make([]time.Duration, duration/interval)
	var writing sync.WaitGroup
	for i := range latencies {
		time.Sleep(interval)
		writing.Go(func() { latencies[i] = l.write(l.t.Context(), w, cheap) })
	}
	writing.Wait()
	slices.Sort(latencies)
	return latencies[len(latencies)/2]
}

func TestCheapConditionsAreAsFastAsPlainWrites(t *testing.T) {
	const duration = 20 * time.Second
	for _, cost := range []time.Duration{80 * time.Millisecond, 400 * time.Millisecond, 2500 * time.Millisecond} {
		for _, heavy := range []Kind{Bulk, Reading} {
			for _, jobs := range []int{1, 8} {
				simulate(t, 5*time.Millisecond, func(l *leader) {
					l.start(jobs, int(duration/cost)/jobs+1, Write{Caller: "job", Kind: heavy, Bytes: 4 * Unit}, cost)
					var medians [kindCount]time.Duration
					for _, kind := range []Kind{Small, Reading, FilterRevocation, GuardedRevocation} {
						l.writers.Go(func() {
							medians[kind] = l.steady(Write{Caller: "service", Kind: kind, Bytes: 200}, 25*time.Millisecond, duration)
						})
					}
					if took := l.drain(); took > 2*duration+time.Duration(jobs)*cost {
						t.Errorf("%d jobs of kind %d and cost %v took %v", jobs, heavy, cost, took)
					}
					if slices.Max(medians[:]) > medians[Small]*3/2 {
						t.Errorf("beside %d jobs of kind %d and cost %v, the medians by kind are %v", jobs, heavy, cost, medians)
					}
				})
			}
		}
	}
}

func TestSaturatingCheapWritesLeaveAnImportHalfItsSpeed(t *testing.T) {
	simulate(t, time.Millisecond, func(l *leader) {
		const parts = 20
		const cost = 100 * time.Millisecond
		l.start(200, 250, Write{Caller: "service", Kind: Reading}, cheap)
		began := time.Now()
		for range parts {
			l.write(l.t.Context(), Write{Caller: "job", Kind: Bulk, Bytes: 4 * Unit}, cost)
		}
		if took := time.Since(began); took > parts*cost*21/10 || l.gate.Waiting() == 0 {
			t.Errorf("the import took %v, and %d writes wait", took, l.gate.Waiting())
		}
	})
}

func TestManyNewCallersShareAWindow(t *testing.T) {
	for kind, unaffected := range map[Kind]Kind{Reading: FilterRevocation, FilterRevocation: Reading, GuardedRevocation: Medium} {
		simulate(t, time.Millisecond, func(l *leader) {
			const cost = time.Second
			for i := range 30 {
				l.start(2, 1, Write{Caller: fmt.Sprint(i), Kind: kind}, cost)
			}
			for range 20 {
				time.Sleep(cost * 7 / 10)
				l.expect(Write{Caller: "other", Kind: Small}, 3*cost)
				synctest.Wait() // or the two would arrive in either order
				l.expect(Write{Caller: "other", Kind: unaffected}, 3*cost)
			}
		})
	}
}

func TestWritesThatWereDueLeaveNoDebt(t *testing.T) {
	simulate(t, time.Millisecond, func(l *leader) {
		l.gate.ReportShortage(time.Minute)
		for range 100 {
			ctx, cancel := context.WithTimeout(l.t.Context(), 2*time.Second)
			l.writers.Go(func() {
				defer cancel()
				l.write(ctx, Write{Caller: "job", Kind: Medium, Bytes: Unit * 9 / 10}, cheap)
			})
			time.Sleep(100 * time.Millisecond)
		}
		l.drain()
		l.expect(Write{Caller: "other", Kind: Medium, Bytes: 8000}, time.Second)
	})
}

func TestShortage(t *testing.T) {
	simulate(t, time.Millisecond, func(l *leader) {
		part := Write{Kind: Bulk, Bytes: 5 * Unit}
		l.gate.ReportShortage(12 * time.Second)
		l.start(8, 1, part, cheap)
		time.Sleep(7 * time.Second)
		if n := l.gate.Waiting(); n != 6 {
			t.Errorf("%d of 8 parts wait, want 6", n)
		}
		l.expect(Write{Kind: Medium, Bytes: 5000}, 10*time.Millisecond)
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
			l.write(l.t.Context(), Write{Caller: fmt.Sprint(i), Kind: Reading}, cheap)
		}
		if n := len(l.gate.callers.byName); n > 100 {
			t.Errorf("%d callers are remembered", n)
		}
	})
}
