package rpc

import (
	"context"
	"iter"
	"maps"
	"net"
	"reflect"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/backend"
)

// DirectCalls runs the unary calls in the goroutine of the caller, through the
// interceptors and handlers of gRPC, without an HTTP/2 connection in between.
type DirectCalls struct {
	server  *Server
	streams grpc.ServiceRegistrar
	methods map[string]directMethod
	steps   grpc.UnaryServerInterceptor
	codec   envelopeCodec
	peer    *peer.Peer
	tracing stats.Handler // nil without traces
}

type directMethod struct {
	handler grpc.MethodHandler
	service any
	checks  bool // it has the policy Checks
}

// NewDirectCalls returns a registrar that also registers with streams.
func (s *Server) NewDirectCalls(streams grpc.ServiceRegistrar, from net.Addr, readOnly bool) *DirectCalls {
	return &DirectCalls{
		server: s, streams: streams, methods: map[string]directMethod{}, steps: s.unaryInterceptor(readOnly), tracing: s.config.Tracing,
		codec: envelopeCodec{encoding.GetCodecV2(grpcproto.Name)}, peer: &peer.Peer{Addr: from, LocalAddr: from},
	}
}

// RegisterService implements grpc.ServiceRegistrar.
func (d *DirectCalls) RegisterService(desc *grpc.ServiceDesc, service any) {
	d.streams.RegisterService(desc, service)
	for _, m := range desc.Methods {
		// Health checks keep to the connection: they are the probe of it.
		if name := "/" + desc.ServiceName + "/" + m.MethodName; needs(name) != RoleNone {
			d.methods[name] = directMethod{m.Handler, service, PolicyOf(name).Has(Checks)}
		}
	}
}

// Methods returns the full names of the methods that Call serves.
func (d *DirectCalls) Methods() iter.Seq[string] { return maps.Keys(d.methods) }

// Invoke is a grpc.UnaryClientInterceptor.
func (d *DirectCalls) Invoke(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, next grpc.UnaryInvoker, options ...grpc.CallOption) error {
	m, ok := d.methods[method]
	if !ok {
		return next(ctx, method, req, reply, conn, options...)
	}
	md, hasMetadata := metadata.FromOutgoingContext(ctx)
	if hasMetadata { // the caller's credentials must not travel on with calls to other members
		ctx = metadata.NewOutgoingContext(ctx, nil)
	}
	call := &directCall{method: method}
	resp, err := d.run(ctx, m, call, md, func(into any) error { return d.passRequest(req, into.(*envelope)) })
	for _, option := range options {
		switch o := option.(type) {
		case grpc.HeaderCallOption:
			*o.HeaderAddr = call.header
		case grpc.TrailerCallOption:
			*o.TrailerAddr = call.fullTrailer()
		}
	}
	if err != nil {
		return err
	}
	return d.passResponse(resp, reply)
}

// Result is what Call returns. A call that fails may have a header too.
type Result struct {
	Response proto.Message // that of a check must not be changed
	Header   metadata.MD
	Call     *backend.Call // has what the trailer would say; nil if there would be none
}

// Call runs one of Methods, and copies less than Invoke. It takes ownership of md, whose names must
// be in lower case, and of the request, which must be valid UTF-8. ctx must have no outgoing metadata.
func (d *DirectCalls) Call(ctx context.Context, method string, md metadata.MD, req proto.Message) (Result, error) {
	m := d.methods[method]
	call := &directCall{method: method}
	resp, err := d.run(ctx, m, call, md, func(into any) error {
		if m.checks {
			moveMessage(into.(*envelope).message, req)
			return nil
		}
		return d.passRequest(req, into.(*envelope))
	})
	result := Result{Header: call.header, Call: call.ended}
	if err != nil {
		return result, err
	}
	result.Response = resp.(proto.Message)
	if m.checks {
		return result, nil
	}
	result.Response = result.Response.ProtoReflect().New().Interface()
	return result, d.passResponse(resp, result.Response)
}

// moveMessage makes a shallow copy of a message that nothing else uses.
func moveMessage(to, from any) { reflect.ValueOf(to).Elem().Set(reflect.ValueOf(from).Elem()) }

// run passes a call through everything that a gRPC server would. read fills an envelope.
func (d *DirectCalls) run(ctx context.Context, m directMethod, call *directCall, md metadata.MD, read func(any) error) (resp any, err error) {
	if err := ctx.Err(); err != nil {
		return nil, status.FromContextError(err).Err()
	}
	if _, err := d.server.tap(ctx, &tap.Info{FullMethodName: call.method}); err != nil {
		return nil, err
	}
	ctx = grpc.NewContextWithServerTransportStream(peer.NewContext(ctx, d.peer), call)
	ctx = metadata.NewIncomingContext(ctx, md)
	if d.tracing != nil {
		ctx = d.tracing.TagRPC(ctx, &stats.RPCTagInfo{FullMethodName: call.method})
		defer func(began time.Time) {
			d.tracing.HandleRPC(ctx, &stats.End{BeginTime: began, EndTime: time.Now(), Error: err})
		}(time.Now())
	}
	resp, err = m.handler(m.service, ctx, read, d.steps)
	if err != nil {
		return nil, status.Convert(err).Err()
	}
	return resp, nil
}

// passResponse copies a response, because a handler may share it and the gateway may change it.
// The parts of an unconditional answer to a check are never shared.
func (d *DirectCalls) passResponse(resp, reply any) error {
	answer, isAnswer := resp.(*v1.CheckPermissionResponse)
	to, wantsAnswer := reply.(*v1.CheckPermissionResponse)
	if isAnswer && wantsAnswer && answer.DebugTrace == nil && answer.PartialCaveatInfo == nil {
		*to = v1.CheckPermissionResponse{CheckedAt: answer.CheckedAt, Permissionship: answer.Permissionship, OptionalExpiresAt: answer.OptionalExpiresAt}
		return nil
	}
	data, err := d.codec.Marshal(resp)
	if err != nil {
		return status.Errorf(codes.Internal, "encoding the response: %v", err)
	}
	defer data.Free()
	return d.codec.Unmarshal(data, reply)
}

// passRequest sends a request through the codec, which refuses invalid UTF-8 from a path or
// query. Those of authzed.api.v1 come from JSON alone, so they are valid.
func (d *DirectCalls) passRequest(req any, into *envelope) error {
	if r, ok := req.(*v1.CheckPermissionRequest); ok { // the gateway does not use it again
		to := into.message.(*v1.CheckPermissionRequest)
		to.Resource = r.Resource
		to.Permission = r.Permission
		to.Subject = r.Subject
		to.Consistency = r.Consistency
		to.Context = r.Context
		to.WithTracing = r.WithTracing
		return nil
	}
	if m, ok := req.(generated); ok {
		proto.Merge(into.message.(proto.Message), m)
		return nil
	}
	data, err := d.codec.Marshal(req)
	into.fault = err
	if err != nil {
		return nil
	}
	defer data.Free()
	return d.codec.Unmarshal(data, into)
}

// directCall is the grpc.ServerTransportStream of a direct call.
type directCall struct {
	method          string
	header, trailer metadata.MD
	ended           *backend.Call // has the rest of the trailer, which most callers do not need
}

func (c *directCall) fullTrailer() metadata.MD {
	if c.ended == nil {
		return c.trailer
	}
	return joinMetadata(c.trailer, c.ended.Trailer())
}

func (c *directCall) Method() string                  { return c.method }
func (c *directCall) SendHeader(md metadata.MD) error { return c.SetHeader(md) }

func (c *directCall) SetHeader(md metadata.MD) error {
	c.header = joinMetadata(c.header, md)
	return nil
}

func (c *directCall) SetTrailer(md metadata.MD) error {
	c.trailer = joinMetadata(c.trailer, md)
	return nil
}

func joinMetadata(first, second metadata.MD) metadata.MD {
	if first == nil {
		return second
	}
	return metadata.Join(first, second)
}
