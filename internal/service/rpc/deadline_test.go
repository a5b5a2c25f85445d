package rpc

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

// TestDeadline treats a deadline and a context of the standard library alike, in random ways.
// Both must say the same, and so must the contexts derived from them.
func TestDeadline(t *testing.T) {
	for seed := range uint64(500) {
		faketime.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			parent, leave := context.WithCancelCause(context.WithValue(t.Context(), backend.CallKey{}, seed))
			defer leave(nil)
			parent, cancel := context.WithTimeout(parent, time.Duration(1+4*random.IntN(2))*time.Second)
			defer cancel()
			at := time.Now().Add(2 * time.Second)
			theirs, end := context.WithDeadline(parent, at)
			ours := withDeadline(parent, at)
			defer end()
			defer ours.end()
			pairs := [][2]context.Context{{ours, theirs}}
			for step := range 8 {
				switch random.IntN(12) {
				case 0:
					leave(errors.New("the client has left"))
				case 1:
					ours.end()
					end()
				case 2:
					a, cancelA := context.WithCancel(ours)
					b, cancelB := context.WithCancel(theirs)
					t.Cleanup(cancelA)
					t.Cleanup(cancelB)
					pairs = append(pairs, [2]context.Context{a, b})
				case 3, 4, 5, 6:
					<-time.After(700 * time.Millisecond)
				}
				synctest.Wait()
				for _, p := range pairs {
					if got, want := viewOfContext(p[0], step == 7), viewOfContext(p[1], step == 7); got != want {
						t.Fatalf("seed %d, step %d: %+v, want %+v", seed, step, got, want)
					}
				}
			}
		})
	}
}

// TestDeadlineWithoutTimer does what a check does that never waits.
func TestDeadlineWithoutTimer(t *testing.T) {
	d := withDeadline(t.Context(), time.Now().Add(time.Hour))
	if v := viewOfContext(d, false); v.err != nil {
		t.Errorf("it has ended: %v", v.err)
	}
	if d.end(); d.timed != nil {
		t.Error("a timer was started")
	}
}

type contextView struct {
	err, cause error
	at         time.Time
	value      any
	done       bool
}

// viewOfContext returns what a context says. Asking whether it is done starts its timer.
func viewOfContext(ctx context.Context, askDone bool) contextView {
	v := contextView{err: ctx.Err(), cause: context.Cause(ctx), value: ctx.Value(backend.CallKey{})}
	if v.at, _ = ctx.Deadline(); askDone {
		select {
		case <-ctx.Done():
			v.done = true
		default:
		}
	}
	return v
}
