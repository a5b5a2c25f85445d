package fairqueue

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

func address(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)}) }

// work makes a call that works for a given time, and pauses after each part of a
// slice.
func work(ctx context.Context, q *Queue, who Caller, isLong bool, takes time.Duration) error {
	var t Turn
	if err := q.Enter(ctx, &t, who, isLong); err != nil {
		return err
	}
	defer t.Leave()
	for ; takes > 0; takes -= Slice / 2 {
		time.Sleep(min(takes, Slice/2))
		if err := t.Pause(ctx); err != nil {
			return err
		}
	}
	return nil
}

// empty fails the test if there are calls left in the queue.
func empty(t *testing.T, q *Queue) {
	t.Helper()
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.short != 0 || len(q.long) != 0 || len(q.lines) != 0 || q.waits != [2]int{} || q.paused != 0 {
		t.Errorf("left in the queue: %d short, %d long, %d lines, %v waiting, %d paused", q.short, len(q.long), len(q.lines), q.waits, q.paused)
	}
	for _, k := range q.shares.keys {
		if k.inside != 0 || k.waits != [2]int{} {
			t.Errorf("key %q has %d inside, %v waiting", k.name, k.inside, k.waits)
		}
	}
}

// TestOthersGoFirst has one caller with a thousand long calls, and others with a
// few. The others may wait for a slice or two, but not for the thousand calls.
func TestOthersGoFirst(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		q := New(Config{Long: 2, Short: 4, MaxWait: time.Hour})
		var heavy sync.WaitGroup
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for range 1000 {
			heavy.Go(func() {
				if err := work(ctx, q, Caller{"heavy", address(1)}, true, 20*time.Millisecond); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		for i, who := range []Caller{{"other", address(1)}, {"heavy", address(2)}, {"third", address(3)}} {
			began := time.Now()
			if err := work(t.Context(), q, who, true, Slice); err != nil {
				t.Error(err)
			}
			if took := time.Since(began); took > 4*Slice {
				t.Errorf("caller %d waited for %v", i, took)
			}
		}
		heavy.Wait()
		empty(t, q)
	})
}

// TestShares has callers that make as many calls as they can. All keys must get
// equal shares, no matter how many addresses and calls they have. The addresses
// with the same key must get equal shares too.
func TestShares(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		q := New(Config{Long: 2, Short: 4, MaxWait: time.Hour})
		ctx, stop := context.WithTimeout(t.Context(), 20*time.Second)
		defer stop()
		var calls sync.WaitGroup
		var answered atomic.Int64
		var of [3]atomic.Int64
		enough := make(chan struct{})
		for i, c := range []struct {
			who   Caller
			calls int
		}{{Caller{"many", address(1)}, 50}, {Caller{"many", address(2)}, 5}, {Caller{"few", address(1)}, 4}} {
			for range c.calls {
				calls.Go(func() {
					for ctx.Err() == nil {
						if work(ctx, q, c.who, true, 7*time.Millisecond) != nil {
							return // at the end of the test
						}
						of[i].Add(1)
						if answered.Add(1) == 5400 {
							close(enough)
						}
					}
				})
			}
		}
		select {
		case <-enough: // after 19 seconds, if both processors are always in use
		case <-ctx.Done():
			t.Fatalf("only %d calls were answered in 20 seconds", answered.Load())
		}
		first, second, few := of[0].Load(), of[1].Load(), of[2].Load()
		if r := float64(first+second) / float64(few); r < 0.95 || r > 1.05 {
			t.Errorf("the keys had %d and %d answers", first+second, few)
		}
		if r := float64(first) / float64(second); r < 0.95 || r > 1.05 {
			t.Errorf("the addresses had %d and %d answers", first, second)
		}
		calls.Wait()
		empty(t, q)
	})
}

// TestFull checks that a call is refused if it would have to wait too long, or past
// its deadline, and that other callers are accepted.
func TestFull(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		q := New(Config{Long: 1, Short: 1, MaxWait: 10 * time.Second})
		heavy := Caller{"heavy", address(1)}
		if err := work(t.Context(), q, heavy, true, time.Second); err != nil { // so that the queue knows how long calls take
			t.Fatal(err)
		}
		refused := 0
		var calls sync.WaitGroup
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		for range 20 {
			calls.Go(func() {
				err := work(ctx, q, heavy, true, time.Second)
				if full, ok := errors.AsType[*FullError](err); ok && full.Wait > 10*time.Second && full.Retry >= full.Wait/2 {
					refused++
				} else if err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		if refused != 8 { // one call works, and eleven wait for at most ten seconds
			t.Errorf("%d of 20 were refused", refused)
		}
		impatient, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if _, ok := errors.AsType[*FullError](work(impatient, q, heavy, true, time.Second)); !ok {
			t.Error("who will not wait so long is not told")
		}
		if err := work(t.Context(), q, Caller{"other", address(1)}, true, time.Millisecond); err != nil {
			t.Errorf("another caller: %v", err)
		}
		calls.Wait()
		empty(t, q)
	})
}

// TestAway gives the place of a call that waits for its client to another call, and
// then back.
func TestAway(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		q := New(Config{Long: 1, Short: 1})
		var sends Turn
		if err := q.Enter(t.Context(), &sends, Caller{Key: "reader"}, true); err != nil {
			t.Fatal(err)
		}
		sends.Away()
		if err := sends.Back(t.Context()); err != nil || !sends.works {
			t.Fatalf("nobody wanted the place, and it is gone: %v", err)
		}
		ended := make(chan error, 1)
		go func() { ended <- work(t.Context(), q, Caller{Key: "other"}, true, 10*time.Millisecond) }()
		synctest.Wait()
		sends.Away()
		synctest.Wait()
		began := time.Now()
		if err := sends.Back(t.Context()); err != nil || !sends.works {
			t.Fatalf("coming back: %v", err)
		}
		if time.Since(began) == 0 {
			t.Error("two work in one place")
		}
		sends.Leave()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		empty(t, q)
	})
}

// TestQueueAtRandom lets random callers enter, wait, pause and give up. There must
// never be too many working calls, and none may be left at the end.
func TestQueueAtRandom(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) { atRandom(t, rand.New(rand.NewPCG(seed, 1))) })
		})
	}
}

func atRandom(t *testing.T, random *rand.Rand) {
	c := Config{Long: 1 + random.IntN(3), Short: 1 + random.IntN(3), MaxWait: time.Duration(1+random.IntN(5)) * time.Second}
	q := New(c)
	var calls sync.WaitGroup
	for range 300 {
		who := Caller{fmt.Sprint(random.IntN(4)), address(random.IntN(3))}
		isLong, takes := random.IntN(2) == 0, time.Duration(random.IntN(50))*time.Millisecond
		patience, away := time.Duration(1+random.IntN(2000))*time.Millisecond, random.IntN(3) == 0
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			var turn Turn
			for range 2 { // a call may enter again
				if q.Enter(ctx, &turn, who, isLong) != nil {
					return
				}
				time.Sleep(takes)
				if away {
					turn.Away()
					time.Sleep(takes)
					_ = turn.Back(ctx) // after an error, the call has left the queue
				}
				_ = turn.Pause(ctx)
				turn.Leave()
			}
		})
		time.Sleep(time.Duration(random.IntN(10)) * time.Millisecond)
		q.mu.Lock()
		if q.short > c.Short || len(q.long) > c.Long {
			t.Errorf("%d short and %d long calls work; %d and %d may", q.short, len(q.long), c.Short, c.Long)
		}
		q.mu.Unlock()
	}
	calls.Wait()
	empty(t, q)
}
