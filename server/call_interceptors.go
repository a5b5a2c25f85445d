package server

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/authzed/authzed-go/pkg/requestmeta"
	"github.com/authzed/authzed-go/pkg/responsemeta"

	"github.com/pemba-authz/pemba/server/openfga"
	"github.com/pemba-authz/pemba/server/portal"
)

// interceptor is a step that every call passes. It can act before and after the
// handler.
type interceptor struct {
	unary  grpc.UnaryServerInterceptor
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
		{s.authenticateUnary, s.authenticateStream}, // identifies the caller and checks its role
		{s.admitUnary, s.admitStream},               // limits concurrent calls; sets the deadline
		{nil, validateStream},                       // checks the rules in the definition of each message
	}
}

func (s *Server) unaryInterceptors() []grpc.UnaryServerInterceptor {
	var chain []grpc.UnaryServerInterceptor
	for _, i := range s.interceptors() {
		if i.unary != nil {
			chain = append(chain, i.unary)
		}
	}
	return chain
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
func identify(ctx context.Context, method string) (context.Context, *call) {
	id := header(ctx, string(requestmeta.RequestIDKey))
	if id == "" {
		id = newRequestID()
	}
	c := &callContext{Context: ctx, call: call{id: id[:min(len(id), maxRequestID)], method: method, start: time.Now()}}
	return c, &c.call
}

// newRequestID returns 26 random letters and digits, that is 130 bits. The ID only
// has to be unique, not hard to guess.
func newRequestID() string {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"
	var text [26]byte
	var bits uint64
	for i := range text {
		if i%12 == 0 {
			bits = rand.Uint64()
		}
		text[i], bits = alphabet[bits%32], bits/32
	}
	return string(text[:])
}

// header returns the first value of a request header, or "" if it is missing.
func header(ctx context.Context, key string) string {
	if values := metadata.ValueFromIncomingContext(ctx, key); len(values) > 0 {
		return values[0]
	}
	return ""
}

func (s *Server) identifyUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	ctx, c := identify(ctx, info.FullMethod)
	if version := s.version(ctx); version != nil {
		if err := grpc.SetHeader(ctx, version); err != nil {
			return nil, err
		}
	}
	resp, err := next(ctx, req)
	if err == nil && openfga.Serves(info.FullMethod) {
		return resp, nil // its header has all that the trailer would say
	}
	// The error can be ignored: it only occurs outside of a call.
	_ = grpc.SetTrailer(ctx, c.trailer())
	return resp, s.withOpenFGACode(ctx, info.FullMethod, err)
}

func (s *Server) identifyStream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	ctx, c := identify(ss.Context(), info.FullMethod)
	c.stream = true
	ss.SetTrailer(c.trailer())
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
	if header(ctx, string(requestmeta.RequestServerVersion)) == "" {
		return nil
	}
	return metadata.Pairs(string(responsemeta.ServerVersion), s.config.Version)
}

func (s *Server) mapErrorUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	resp, err := next(ctx, req)
	return resp, s.status(ctx, info.FullMethod, err)
}

func (s *Server) mapErrorStream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	return s.status(ss.Context(), info.FullMethod, next(srv, ss))
}

func (s *Server) authenticateUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	ctx, err := s.authenticate(ctx, info.FullMethod)
	if err == nil {
		err = s.sound(info.FullMethod)
	}
	if err != nil {
		return nil, err
	}
	return next(ctx, req)
}

func (s *Server) authenticateStream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	ctx, err := s.authenticate(ss.Context(), info.FullMethod)
	if err == nil {
		err = s.sound(info.FullMethod)
	}
	if err != nil {
		return err
	}
	return next(srv, &stream{ss, ctx})
}

// takeMessage tells the portal about the request, and validates it.
func takeMessage(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if m, ok := req.(proto.Message); ok {
		var err error
		if ctx, err = portal.Asked(ctx, info.FullMethod, m); err != nil {
			return nil, err
		}
	}
	if err := validate(req); err != nil {
		return nil, err
	}
	return next(ctx, req)
}

func validateStream(srv any, ss grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	return next(srv, &validatingStream{ss})
}

// validatingStream validates each message that it receives.
type validatingStream struct{ grpc.ServerStream }

func (s *validatingStream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	return validate(m)
}

// errNoRequirement refuses an empty Consistency message.
var errNoRequirement = errors.New("consistency has no requirement: give one of minimize_latency, at_least_as_fresh, at_exact_snapshot, fully_consistent, or leave consistency out")

// validate checks the rules in the definition of a message, and returns a
// *requestError. It skips messages with many objects: convert.go checks those while
// it converts them, which saves a pass.
func validate(m any) error {
	if c, ok := m.(interface{ GetConsistency() *v1.Consistency }); ok {
		if c := c.GetConsistency(); c != nil && c.GetRequirement() == nil {
			return &requestError{err: errNoRequirement}
		}
	}
	if r, ok := m.(*v1.WriteRelationshipsRequest); ok && plainWrite(r) {
		return nil
	}
	switch m.(type) {
	case *v1.CheckPermissionRequest, *v1.CheckBulkPermissionsRequest, *v1.BulkCheckPermissionRequest,
		*v1.ImportBulkRelationshipsRequest, *v1.BulkImportRelationshipsRequest:
		return nil
	}
	if v, ok := m.(interface {
		proto.Message
		Validate() error
	}); ok {
		if v.ProtoReflect().Descriptor().ParentFile().Package() == "openfga.v1" {
			return openfga.Validate(v)
		}
		if err := v.Validate(); err != nil {
			return &requestError{err: brokenRule(v.ProtoReflect(), err)}
		}
	}
	if v, ok := m.(interface {
		proto.Message
		checkedByHand
	}); ok && v.HandwrittenValidate() != nil {
		return &requestError{err: misplacedWildcard(v.ProtoReflect(), "")}
	}
	return nil
}

// plainWrite reports whether a write is valid and has no caveats, expirations, preconditions
// or metadata. The rules in its definition are regular expressions, which cost more than
// storing the updates. So they are only used for other writes, and to say what is wrong.
func plainWrite(r *v1.WriteRelationshipsRequest) bool {
	for _, u := range r.Updates {
		if op := u.GetOperation(); op < v1.RelationshipUpdate_OPERATION_CREATE || op > v1.RelationshipUpdate_OPERATION_DELETE {
			return false
		}
		if plain, err := toRelationship(u.Relationship); err != nil || plain.Trait != nil {
			return false
		}
	}
	return len(r.OptionalPreconditions) == 0 && r.OptionalTransactionMetadata == nil
}
