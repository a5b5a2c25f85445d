package backend

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/fairqueue"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

// TestWaitForRevision checks that a call gives up its place while it waits for a revision, but
// not while one of its background goroutines does.
func TestWaitForRevision(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		q := fairqueue.New(fairqueue.Config{Long: 1})
		call := &CallContext{Context: t.Context()}
		if err := q.Enter(call, &call.Call.Turn, fairqueue.Caller{Key: "waits"}, LongWork); err != nil {
			t.Fatal(err)
		}
		defer Rest(call)
		worked := errors.New("another call has worked")
		another := func(context.Context) (*replica.Snapshot, error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			var turn fairqueue.Turn
			if err := q.Enter(ctx, &turn, fairqueue.Caller{Key: "other"}, LongWork); err != nil {
				return nil, err
			}
			turn.Leave()
			return nil, worked
		}
		if _, err := whileAway(call, another); !errors.Is(err, worked) {
			t.Errorf("beside a waiting call: %v", err)
		}
		nested := func(ctx context.Context) (*replica.Snapshot, error) {
			if turnOf(ctx) != nil {
				t.Error("a nested wait would give the place up again")
			}
			return whileAway(ctx, another)
		}
		if _, err := whileAway(call, nested); !errors.Is(err, worked) {
			t.Errorf("beside a nested wait: %v", err)
		}
		if _, err := whileAway(InBackground(call), another); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("beside a working call: %v", err)
		}
	})
}
