package writegate

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"
)

// A caller gives a write up and sends the next, which reaches the gate before the cancellation.
func TestAbandonedWriteNeverFollowsTheNext(t *testing.T) {
	var abandoned, applied atomic.Int64
	for seed := range uint64(16) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			between := func(low, high time.Duration) time.Duration {
				return low + time.Duration(random.Int64N(int64(high-low)))
			}
			draw := func(caller string) (Write, time.Duration) {
				w := Write{Caller: caller, Kind: Kind(random.IntN(int(kindCount))), Bytes: 100 << random.IntN(12)}
				if w.Kind == Small && random.IntN(2) == 0 {
					w.Hold = Grace
				}
				if w.Kind.isSized() || random.IntN(4) > 0 {
					return w, cheap
				}
				return w, between(0, 2*MaxLag)
			}
			simulate(t, between(time.Millisecond, 20*time.Millisecond), func(l *leader) {
				for range 500 {
					time.Sleep(between(0, 100*time.Millisecond))
					if seed%2 == 0 && random.IntN(30) == 0 {
						l.gate.ReportShortage(time.Second)
					}
					caller := fmt.Sprint(random.IntN(3))
					grant, grantCost := draw(caller)
					next, nextCost := draw(caller)
					patience := between(1, time.Second)
					ctx, cancel := context.WithTimeout(l.t.Context(), between(2*time.Second, 4*time.Second))
					time.AfterFunc(patience+Grace-1, cancel)
					granted := make(chan int, 1)
					l.writers.Go(func() { granted <- l.enter(ctx, grant, grantCost) })
					l.writers.Go(func() {
						time.Sleep(patience)
						nextIndex := l.enter(l.t.Context(), next, nextCost)
						switch index := <-granted; {
						case index > nextIndex:
							t.Errorf("%+v has index %d, after %+v at %d", grant, index, next, nextIndex)
						case index == 0:
							abandoned.Add(1)
						default:
							applied.Add(1)
						}
					})
				}
			})
		})
	}
	if abandoned.Load() < 100 || applied.Load() < 100 {
		t.Errorf("%d writes were withdrawn and %d applied, want many of both", abandoned.Load(), applied.Load())
	}
}

// The shortage holds the caller's large writes back for longer than Grace anyway.
func TestSmallWritesOvertakeThrottledOnesAtOnce(t *testing.T) {
	simulate(t, time.Millisecond, func(l *leader) {
		l.gate.ReportShortage(10 * time.Second)
		l.start(3, 1, Write{Kind: Bulk, Bytes: 5 * Unit}, cheap)
		time.Sleep(time.Second)
		for _, kind := range []Kind{Small, Reading, FilterRevocation} {
			l.expect(Write{Kind: kind}, 10*time.Millisecond)
		}
	})
}

// The third write has so little time that it releases the first from the shortage.
func TestOvertakenWriteStaysThrottledForGrace(t *testing.T) {
	simulate(t, time.Millisecond, func(l *leader) {
		part := Write{Kind: Bulk, Bytes: 5 * Unit}
		l.gate.ReportShortage(10 * time.Second)
		l.write(l.t.Context(), part, cheap)
		abandoned, cancel := context.WithCancel(l.t.Context())
		l.writers.Go(func() {
			if l.enter(abandoned, part, cheap) != 0 {
				t.Error("the abandoned write was applied")
			}
		})
		time.Sleep(time.Second)
		time.AfterFunc(Grace-1, cancel)
		l.write(l.t.Context(), Write{Kind: Small}, cheap)
		urgent, end := context.WithTimeout(l.t.Context(), Grace/2)
		defer end()
		l.write(urgent, part, cheap)
	})
}

// The caller's small writes fill their window for longer than Grace.
func TestSmallWritesAreNeverOvertaken(t *testing.T) {
	simulate(t, 5*Grace, func(l *leader) {
		const small = 200
		l.start(small, 1, Write{Kind: Small, Bytes: 4000}, cheap)
		time.Sleep(time.Millisecond)
		if index := l.enter(l.t.Context(), Write{Kind: FilterRevocation}, cheap); index != small+1 {
			t.Errorf("the revocation has index %d, after %d small writes", index, small)
		}
	})
}
