package rpc

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
)

// A message that cannot be parsed is the client's fault. But gRPC answers with
// INTERNAL, as if the server were broken, as soon as a codec returns an error. So
// the codec of this server never does: it reads into an envelope, which keeps the
// error until the server can answer with INVALID_ARGUMENT.

// envelope holds a message while it is read.
type envelope struct {
	server  *Server
	ctx     context.Context
	message any
	fault   error // error from parsing the message
	refused error // error from waiting for a turn to parse a large message
}

// largeMessage is the size in bytes from which parsing a message has to wait for a
// turn at the processors.
const largeMessage = 16 << 10

// receive reads a message. read is the function of gRPC for this.
func (s *Server) receive(ctx context.Context, read func(any) error, message any) error {
	e := envelope{server: s, ctx: ctx, message: message}
	if err := read(&e); err != nil {
		return err
	}
	if e.refused != nil {
		return e.refused
	}
	if e.fault != nil {
		return apiconv.Invalid("invalid request message for this method: %w", e.fault)
	}
	return nil
}

// envelopeCodec is a codec that can also read into envelopes.
type envelopeCodec struct{ encoding.CodecV2 }

func (c envelopeCodec) Unmarshal(data mem.BufferSlice, into any) error {
	e, ok := into.(*envelope)
	if !ok {
		return c.unmarshal(data, into)
	}
	if data.Len() >= largeMessage {
		done, err := e.server.backend.Work(e.ctx, backend.LongWork)
		if err != nil {
			e.refused = err
			return nil
		}
		defer done()
	}
	e.fault = c.unmarshal(data, e.message)
	return nil
}

// receiving is a stream that reads its messages into envelopes.
type receiving struct {
	grpc.ServerStream
	server *Server
	ctx    context.Context
}

func (s receiving) RecvMsg(message any) error {
	return s.server.receive(s.ctx, s.ServerStream.RecvMsg, message)
}

// registrar registers services so that unary methods read their message after the
// interceptors, and into an envelope. Streams read into envelopes from their first
// interceptor on.
type registrar struct {
	grpc.ServiceRegistrar
	server *Server
}

func (r registrar) RegisterService(d *grpc.ServiceDesc, impl any) {
	own := *d // a copy, because all servers share the generated one
	take := r.server.takeMessage
	own.Methods = make([]grpc.MethodDesc, len(d.Methods))
	for n, m := range d.Methods {
		info := &grpc.UnaryServerInfo{Server: impl, FullMethod: "/" + d.ServiceName + "/" + m.MethodName}
		own.Methods[n] = grpc.MethodDesc{MethodName: m.MethodName, Handler: func(srv any, ctx context.Context, read func(any) error, steps grpc.UnaryServerInterceptor) (any, error) {
			growStack(0)
			return steps(ctx, nil, info, func(ctx context.Context, _ any) (any, error) {
				return m.Handler(srv, ctx, func(message any) error {
					if err := r.server.receive(ctx, read, message); err != nil {
						return err
					}
					return r.server.backend.Access.RecheckIfOld(ctx) // the client decides how late the message comes
				}, take)
			})
		}}
	}
	r.ServiceRegistrar.RegisterService(&own, impl)
}
