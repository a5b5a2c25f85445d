package backend

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"runtime"
	runtimemetrics "runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/lib/fairqueue"
	"github.com/pemba-authz/pemba/internal/request/unread"
)

const OverloadRetry = 500 * time.Millisecond

func refusal(kind, format string, args ...any) *apiconv.Denial {
	return &apiconv.Denial{Code: codes.ResourceExhausted, Why: kind, Msg: fmt.Sprintf(format, args...), Retry: OverloadRetry}
}

// Gates limit how many calls run at the same time.
type Gates struct {
	Calls, Streams, Watches, Open Gate
	Sandboxes                     Gate
	Memory                        MemoryGate
	Unread                        *unread.Ledger

	comparisons comparisonGate
}

// Gate limits the calls of one kind.
type Gate struct {
	Inside atomic.Int64
	full   *apiconv.Denial
	most   int64

	mu sync.Mutex
	of map[fairqueue.Caller]int64 // running calls of each caller
}

// spare is the divisor that gives the number of extra places: a gate for 80 calls
// has 10 more. Only callers that have fewer than that many calls running get them,
// so that one caller with very many calls cannot lock out the others.
const spare = 8

func newGates(l Limits, log *slog.Logger) *Gates {
	g := &Gates{Memory: MemoryGate{limit: l.Memory, made: time.Now()}}
	g.Unread = unread.New(unread.Config{Memory: l.Memory, IdleTimeout: l.SlowReader, Lifetime: max(l.StreamTimeout, l.SlowReader), Log: log, Heap: g.Memory.heap})
	for _, k := range []struct {
		gate *Gate
		kind string
		most int
		what string
	}{
		{&g.Calls, "calls", l.Calls, "concurrent unary requests (--max-calls)"},
		{&g.Streams, "streams", l.Streams, "concurrent lookups, reads, exports and imports (--max-streams)"},
		{&g.Watches, "watches", l.Watches, "concurrent watches (--max-watches)"},
		{&g.Open, "open", l.Streams, "concurrent health watches and reflection streams (--max-streams)"},
		{&g.Sandboxes, "sandboxes", MaxSandboxes, "concurrent sandboxes"},
	} {
		k.gate.most = int64(k.most)
		k.gate.of = map[fairqueue.Caller]int64{}
		k.gate.full = refusal(k.kind, "the server allows at most %d %s; try again", k.most, k.what)
	}
	return g
}

// Enter returns a *denial if the gate is full; otherwise leave must be called.
func (g *Gate) Enter() error {
	if g.Inside.Add(1) > g.most {
		g.Inside.Add(-1)
		return g.full
	}
	return nil
}

func (g *Gate) Leave() { g.Inside.Add(-1) }

// EnterFor is enter for a known caller, who may get one of the extra places.
func (g *Gate) EnterFor(who fairqueue.Caller) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	inside := g.Inside.Add(1)
	if inside > g.most && (inside > g.most+g.most/spare || g.of[who] >= max(g.most/spare, 1)) {
		g.Inside.Add(-1)
		return g.full
	}
	g.of[who]++
	return nil
}

func (g *Gate) LeaveFor(who fairqueue.Caller) {
	g.Inside.Add(-1)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.of[who]--
	if g.of[who] == 0 {
		delete(g.of, who)
	}
}

// MemoryGate refuses calls while the memory in use is near the limit.
type MemoryGate struct {
	limit int64 // bytes; 0: no limit

	live    atomic.Int64 // bytes that were in use after the last garbage collection
	next    atomic.Int64 // when to read live again, in nanoseconds since made
	collect atomic.Int64 // when the gate may collect garbage again, in nanoseconds since made
	made    time.Time
}

const (
	memoryEvery  = 50 * time.Millisecond
	collectEvery = time.Second
)

// Shares of the memory limit above which calls are refused. Calls that can need
// much memory are refused earlier.
const (
	muchShare  = 0.75
	fullShare  = 0.90
	checkShare = 1.0
)

// maxReserveCalls is the number of running calls up to which checks may use the memory between
// fullShare and checkShare. With so few, something else holds the memory, such as a compaction
// during an import, and refusing checks would release none. For the same reason, so few calls are
// admitted while unread responses are being ended.
const maxReserveCalls = 128

// AdmitMemory returns a *denial if there is not enough memory to read a request.
func (g *Gates) AdmitMemory(isCheck bool) error {
	if g.Calls.Inside.Load() >= maxReserveCalls {
		return g.Memory.Check(false)
	}
	share := fullShare
	if isCheck {
		share = checkShare
	}
	err := g.Memory.refuseAbove(share)
	if err != nil && g.Unread.Relieving() {
		return nil
	}
	return err
}

// AwaitMemory returns a *denial if there is not enough memory for a stream. If unread responses are
// being ended, it first waits for the effect of that.
func (g *Gates) AwaitMemory(ctx context.Context) error {
	for waited := time.Duration(0); ; waited += memoryEvery {
		err := g.Memory.Check(true)
		if err == nil || waited >= unread.MaxRelief || !g.Unread.Relieving() {
			return err
		}
		select {
		case <-time.After(memoryEvery):
		case <-ctx.Done():
			return err
		}
	}
}

var ErrMemory = refusal("memory", "the server is low on memory; try again")

// Check returns a *denial if there is not enough memory for the call. much says
// that the call can need much memory.
func (g *MemoryGate) Check(much bool) error {
	if much {
		return g.refuseAbove(muchShare)
	}
	return g.refuseAbove(fullShare)
}

// heap implements unread.Config.Heap.
func (g *MemoryGate) heap() (live int64, short bool) {
	short = g.Check(true) != nil
	return g.live.Load(), short
}

func (g *MemoryGate) refuseAbove(share float64) error {
	if g.limit <= 0 {
		return nil
	}
	now := int64(time.Since(g.made))
	if next := g.next.Load(); now >= next && g.next.CompareAndSwap(next, now+int64(memoryEvery)) {
		sample := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}}
		runtimemetrics.Read(sample)
		g.live.Store(int64(sample[0].Value.Uint64()))
	}
	if float64(g.live.Load()) > share*float64(g.limit) {
		g.lookAgain(now)
		return ErrMemory
	}
	return nil
}

// lookAgain collects garbage, because the memory that was in use after the last
// collection can be free by now. A server that refuses its calls allocates very
// little. Without this, the runtime would not collect again for minutes, and the
// gate would stay closed.
func (g *MemoryGate) lookAgain(now int64) {
	allowed := g.collect.Load()
	if now < allowed || !g.collect.CompareAndSwap(allowed, math.MaxInt64) {
		return
	}
	go func() { // ends on its own; no caller should wait for it
		runtime.GC()
		now := int64(time.Since(g.made))
		g.next.Store(now)
		g.collect.Store(now + int64(collectEvery))
	}()
}

// Overloaded counts a refused call.
func (s *Backend) Overloaded(err error) error {
	if d, ok := errors.AsType[*apiconv.Denial](err); ok {
		s.Metrics.Refused.WithLabelValues(d.Why).Inc()
	}
	return err
}
