package core

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/server/internal/scope"
)

// Limits of concurrent comparisons. A scoped key has one, because it cannot use the console,
// which explains differences beside a running comparison.
const (
	maxComparisons       = 4
	maxCallerComparisons = 2
	maxScopedComparisons = 3 // of all scoped keys together

	comparisonWait = 5 * time.Second
)

var errComparisons = refusal("comparisons", "the server allows at most %d concurrent access comparisons: %d per caller, 1 per scoped key, and %d for all scoped keys; try again",
	maxComparisons, maxCallerComparisons, maxScopedComparisons)

// comparisonGate shares the slots for comparisons among callers.
type comparisonGate struct {
	mu      sync.Mutex
	holders []slotHolder
	freed   chan struct{} // closed when a holder leaves
}

// slotHolder has no address, because one key can use many.
type slotHolder struct {
	key    string
	scoped bool
}

// EnterComparison waits briefly for a slot. Unless it fails, the caller must call leave.
func (s *Backend) EnterComparison(ctx context.Context) (leave func(), _ error) {
	g, who := &s.Gates.comparisons, slotHolder{s.CallerOf(ctx).Key, scope.Of(ctx) != nil}
	return func() { g.leave(who) }, s.Overloaded(g.enter(ctx, who, min(comparisonWait, s.Limits.StreamTimeout/4)))
}

func (g *comparisonGate) enter(ctx context.Context, who slotHolder, wait time.Duration) error {
	timeout := time.After(wait)
	for freed := g.take(who); freed != nil; freed = g.take(who) {
		select {
		case <-freed:
		case <-timeout:
			return errComparisons
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// take returns nil if it took a slot, and otherwise a channel to wait for.
func (g *comparisonGate) take(who slotHolder) <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	own, scoped := 0, 0
	for _, h := range g.holders {
		if h == who {
			own++
		}
		if h.scoped {
			scoped++
		}
	}
	if len(g.holders) < maxComparisons && own < maxCallerComparisons && (!who.scoped || own == 0 && scoped < maxScopedComparisons) {
		g.holders = append(g.holders, who)
		return nil
	}
	if g.freed == nil {
		g.freed = make(chan struct{})
	}
	return g.freed
}

func (g *comparisonGate) leave(who slotHolder) {
	g.mu.Lock()
	defer g.mu.Unlock()
	i := slices.Index(g.holders, who)
	if g.holders = slices.Delete(g.holders, i, i+1); g.freed != nil {
		close(g.freed)
		g.freed = nil
	}
}
