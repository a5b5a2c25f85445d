package backend

import (
	"context"
	"log/slog"
	"math"
	"runtime"
	"runtime/debug"
	"testing"
	"time"
)

// TestMemoryGateOpens uses up memory and frees it again, while the runtime has no
// reason to collect garbage. The gate must open nevertheless.
func TestMemoryGateOpens(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // simulates a server that allocates nothing
	const much = 256 << 20
	ballast := make([]byte, much)
	runtime.GC()
	g := &MemoryGate{limit: much, made: time.Now().Add(-time.Minute)}
	if g.Check(false) == nil {
		t.Fatal("memory is full, and calls are let in")
	}
	runtime.KeepAlive(ballast) // can be freed from here on
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for g.Check(true) != nil {
		if ctx.Err() != nil {
			t.Fatal("memory is free, and calls are refused")
		}
		runtime.Gosched()
	}
}

// Very many running calls may be the cause of a shortage, so checks then have no reserve.
func TestMemoryReserveOfChecks(t *testing.T) {
	g := newGates(Limits{Memory: 100}, slog.Default())
	g.Memory.next.Store(math.MaxInt64) // it keeps the figure below
	g.Memory.collect.Store(math.MaxInt64)
	g.Memory.live.Store(95)
	g.Calls.Inside.Store(maxReserveCalls - 1)
	if err := g.AdmitMemory(true); err != nil {
		t.Errorf("a check beside few calls: %v", err)
	}
	g.Calls.Inside.Add(1)
	if g.AdmitMemory(true) == nil {
		t.Error("a check is admitted beside many calls")
	}
}
