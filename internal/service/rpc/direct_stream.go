package rpc

import (
	"context"
	"io"
	"reflect"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/request/unread"
)

// Stream is a grpc.StreamClientInterceptor. It runs the streams that have the policy Lists without
// a connection: the caller receives the handler's messages from a queue, and nothing encodes them.
func (d *DirectCalls) Stream(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, next grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	list, ok := d.lists[method]
	if !ok || d.open.Err() != nil {
		return next(ctx, desc, conn, method, options...)
	}
	if err := ctx.Err(); err != nil {
		return nil, status.FromContextError(err).Err()
	}
	s := &directStream{calls: d, list: list, options: options, call: directCall{method: method}}
	s.ctx, s.cancel = context.WithCancel(ctx)
	s.queue.init()
	s.writer, _ = ctx.Value(unread.WriterKey{}).(*unread.Writer)
	if s.writer != nil {
		s.writer.Batch()
	}
	return (*directClient)(s), nil
}

// directStream is a list that runs without a connection. directClient, directServer and
// directTransport are its three interfaces to gRPC's code.
type directStream struct {
	calls   *DirectCalls
	list    directList
	options []grpc.CallOption
	ctx     context.Context // the caller's
	cancel  context.CancelFunc
	writer  *unread.Writer // nil unless the caller answers an HTTP request
	queue   resultQueue

	// A handler that was stopped can outlast its interceptors, so the metadata need a lock.
	mu         sync.Mutex
	call       directCall
	headerSent bool // call.header no longer changes

	// Only the caller uses these.
	requested bool
	unwatch   []func() bool
}

// serve passes the request through everything that a gRPC server would, and returns the status.
func (s *directStream) serve(request any) error {
	defer s.sendHeader()
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	md, _ := metadata.FromOutgoingContext(ctx)
	ctx = metadata.NewOutgoingContext(ctx, nil) // the caller's credentials must not travel on with calls to other members
	ctx, err := s.calls.admit(ctx, (*directTransport)(s), md)
	if err != nil {
		return err
	}
	ctx, endSpan := s.calls.startSpan(ctx, s.call.method)
	err = s.list.handler(s.list.service, &directServer{directStream: s, ctx: ctx, request: request})
	err = status.Convert(err).Err()
	endSpan(err)
	return err
}

func (s *directStream) sendHeader() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.headerSent = true
}

// directClient implements grpc.ClientStream.
type directClient directStream

func (c *directClient) Context() context.Context { return c.ctx }
func (c *directClient) CloseSend() error         { return nil }

// SendMsg starts the handler.
func (c *directClient) SendMsg(request any) error {
	if c.requested {
		return status.Errorf(codes.Internal, "%s takes only one request", c.call.method)
	}
	c.requested = true
	unwatchClose := context.AfterFunc(c.calls.open, c.cancel)
	unwatchCaller := context.AfterFunc(c.ctx, func() {
		unwatchClose() // a caller that cancels need not read to the end, and open would keep the stream
		c.queue.discard(status.FromContextError(c.ctx.Err()).Err())
	})
	c.unwatch = []func() bool{unwatchClose, unwatchCaller}
	err := c.calls.server.Go(func() { c.queue.end((*directStream)(c).serve(request)) })
	if err != nil {
		c.queue.end(status.Convert(err).Err())
	}
	return nil
}

// Header waits for the first result, or for the end.
func (c *directClient) Header() (metadata.MD, error) {
	c.queue.awaitFirst()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.call.header.Copy(), nil
}

func (c *directClient) Trailer() metadata.MD {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.call.trailer.Copy()
}

func (c *directClient) RecvMsg(into any) error {
	result, err := c.queue.take()
	if err != nil {
		c.finish()
		return err
	}
	if reflect.TypeOf(into) != reflect.TypeOf(result) { // such as a dynamic message
		return c.calls.passResponse(result, into)
	}
	moveMessage(into, result)
	return nil
}

func (c *directClient) finish() {
	for _, stop := range c.unwatch {
		stop()
	}
	c.cancel()
	if len(c.options) > 0 {
		header, _ := c.Header() // it never fails
		passMetadata(c.options, header, c.Trailer)
	}
}

// directServer implements grpc.ServerStream.
type directServer struct {
	*directStream
	ctx     context.Context // the handler's
	request any             // nil once it was received
}

func (s *directServer) Context() context.Context { return s.ctx }

func (s *directServer) SetHeader(md metadata.MD) error {
	return (*directTransport)(s.directStream).SetHeader(md)
}

func (s *directServer) SendHeader(md metadata.MD) error {
	return (*directTransport)(s.directStream).SendHeader(md)
}

func (s *directServer) SetTrailer(md metadata.MD) {
	_ = (*directTransport)(s.directStream).SetTrailer(md) // it never fails
}

func (s *directServer) RecvMsg(into any) error {
	request := s.request
	if request == nil {
		return io.EOF
	}
	s.request = nil
	return s.calls.passRequest(request, into.(*envelope))
}

func (s *directServer) SendMsg(result any) error {
	s.sendHeader()
	return s.queue.put(result)
}

// directTransport implements grpc.ServerTransportStream.
type directTransport directStream

func (t *directTransport) Method() string { return t.call.method }

func (t *directTransport) SetHeader(md metadata.MD) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.headerSent && len(md) > 0 {
		return status.Error(codes.Internal, "the header was already sent")
	}
	return t.call.SetHeader(md)
}

// SendHeader leaves the sending to the first result, because no caller needs the header earlier.
func (t *directTransport) SendHeader(md metadata.MD) error { return t.SetHeader(md) }

func (t *directTransport) SetTrailer(md metadata.MD) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.call.SetTrailer(md)
}
