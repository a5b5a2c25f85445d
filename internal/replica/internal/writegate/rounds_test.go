package writegate

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// roundLog records the entries that a gate submits.
type roundLog struct {
	t    *testing.T
	gate *Gate

	mu        sync.Mutex
	submitted []int
}

// withBusyLeader runs a test on a fake clock, just after a round has begun.
func withBusyLeader(t *testing.T, test func(*roundLog)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := &roundLog{t: t, gate: New()}
		for range busyEntries {
			l.append(t.Context(), Small, 0, 0)
			l.expect("an idle leader", 0)
		}
		test(l)
	})
}

func (l *roundLog) append(ctx context.Context, kind Kind, number int, blocks time.Duration) *Entry {
	e := &Entry{Context: ctx, Kind: kind, Submit: func() {
		time.Sleep(blocks)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.submitted = append(l.submitted, number)
	}}
	l.gate.Append(e)
	return e
}

// expect compares what was submitted since its last call.
func (l *roundLog) expect(when string, want ...int) {
	l.t.Helper()
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Equal(l.submitted, want) {
		l.t.Errorf("%s: submitted %v, want %v", when, l.submitted, want)
	}
	l.submitted = nil
}

func TestWhatBeginsARound(t *testing.T) {
	for name, begin := range map[string]func(*roundLog) []int{
		"the interval": func(*roundLog) []int {
			time.Sleep(roundInterval)
			return nil
		},
		"finished entries": func(l *roundLog) []int {
			l.gate.Finished()
			return nil
		},
		"a large write": func(l *roundLog) []int {
			l.append(l.t.Context(), Bulk, 3, 0)
			return []int{3}
		},
		"a near deadline": func(l *roundLog) []int {
			ctx, cancel := context.WithTimeout(l.t.Context(), roundInterval)
			l.t.Cleanup(cancel)
			l.append(ctx, Small, 3, 0)
			return []int{3}
		},
	} {
		withBusyLeader(t, func(l *roundLog) {
			l.append(l.t.Context(), Small, 1, 0)
			l.append(l.t.Context(), Small, 2, 0)
			l.expect("before " + name)
			l.expect(name, append([]int{1, 2}, begin(l)...)...)
		})
	}
}

func TestCancelledEntryIsNeverSubmitted(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Second} { // until its caller notices
		withBusyLeader(t, func(l *roundLog) {
			ctx, cancel := context.WithCancel(l.t.Context())
			cancelled := l.append(ctx, Small, 1, 0)
			l.append(l.t.Context(), Small, 2, 0)
			cancel()
			time.Sleep(delay)
			if err := cancelled.Await(); !errors.Is(err, context.Canceled) {
				l.t.Errorf("the cancelled entry: %v", err)
			}
			time.Sleep(roundInterval)
			l.expect("after the round", 2)
		})
	}
}

// The log blocks at times, and callers give up meanwhile.
func TestRoundsKeepOrderAndOutcomes(t *testing.T) {
	withBusyLeader(t, func(l *roundLog) {
		random := rand.New(rand.NewPCG(1, 2))
		upTo := func(limit time.Duration) time.Duration { return time.Duration(random.Int64N(int64(limit))) }
		failures := make([]error, 2000)
		var callers sync.WaitGroup
		for i := range failures {
			time.Sleep(upTo(2 * time.Millisecond))
			ctx, cancel := context.WithCancel(l.t.Context())
			time.AfterFunc(upTo(20*time.Millisecond), cancel)
			kind := []Kind{Small, Small, Small, Small, Medium}[random.IntN(5)]
			blocks := upTo(2 * time.Millisecond)
			callers.Go(func() {
				failures[i] = l.append(ctx, kind, i, blocks).Await()
				if failures[i] == nil {
					l.gate.Finished()
				}
			})
			synctest.Wait()
		}
		callers.Wait()
		time.Sleep(time.Second)
		var want []int
		for i, err := range failures {
			if err == nil {
				want = append(want, i)
			}
		}
		l.expect("at the end", want...)
		if unfinished := l.gate.rounds.unfinished; unfinished != busyEntries || len(want) < 100 || len(want) > 1900 {
			l.t.Errorf("%d entries are unfinished, and %d were submitted", unfinished, len(want))
		}
	})
}
