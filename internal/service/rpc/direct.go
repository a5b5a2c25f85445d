package rpc

import (
	"context"
	"iter"
	"maps"
	"net"
	"reflect"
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

	"github.com/pemba-authz/pemba/internal/backend"
)

// DirectCalls runs unary calls and lists through the interceptors and handlers of gRPC, without an
// HTTP/2 connection in between. A unary call runs in the goroutine of its caller.
type DirectCalls struct {
	server  *Server
	streams grpc.ServiceRegistrar
	methods map[string]directMethod
	lists   map[string]directList
	steps   grpc.UnaryServerInterceptor
	codec   envelopeCodec
	peer    *peer.Peer
	tracing stats.Handler // nil without traces

	open  context.Context // ends with Close
	close context.CancelFunc
}

type directMethod struct {
	handler grpc.MethodHandler
	service any
	checks  bool // it has the policy Checks
	lists   bool // it has the policy Lists
}

type directList struct {
	handler grpc.StreamHandler // with the interceptors
	service any
}

// NewDirectCalls returns a registrar that also registers with streams.
func (s *Server) NewDirectCalls(streams grpc.ServiceRegistrar, from net.Addr, readOnly bool) *DirectCalls {
	d := &DirectCalls{
		server: s, streams: streams, methods: map[string]directMethod{}, lists: map[string]directList{},
		steps: s.unaryInterceptor(readOnly), tracing: s.config.Tracing,
		codec: envelopeCodec{encoding.GetCodecV2(grpcproto.Name)}, peer: &peer.Peer{Addr: from, LocalAddr: from},
	}
	d.open, d.close = context.WithCancel(context.Background())
	return d
}

// Close cancels the running lists, and leaves later ones to the connection. Server.Close waits for them.
func (d *DirectCalls) Close() { d.close() }

// RegisterService implements grpc.ServiceRegistrar.
func (d *DirectCalls) RegisterService(desc *grpc.ServiceDesc, service any) {
	d.streams.RegisterService(desc, service)
	for _, m := range desc.Methods {
		// Health checks keep to the connection: they are the probe of it.
		if name := "/" + desc.ServiceName + "/" + m.MethodName; needs(name) != RoleNone {
			d.methods[name] = directMethod{m.Handler, service, PolicyOf(name).Has(Checks), PolicyOf(name).Has(Lists)}
		}
	}
	for _, m := range desc.Streams {
		name := "/" + desc.ServiceName + "/" + m.StreamName
		if PolicyOf(name).Has(Lists) {
			d.lists[name] = directList{d.server.interceptList(name, m.Handler), service}
		}
	}
}

// interceptList returns a handler that passes the steps of a stream first.
func (s *Server) interceptList(method string, handler grpc.StreamHandler) grpc.StreamHandler {
	info := &grpc.StreamServerInfo{FullMethod: method, IsServerStream: true}
	for _, step := range slices.Backward(s.streamInterceptors()) {
		next := handler
		handler = func(service any, stream grpc.ServerStream) error { return step(service, stream, info, next) }
	}
	return handler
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
	passMetadata(options, call.header, call.fullTrailer)
	if err != nil {
		return err
	}
	return d.passResponse(resp, reply)
}

// passMetadata fills the options grpc.Header and grpc.Trailer.
func passMetadata(options []grpc.CallOption, header metadata.MD, trailer func() metadata.MD) {
	for _, option := range options {
		switch o := option.(type) {
		case grpc.HeaderCallOption:
			*o.HeaderAddr = header
		case grpc.TrailerCallOption:
			*o.TrailerAddr = trailer()
		}
	}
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
	if m.checks || m.lists {
		return result, nil
	}
	result.Response = result.Response.ProtoReflect().New().Interface()
	return result, d.passResponse(resp, result.Response)
}

// moveMessage makes a shallow copy of a message that nothing else uses.
func moveMessage(to, from any) { reflect.ValueOf(to).Elem().Set(reflect.ValueOf(from).Elem()) }

// run passes a call through everything that a gRPC server would. read fills an envelope.
func (d *DirectCalls) run(ctx context.Context, m directMethod, call *directCall, md metadata.MD, read func(any) error) (any, error) {
	ctx, err := d.admit(ctx, call, md)
	if err != nil {
		return nil, err
	}
	ctx, endSpan := d.startSpan(ctx, call.method)
	resp, err := m.handler(m.service, ctx, read, d.steps)
	if err != nil {
		err = status.Convert(err).Err()
		resp = nil
	}
	endSpan(err)
	return resp, err
}

// admit does what a gRPC server does before the interceptors, and returns their context.
func (d *DirectCalls) admit(ctx context.Context, call grpc.ServerTransportStream, md metadata.MD) (context.Context, error) {
	if err := ctx.Err(); err != nil {
		return nil, status.FromContextError(err).Err()
	}
	if _, err := d.server.tap(ctx, &tap.Info{FullMethodName: call.Method()}); err != nil {
		return nil, err
	}
	ctx = grpc.NewContextWithServerTransportStream(peer.NewContext(ctx, d.peer), call)
	return metadata.NewIncomingContext(ctx, md), nil
}

// startSpan starts the span that a gRPC server would. The function ends it with the call's status.
func (d *DirectCalls) startSpan(ctx context.Context, method string) (context.Context, func(error)) {
	if d.tracing == nil {
		return ctx, func(error) {}
	}
	traced := d.tracing.TagRPC(ctx, &stats.RPCTagInfo{FullMethodName: method})
	began := time.Now()
	return traced, func(err error) {
		d.tracing.HandleRPC(traced, &stats.End{BeginTime: began, EndTime: time.Now(), Error: err})
	}
}

// passResponse copies a response, because a handler may share it and the gateway may change it.
// The parts of an unconditional answer to a check are never shared, nor are those of a batch.
func (d *DirectCalls) passResponse(resp, reply any) error {
	answer, isAnswer := resp.(*v1.CheckPermissionResponse)
	to, wantsAnswer := reply.(*v1.CheckPermissionResponse)
	if isAnswer && wantsAnswer && answer.DebugTrace == nil && answer.PartialCaveatInfo == nil {
		*to = v1.CheckPermissionResponse{CheckedAt: answer.CheckedAt, Permissionship: answer.Permissionship, OptionalExpiresAt: answer.OptionalExpiresAt}
		return nil
	}
	if batch, ok := resp.(*v1.CheckBulkPermissionsResponse); ok && reflect.TypeOf(reply) == reflect.TypeOf(batch) {
		moveMessage(reply, batch)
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
	if r, ok := req.(*v1.CheckBulkPermissionsRequest); ok { // the handler changes no item
		to := into.message.(*v1.CheckBulkPermissionsRequest)
		to.Consistency = r.Consistency
		to.Items = r.Items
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
