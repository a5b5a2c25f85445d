package rpc

import (
	"context"
	"net"
	"slices"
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
			d.methods[name] = directMethod{m.Handler, service}
		}
	}
}

// Invoke is a grpc.UnaryClientInterceptor.
func (d *DirectCalls) Invoke(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, next grpc.UnaryInvoker, options ...grpc.CallOption) (err error) {
	m, ok := d.methods[method]
	if !ok {
		return next(ctx, method, req, reply, conn, options...)
	}
	if err := ctx.Err(); err != nil {
		return status.FromContextError(err).Err()
	}
	if _, err := d.server.tap(ctx, &tap.Info{FullMethodName: method}); err != nil {
		return err
	}
	md, hasMetadata := metadata.FromOutgoingContext(ctx)
	call := &directCall{method: method, ignoresTrailer: !slices.ContainsFunc(options, func(o grpc.CallOption) bool {
		_, ok := o.(grpc.TrailerCallOption)
		return ok
	})}
	if hasMetadata { // the caller's credentials must not travel on with calls to other members
		ctx = metadata.NewOutgoingContext(ctx, nil)
	}
	ctx = metadata.NewIncomingContext(ctx, md)
	ctx = grpc.NewContextWithServerTransportStream(peer.NewContext(ctx, d.peer), call)
	if d.tracing != nil {
		ctx = d.tracing.TagRPC(ctx, &stats.RPCTagInfo{FullMethodName: method})
		defer func(began time.Time) {
			d.tracing.HandleRPC(ctx, &stats.End{BeginTime: began, EndTime: time.Now(), Error: err})
		}(time.Now())
	}
	resp, err := m.handler(m.service, ctx, func(into any) error { return d.passRequest(req, into.(*envelope)) }, d.steps)
	for _, option := range options {
		switch o := option.(type) {
		case grpc.HeaderCallOption:
			*o.HeaderAddr = call.header
		case grpc.TrailerCallOption:
			*o.TrailerAddr = call.trailer
		}
	}
	if err != nil {
		return status.Convert(err).Err()
	}
	return d.passResponse(resp, reply)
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
		to.Resource, to.Permission, to.Subject = r.Resource, r.Permission, r.Subject
		to.Consistency, to.Context, to.WithTracing = r.Consistency, r.Context, r.WithTracing
		return nil
	}
	if m, ok := req.(generated); ok {
		proto.Merge(into.message.(proto.Message), m)
		return nil
	}
	data, err := d.codec.Marshal(req)
	if into.fault = err; err != nil {
		return nil
	}
	defer data.Free()
	return d.codec.Unmarshal(data, into)
}

// directCall is the grpc.ServerTransportStream of a direct call.
type directCall struct {
	method          string
	header, trailer metadata.MD
	ignoresTrailer  bool
}

func (c *directCall) Method() string                  { return c.method }
func (c *directCall) SendHeader(md metadata.MD) error { return c.SetHeader(md) }
func (c *directCall) SetHeader(md metadata.MD) error  { return addMetadata(&c.header, md) }
func (c *directCall) SetTrailer(md metadata.MD) error { return addMetadata(&c.trailer, md) }

func addMetadata(to *metadata.MD, md metadata.MD) error {
	if *to != nil {
		md = metadata.Join(*to, md)
	}
	*to = md
	return nil
}
