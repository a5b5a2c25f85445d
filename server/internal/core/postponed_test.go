package core

import (
	"context"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
	"github.com/pemba-authz/pemba/server/turns"
)

// TestPostponedTakes checks that only work of short calls is taken, and only so much.
func TestPostponedTakes(t *testing.T) {
	p := &postponed{waiting: make(chan postponedWork, mostPostponed)}
	snap := &replica.Snapshot{Snapshot: &store.Snapshot{}}
	taken := func(from engine.Reader, isLong bool) bool {
		ctx := &CallContext{Context: t.Context()}
		if err := turns.New(turns.Config{}).Enter(ctx, &ctx.Call.Turn, turns.Caller{}, isLong); err != nil {
			t.Fatal(err)
		}
		return p.take(ctx, from, func(context.Context, engine.Reader) {})
	}
	if taken(snap, LongWork) || taken(engine.NewMemory(), ShortWork) || p.take(t.Context(), snap, nil) {
		t.Error("took work of a long call, of another Reader or without a call")
	}
	for i := range mostPostponed + 1 {
		if got := taken(snap, ShortWork); got != (i < mostPostponed) {
			t.Errorf("with %d waiting, taken: %v", i, got)
		}
	}
}
