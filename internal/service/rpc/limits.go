package rpc

import (
	"context"
	"math"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/lib/cpushare"
)

// gateOf returns the gate for a stream.
func gateOf(g *backend.Gates, p Policy) *backend.Gate {
	switch {
	case p.Role == RoleNone:
		return &g.Open
	case p.Has(Watches):
		return &g.Watches
	case p.Has(LongRunning): // exports must not hold back a revocation
		return &g.Calls
	}
	return &g.Streams
}

// admitUnary applies the limits to a unary call, and sets its deadline.
func (s *Server) admitUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, next unaryChain) (any, error) {
	p := PolicyOf(info.FullMethod)
	if p.Role == RoleNone { // health is always answered
		return next.run(ctx, req)
	}
	who := s.backend.CallerOf(ctx)
	if err := s.backend.Gates.Calls.EnterFor(who); err != nil {
		return nil, s.backend.Overloaded(err)
	}
	defer s.backend.Gates.Calls.LeaveFor(who)
	limit := s.backend.Limits.Timeout
	if p.Has(LongRunning) {
		limit = max(limit, s.backend.Limits.StreamTimeout)
	}
	limited := withDeadline(ctx, time.Now().Add(limit))
	defer limited.end()
	resp, err := next.run(limited, req)
	if err == nil {
		s.deliverUnary(ctx, who.Key, resp)
	}
	return resp, err
}

// admitStream applies the limits to a stream. It ends the stream if it takes too
// long, or if the client does not read or send when it should.
func (s *Server) admitStream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	p := PolicyOf(info.FullMethod)
	gate := gateOf(s.backend.Gates, p)
	who := s.backend.CallerOf(ss.Context())
	if err := gate.EnterFor(who); err != nil {
		return s.backend.Overloaded(err)
	}
	defer gate.LeaveFor(who)
	if gate == &s.backend.Gates.Streams {
		if err := s.backend.Gates.AwaitMemory(ss.Context()); err != nil {
			return s.backend.Overloaded(err)
		}
	}
	if gate == &s.backend.Gates.Watches {
		s.backend.Metrics.Watchers.Inc()
		defer s.backend.Metrics.Watchers.Dec()
	}
	limit := s.backend.Limits.StreamTimeout
	if p.Has(Watches) {
		limit = 0
	} else if p.Has(NoTimeout) {
		limit = math.MaxInt64
	}
	backend.CallOf(ss.Context()).Timeout = limit
	return s.supervise(srv, ss, next, limit)
}

// tap refuses calls when memory is short, before their message is read. Health is
// always answered, and so are the calls with which an operator finds the cause.
func (s *Server) tap(ctx context.Context, info *tap.Info) (context.Context, error) {
	p := PolicyOf(info.FullMethodName)
	if p.Role == RoleNone || p.Has(Diagnoses) {
		return ctx, nil
	}
	if err := s.backend.Gates.AdmitMemory(p.Has(Checks)); err != nil {
		return nil, s.backend.Overloaded(err).(*apiconv.Denial).GRPCStatus().Err()
	}
	if conn, ok := peer.FromContext(ctx); ok {
		s.bursts.wait(conn)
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
		grpc.MaxRecvMsgSize(s.backend.Limits.Message), acceptS2(s.backend.Limits.Message),
		grpc.MaxConcurrentStreams(uint32(s.backend.Limits.ConnectionStreams)),
		grpc.MaxHeaderListSize(64 << 10),
		grpc.StaticStreamWindowSize(callWindow), grpc.StaticConnWindowSize(clientWindow),
		// A check can need a deep stack. A new goroutine would have to grow its
		// stack, by copying, for every call; workers keep theirs.
		grpc.NumStreamWorkers(uint32(workersPerCore * cpushare.Cores())),
		grpc.ConnectionTimeout(20 * time.Second),
		grpc.KeepaliveParams(keepalive.ServerParameters{
			Time: time.Minute, Timeout: 20 * time.Second,
			MaxConnectionAge: s.backend.Limits.ConnectionAge, MaxConnectionAgeGrace: s.backend.Limits.StreamTimeout,
		}),
		// Clients ping every 10 s, and network delay can shorten the interval that the server sees.
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 2 * time.Second, PermitWithoutStream: true}),
	}
}
