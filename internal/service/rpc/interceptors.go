package rpc

import (
	"cmp"
	"context"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/authzed/authzed-go/pkg/requestmeta"
	"github.com/authzed/authzed-go/pkg/responsemeta"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/throttle"
	"github.com/pemba-authz/pemba/internal/lib/cpushare"
	"github.com/pemba-authz/pemba/internal/openfga"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// interceptor is a step that every call passes. It can act before and after the
// handler.
type interceptor struct {
	unary  unaryStep
	stream grpc.StreamServerInterceptor
}

// interceptors returns the steps of a call, the outermost first. Unary calls read
// their message after these steps, so that a refused call costs little; takeMessage
// is their last step.
func (s *Server) interceptors() []interceptor {
	return []interceptor{
		{s.identifyUnary, s.identifyStream},         // assigns the request ID
		{s.observeUnary, s.observeStream},           // writes a metric and a log line
		{s.mapErrorUnary, s.mapErrorStream},         // converts errors to statuses; no other place does this
		{s.authenticateUnary, s.authenticateStream}, // identifies the caller; checks its role and the selector headers
		{s.admitUnary, s.admitStream},               // limits concurrent calls; sets the deadline
		{nil, s.validateStream},                     // validates each message; applies the key's scope and rate
	}
}

type unaryStep func(ctx context.Context, req any, info *grpc.UnaryServerInfo, next unaryChain) (any, error)

// unaryChain is the rest of a call. It is a value, because gRPC's own chain allocates a closure
// for each step of each call.
type unaryChain struct {
	steps   []unaryStep
	info    *grpc.UnaryServerInfo
	handler grpc.UnaryHandler
}

func (c unaryChain) run(ctx context.Context, req any) (any, error) {
	if len(c.steps) == 0 {
		return c.handler(ctx, req)
	}
	step := c.steps[0]
	c.steps = c.steps[1:]
	return step(ctx, req, c.info, c)
}

// unaryInterceptor combines the steps of a unary call.
func (s *Server) unaryInterceptor(readOnly bool) grpc.UnaryServerInterceptor {
	var steps []unaryStep
	for _, i := range s.interceptors() {
		if i.unary != nil {
			steps = append(steps, i.unary)
		}
	}
	if readOnly {
		steps = append(steps, refuseWrites)
	}
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
		return unaryChain{steps: steps, info: info, handler: handler}.run(ctx, req)
	}
}

func (s *Server) streamInterceptors() []grpc.StreamServerInterceptor {
	var chain []grpc.StreamServerInterceptor
	for _, i := range s.interceptors() {
		if i.stream != nil {
			chain = append(chain, i.stream)
		}
	}
	return chain
}

// stream is a server stream with a different context.
type stream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s *stream) Context() context.Context { return s.ctx }

// maxRequestID is the length in bytes to which a caller's request ID is cut.
const maxRequestID = 128

// identify uses the request ID of the caller, or makes one.
func (s *Server) identify(ctx context.Context, method string) (context.Context, *backend.Call) {
	id := apiconv.Header(ctx, string(requestmeta.RequestIDKey))
	if id == "" {
		id = NewRequestID()
	}
	c := &backend.CallContext{Context: ctx, Call: backend.Call{ID: id[:min(len(id), maxRequestID)], Method: method, Start: time.Now()}}
	c.Call.From = throttle.PeerAddr(ctx, s.backend.TrustedProxies)
	p := PolicyOf(method)
	c.Call.ClockAware = p.Has(ClockAware)
	c.Call.WritesData = p.Has(Writes) && writesData(method)
	if p.Role != RoleNone && !isOperational(method) { // probes and progress reports never cease
		cpushare.NoteRequest(c.Call.Start)
	}
	return c, &c.Call
}

// NewRequestID returns 26 random letters and digits, that is 130 bits. The ID only
// has to be unique, not hard to guess.
func NewRequestID() string {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"
	var text [26]byte
	var bits uint64
	for i := range text {
		if i%12 == 0 {
			bits = rand.Uint64()
		}
		text[i] = alphabet[bits%32]
		bits = bits / 32
	}
	return string(text[:])
}

func (s *Server) identifyUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, next unaryChain) (any, error) {
	ctx, c := s.identify(ctx, info.FullMethod)
	if version := s.version(ctx); version != nil {
		if err := grpc.SetHeader(ctx, version); err != nil {
			return nil, err
		}
	}
	resp, err := next.run(ctx, req)
	if err == nil && openfga.Serves(info.FullMethod) {
		return resp, nil // its header has all that the trailer would say
	}
	if direct, ok := grpc.ServerTransportStreamFromContext(ctx).(*directCall); ok {
		direct.ended = c
	} else {
		_ = grpc.SetTrailer(ctx, c.Trailer()) // it fails only outside of a call
	}
	return resp, s.withOpenFGACode(ctx, info.FullMethod, err)
}

func (s *Server) identifyStream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	ctx, c := s.identify(ss.Context(), info.FullMethod)
	c.Stream = true
	defer func() { ss.SetTrailer(c.Trailer()) }()
	if version := s.version(ctx); version != nil {
		if err := ss.SetHeader(version); err != nil {
			return err
		}
	}
	return s.withOpenFGACode(ctx, info.FullMethod, next(srv, &stream{receiving{ss, s, ctx}, ctx}))
}

// version returns the header with the version of the program if the caller asks for
// it, otherwise nil.
func (s *Server) version(ctx context.Context) metadata.MD {
	if apiconv.Header(ctx, string(requestmeta.RequestServerVersion)) == "" {
		return nil
	}
	return metadata.Pairs(string(responsemeta.ServerVersion), s.config.Version)
}

func (s *Server) mapErrorUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, next unaryChain) (any, error) {
	resp, err := next.run(ctx, req)
	return resp, s.backend.Status(ctx, info.FullMethod, err)
}

func (s *Server) mapErrorStream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	return s.backend.Status(ss.Context(), info.FullMethod, next(srv, ss))
}

func (s *Server) authenticateUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, next unaryChain) (any, error) {
	ctx, err := s.callers.Authenticate(ctx, info.FullMethod)
	if err == nil {
		err = cmp.Or(s.sound(info.FullMethod), checkSelectorsOf(ctx, info.FullMethod))
	}
	if err != nil {
		return nil, err
	}
	return next.run(ctx, req)
}

func (s *Server) authenticateStream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	ctx, err := s.callers.Authenticate(ss.Context(), info.FullMethod)
	if err == nil {
		err = cmp.Or(s.sound(info.FullMethod), checkSelectorsOf(ctx, info.FullMethod))
	}
	if err != nil {
		return err
	}
	return next(srv, &stream{ss, ctx})
}

// takeMessage validates the request, and applies the key's scope and rate.
func (s *Server) takeMessage(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if m, ok := req.(proto.Message); ok {
		var err error
		if ctx, err = s.callers.Received(ctx, info.FullMethod, m); err != nil {
			return nil, err
		}
	}
	c := backend.CallOf(ctx)
	err := s.checkMessage(ctx, c, req)
	var resp any
	if err == nil {
		resp, err = next(ctx, req)
	}
	if err == nil {
		err = s.confirmWrite(ctx, c)
	}
	if err == nil {
		countItems(s.backend.Metrics, resp)
	}
	s.callers.Settle(c, err)
	s.callers.Count(c, err)
	return resp, err
}

func (s *Server) checkMessage(ctx context.Context, c *backend.Call, req any) error {
	if c != nil && needsWholeData(ctx, Policies[c.Method], req) {
		c.NeedsWholeData = true
	}
	err := apiconv.Validate(req)
	if err == nil && c != nil && Policies[c.Method].Has(Writes) {
		err = apiconv.CheckEncodedWrite(req)
	}
	if err == nil {
		err = s.callers.Admit(ctx, c, req)
	}
	if err == nil {
		s.setConsistency(ctx, req)
	}
	if err == nil && c != nil {
		err = s.awaitAtLeast(ctx, c.Method)
	}
	if err == nil {
		err = s.refuseStaleCopy(ctx, c, req)
	}
	return err
}

// refuseStaleCopy keeps a request from deciding access on a stale import or source. It precedes the
// handler's snapshot, which could otherwise be older than the state that was found current.
func (s *Server) refuseStaleCopy(ctx context.Context, c *backend.Call, req any) error {
	if c == nil {
		return nil
	}
	p := PolicyOf(c.Method)
	if !p.Has(Decides | ServesSets) {
		return nil
	}
	var consistency *v1.Consistency
	if r, ok := req.(interface{ GetConsistency() *v1.Consistency }); ok {
		consistency = r.GetConsistency()
	}
	var storeID string
	if r, ok := req.(storeRequest); ok { // an import into a store is checked when the store is opened
		storeID = r.GetStoreId()
	}
	if storeID != "" && consistency == nil {
		consistency = s.storeConsistency(ctx, req)
	}
	return s.backend.CheckCurrent(ctx, storeID, consistency, !p.Has(Decides), func() []string { return momentsOf(ctx, p, req, consistency) })
}

func (s *Server) validateStream(srv any, ss grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	stream := &validatingStream{ServerStream: ss, server: s}
	err := next(srv, stream)
	if err == nil {
		err = s.confirmWrite(ss.Context(), backend.CallOf(ss.Context()))
	}
	s.callers.Settle(backend.CallOf(ss.Context()), err)
	if stream.admitted && OutOfScope(err) {
		s.callers.Count(backend.CallOf(ss.Context()), err)
	}
	return err
}

// validatingStream checks each message that it receives.
type validatingStream struct {
	grpc.ServerStream
	server   *Server
	admitted bool // set once the first message has passed
}

func (s *validatingStream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	c := backend.CallOf(s.Context())
	err := s.server.checkMessage(s.Context(), c, m)
	if !s.admitted {
		s.server.callers.Count(c, err)
		s.admitted = err == nil
	}
	return err
}

// sound refuses calls when the stored data are damaged or in conflict. It still allows
// calls that show the state of the node or the cluster, or change the membership.
func (s *Server) sound(method string) error {
	err := cmp.Or(s.backend.Replica.Damaged(), s.backend.Replica.Conflict())
	if err == nil || needs(method) == RoleNone || isOperational(method) {
		return nil
	}
	return err
}

// isOperational reports whether a method is about the node or the cluster, rather than their data.
func isOperational(method string) bool {
	service, _, _ := strings.Cut(strings.TrimPrefix(method, "/"), "/")
	return service == pembav1.ClusterService_ServiceDesc.ServiceName || service == consolev1.NodeService_ServiceDesc.ServiceName
}
