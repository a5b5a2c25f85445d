package server

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	runtimemetrics "runtime/metrics"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/tap"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/turns"
)

const overloadRetry = 500 * time.Millisecond

func refusal(kind, format string, args ...any) *denial {
	return &denial{codes.ResourceExhausted, kind, fmt.Sprintf(format, args...), overloadRetry}
}

// gates limit how many calls run at the same time.
type gates struct {
	calls, streams, watches, open gate
	sandboxes                     gate
	memory                        memoryGate
}

// gate limits the calls of one kind.
type gate struct {
	inside atomic.Int64
	full   *denial
	most   int64

	mu sync.Mutex
	of map[turns.Caller]int64 // running calls of each caller
}

// spare is the divisor that gives the number of extra places: a gate for 80 calls
// has 10 more. Only callers that have fewer than that many calls running get them,
// so that one caller with very many calls cannot lock out the others.
const spare = 8

func newGates(l Limits) *gates {
	g := &gates{memory: memoryGate{limit: l.Memory, made: time.Now()}}
	for _, k := range []struct {
		gate *gate
		kind string
		most int
		what string
	}{
		{&g.calls, "calls", l.Calls, "calls that are not streams at the same time (--max-calls)"},
		{&g.streams, "streams", l.Streams, "lookups, reads, exports and imports at the same time (--max-streams)"},
		{&g.watches, "watches", l.Watches, "watches at the same time (--max-watches)"},
		{&g.open, "open", l.Streams, "watches of health and reflections at the same time (--max-streams)"},
		{&g.sandboxes, "sandboxes", maxSandboxes, "sandboxes at the same time"},
	} {
		k.gate.most, k.gate.of = int64(k.most), map[turns.Caller]int64{}
		k.gate.full = refusal(k.kind, "the server takes at most %d %s; try again", k.most, k.what)
	}
	return g
}

// enter returns a *denial if the gate is full; otherwise leave must be called.
func (g *gate) enter() error {
	if g.inside.Add(1) > g.most {
		g.inside.Add(-1)
		return g.full
	}
	return nil
}

func (g *gate) leave() { g.inside.Add(-1) }

// enterFor is enter for a known caller, who may get one of the extra places.
func (g *gate) enterFor(who turns.Caller) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	inside := g.inside.Add(1)
	if inside > g.most && (inside > g.most+g.most/spare || g.of[who] >= max(g.most/spare, 1)) {
		g.inside.Add(-1)
		return g.full
	}
	g.of[who]++
	return nil
}

func (g *gate) leaveFor(who turns.Caller) {
	g.inside.Add(-1)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.of[who]--; g.of[who] == 0 {
		delete(g.of, who)
	}
}

// watches are the streams that last until the client ends them.
var watches = []string{
	v1.WatchService_Watch_FullMethodName, pembav1.PermissionSetsService_WatchRows_FullMethodName,
	materialize.WatchPermissionSetsService_WatchPermissionSets_FullMethodName, materialize.WatchPermissionsService_WatchPermissions_FullMethodName,
	portalv1.SessionService_WatchChanges_FullMethodName,
}

// of returns the gate for a stream.
func (g *gates) of(method string) *gate {
	switch {
	case slices.Contains(watches, method):
		return &g.watches
	case needs(method) == RoleNone:
		return &g.open
	}
	return &g.streams
}

// memoryGate refuses calls while the memory in use is near the limit.
type memoryGate struct {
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
	muchShare = 0.75
	fullShare = 0.90
)

var errMemory = refusal("memory", "the server is short of memory; try again")

// check returns a *denial if there is not enough memory for the call. much says
// that the call can need much memory.
func (g *memoryGate) check(much bool) error {
	if g.limit <= 0 {
		return nil
	}
	now := int64(time.Since(g.made))
	if next := g.next.Load(); now >= next && g.next.CompareAndSwap(next, now+int64(memoryEvery)) {
		sample := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}}
		runtimemetrics.Read(sample)
		g.live.Store(int64(sample[0].Value.Uint64()))
	}
	share := fullShare
	if much {
		share = muchShare
	}
	if float64(g.live.Load()) > share*float64(g.limit) {
		g.lookAgain(now)
		return errMemory
	}
	return nil
}

// lookAgain collects garbage, because the memory that was in use after the last
// collection can be free by now. A server that refuses its calls allocates very
// little. Without this, the runtime would not collect again for minutes, and the
// gate would stay closed.
func (g *memoryGate) lookAgain(now int64) {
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

// admitUnary applies the limits to a unary call, and sets its deadline.
func (s *Server) admitUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if needs(info.FullMethod) == RoleNone { // health is always answered
		return next(ctx, req)
	}
	who := s.callerOf(ctx)
	if err := s.gates.calls.enterFor(who); err != nil {
		return nil, s.overloaded(err)
	}
	defer s.gates.calls.leaveFor(who)
	limit := s.limits.Timeout
	if info.FullMethod == v1.PermissionsService_DeleteRelationships_FullMethodName || info.FullMethod == pembav1.StoreService_DeleteTuples_FullMethodName { // can have much to delete
		limit = max(limit, s.limits.StreamTimeout)
	}
	limited := withDeadline(ctx, time.Now().Add(limit))
	defer limited.end()
	return next(limited, req)
}

// admitStream applies the limits to a stream. It ends the stream if it takes too
// long, or if the client does not read or send when it should.
func (s *Server) admitStream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	gate := s.gates.of(info.FullMethod)
	if gate == &s.gates.streams {
		if err := s.gates.memory.check(true); err != nil {
			return s.overloaded(err)
		}
	}
	who := s.callerOf(ss.Context())
	if err := gate.enterFor(who); err != nil {
		return s.overloaded(err)
	}
	defer gate.leaveFor(who)
	if gate == &s.gates.watches {
		s.metrics.watchers.Inc()
		defer s.metrics.watchers.Dec()
	}
	limit := s.limits.StreamTimeout
	if gate == &s.gates.watches || strings.HasSuffix(info.FullMethod, "/Watch") { // watches of changes or of health have no time limit
		limit = 0
	}
	return s.supervise(srv, ss, next, limit)
}

// overloaded counts a refused call.
func (s *Server) overloaded(err error) error {
	if d, ok := errors.AsType[*denial](err); ok {
		s.metrics.refused.WithLabelValues(d.why).Inc()
	}
	return err
}

// tap refuses calls when memory is short, before their message is read. Health is
// always answered.
func (s *Server) tap(ctx context.Context, info *tap.Info) (context.Context, error) {
	if needs(info.FullMethodName) == RoleNone {
		return ctx, nil
	}
	if err := s.gates.memory.check(false); err != nil {
		return nil, s.overloaded(err).(*denial).GRPCStatus().Err()
	}
	return ctx, nil
}

// workersPerCore is the number of goroutines for each core that gRPC reuses for
// calls. When all are busy, a call gets a new goroutine.
const workersPerCore = 16

// How many bytes a client may send ahead, for one call and on one connection. Without fixed
// windows, gRPC measures the connection by answering requests with pings, which costs a small
// call more than its check. Windows do not limit the size of a message.
const (
	callWindow   = 1 << 20
	clientWindow = 16 << 20
)

// limitOptions returns the limits that gRPC enforces.
func (s *Server) limitOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.InTapHandle(s.tap),
		grpc.MaxRecvMsgSize(s.limits.Message),
		grpc.MaxConcurrentStreams(uint32(s.limits.ConnectionStreams)),
		grpc.MaxHeaderListSize(64 << 10),
		grpc.StaticStreamWindowSize(callWindow), grpc.StaticConnWindowSize(clientWindow),
		// A check can need a deep stack. A new goroutine would have to grow its
		// stack, by copying, for every call; workers keep theirs.
		grpc.NumStreamWorkers(uint32(workersPerCore * runtime.GOMAXPROCS(0))),
		grpc.ConnectionTimeout(20 * time.Second),
		grpc.KeepaliveParams(keepalive.ServerParameters{
			Time: time.Minute, Timeout: 20 * time.Second,
			MaxConnectionAge: s.limits.ConnectionAge, MaxConnectionAgeGrace: s.limits.StreamTimeout,
		}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 10 * time.Second, PermitWithoutStream: true}),
	}
}
