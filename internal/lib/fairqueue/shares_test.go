package fairqueue

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

// load is a set of callers that work until stop.
type load struct {
	q      *Queue
	ctx    context.Context
	cancel context.CancelFunc
	calls  sync.WaitGroup
}

func newLoad(t *testing.T, c Config) *load {
	l := &load{q: New(c)}
	l.ctx, l.cancel = context.WithCancel(t.Context())
	return l
}

// add starts endless long calls that repeat a step, and pause after each.
func (l *load) add(key string, calls int, step func(*Turn)) {
	for range calls {
		l.calls.Go(func() {
			var turn Turn
			defer turn.Leave()
			for err := l.q.Enter(l.ctx, &turn, Caller{Key: key}, true); err == nil; err = turn.Pause(l.ctx) {
				step(&turn)
			}
		})
	}
}

func (l *load) stop(t *testing.T) {
	l.cancel()
	l.calls.Wait()
	empty(t, l.q)
}

// compute is a step of a load.
func compute(*Turn) { time.Sleep(Slice) }

// wantPrompt checks that a cheap long call of another key waits for at most two slices.
func (l *load) wantPrompt(t *testing.T) {
	t.Helper()
	const takes = Slice / 4
	ctx, cancel := context.WithTimeout(t.Context(), 2*Slice+takes)
	defer cancel()
	if err := work(ctx, l.q, Caller{Key: "bystander"}, true, takes); err != nil {
		t.Errorf("a cheap call of another key: %v", err)
	}
}

// TestTurnsOfAnyLength checks that keys get about equal time, not equally many turns.
func TestTurnsOfAnyLength(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		l := newLoad(t, Config{Long: 2})
		defer l.stop(t)
		var had [2]atomic.Int64
		for i, step := range []time.Duration{Slice, 10 * Slice} {
			l.add(fmt.Sprint(i), 4, func(*Turn) {
				time.Sleep(step)
				had[i].Add(int64(step))
			})
		}
		time.Sleep(5 * time.Second)
		small, large := time.Duration(had[0].Load()), time.Duration(had[1].Load())
		if r := float64(large) / float64(small); r < 0.8 || r > 1.25 {
			t.Errorf("the key with small steps had %v, and the one with large steps %v", small, large)
		}
	})
}

func TestCheapCallBesideManyKeys(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		l := newLoad(t, Config{Long: 2})
		defer l.stop(t)
		for i := range 30 {
			l.add(fmt.Sprint(i), 2, compute)
		}
		for range 10 {
			time.Sleep(170 * time.Millisecond)
			l.wantPrompt(t)
		}
	})
}

// TestPastUseFades checks that a key is not kept waiting for what it used while it was alone.
func TestPastUseFades(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		l := newLoad(t, Config{Long: 1})
		defer l.stop(t)
		var steps atomic.Int64
		l.add("early", 1, func(*Turn) {
			time.Sleep(Slice)
			steps.Add(1)
		})
		time.Sleep(5 * time.Second)
		l.add("late", 8, compute)
		time.Sleep(2 * halfLife)
		steps.Store(0)
		time.Sleep(time.Second)
		if had := time.Duration(steps.Load()) * Slice; had < 450*time.Millisecond {
			t.Errorf("the early key had %v of a second", had)
		}
	})
}

// TestNobodyInheritsUse has one key use much time at once, and come back beside a busy key.
func TestNobodyInheritsUse(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		l := newLoad(t, Config{Long: 2})
		defer l.stop(t)
		var turn Turn
		if err := l.q.Enter(t.Context(), &turn, Caller{Key: "large"}, true); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Second)
		l.add("busy", 8, compute)
		time.Sleep(time.Second)
		turn.Leave()
		if err := work(t.Context(), l.q, Caller{Key: "large"}, false, Slice/4); err != nil {
			t.Fatal(err)
		}
		l.wantPrompt(t)
	})
}

// TestWaitingIsNotUse covers a call that keeps its place while it is away, and one that loses it.
func TestWaitingIsNotUse(t *testing.T) {
	for _, c := range []struct{ isLong, replaced bool }{{true, false}, {true, true}, {false, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				q := New(Config{Long: 1, Short: 1})
				var turn Turn
				if err := q.Enter(t.Context(), &turn, Caller{Key: "reader"}, c.isLong); err != nil {
					t.Fatal(err)
				}
				time.Sleep(Slice / 4)
				turn.Away()
				time.Sleep(30 * time.Second)
				if c.replaced {
					ctx, cancel := context.WithTimeout(t.Context(), Slice)
					defer cancel()
					if err := work(ctx, q, Caller{Key: "other"}, c.isLong, Slice/4); err != nil {
						t.Fatalf("taking the place: %v", err)
					}
				}
				if err := turn.Back(t.Context()); err != nil {
					t.Fatal(err)
				}
				time.Sleep(Slice / 4)
				turn.Leave()
				k := q.shares.keys["reader"]
				if used := k.used.at(q.shares.now); used > Slice/2 || k.typical[turn.kind] != Slice/2 {
					t.Errorf("after %v of work, the use is %v and a typical call takes %v", Slice/2, used, k.typical[turn.kind])
				}
				empty(t, q)
			})
		})
	}
}

// TestManyReadersComeBack has more streams wait for their next turn than calls may be
// interrupted. A busy key's calls must still give way.
func TestManyReadersComeBack(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		l := newLoad(t, Config{Long: 1})
		defer l.stop(t)
		l.add("reader", 3*maxPaused, func(turn *Turn) {
			turn.Away()
			time.Sleep(halfLife)
			for err, n := turn.Back(l.ctx), 0; err == nil && n < 5; n++ { // a page takes several slices
				time.Sleep(Slice)
				err = turn.Pause(l.ctx)
			}
		})
		synctest.Wait()
		l.add("busy", 1, compute)
		for range 10 {
			time.Sleep(370 * time.Millisecond)
			l.wantPrompt(t)
		}
	})
}

func TestInterruptedCallsAreBounded(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		l := newLoad(t, Config{Long: 1})
		defer l.stop(t)
		var begun atomic.Int64
		for i := range 2 * maxPaused {
			count := sync.OnceFunc(func() { begun.Add(1) })
			l.add(fmt.Sprint(i), 1, func(*Turn) {
				count()
				time.Sleep(Slice)
			})
		}
		time.Sleep(time.Second)
		if n := begun.Load(); n != maxPaused+1 {
			t.Errorf("%d calls have begun, want %d", n, maxPaused+1)
		}
	})
}
