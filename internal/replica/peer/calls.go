package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

const (
	callTimeout = 10 * time.Second // for calls without a deadline
	maxMessage  = 8 << 20          // bytes of a request or response

	// window is how many bytes may be sent ahead. If it is not fixed, gRPC measures the
	// connection with a ping for nearly every small call.
	window = maxMessage
)

// newServer returns the server for calls. The connections already have TLS, if it
// is used.
func newServer(t *times) *grpc.Server {
	return grpc.NewServer(
		grpc.MaxRecvMsgSize(maxMessage),
		grpc.MaxSendMsgSize(maxMessage),
		grpc.StaticStreamWindowSize(window), grpc.StaticConnWindowSize(window),
		grpc.ConnectionTimeout(t.hello),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: t.ping, Timeout: t.silence - t.ping}),
		grpc.WaitForHandlers(true),
		grpc.UnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
			resp, err := handle(ctx, req)
			if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
				err = status.FromContextError(err).Err()
			}
			if index, ok := resp.(*peerv1.ReadIndexResponse); ok && err == nil {
				index.OffersStream = true
			}
			return resp, err
		}),
	)
}

// Serve answers the calls of other members. It must be called at most once.
func (n *Network) Serve(s peerv1.PeerServiceServer) {
	peerv1.RegisterPeerServiceServer(n.server, s)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return
	}
	n.running.Go(func() { _ = n.server.Serve(n.calls) }) // ends when the network is closed
	n.running.Go(func() { n.acceptStreams(s) })
}

// Peer returns a client for the member at an address, host:port. It is cheap and
// may be kept. The connection behind it is opened when needed, shared, and closed
// when idle.
//
// A call without a deadline gets one of 10 s. If the member cannot be reached, the
// call fails at once with UNAVAILABLE.
func (n *Network) Peer(address string) (peerv1.PeerServiceClient, error) {
	if _, _, err := net.SplitHostPort(address); err != nil {
		return nil, fmt.Errorf("the peer address %q is not host:port: %w", address, err)
	}
	return peerv1.NewPeerServiceClient(caller{n, address}), nil
}

// caller calls the member at an address.
type caller struct {
	network *Network
	address string
}

// Invoke implements grpc.ClientConnInterface.
func (c caller) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, callTimeout)
		defer cancel()
	}
	k, err := c.network.acquire(c.address)
	if err != nil {
		return err
	}
	defer c.network.release(k)
	index, isReadIndex := reply.(*peerv1.ReadIndexResponse)
	if isReadIndex && c.network.callOnStream(ctx, k, args.(*peerv1.ReadIndexRequest), index) {
		return nil
	}
	err = k.conn.Invoke(ctx, method, args, reply, opts...)
	if err == nil && index.GetOffersStream() {
		c.network.openStream(k, c.address)
	}
	if why := k.failed.Load(); why != nil && status.Code(err) == codes.Unavailable {
		return status.Error(codes.Unavailable, dialText(c.address, *why))
	}
	if status.Code(err) == codes.Canceled && ctx.Err() == nil && c.network.ctx.Err() != nil {
		return errClosed()
	}
	return err
}

// NewStream implements grpc.ClientConnInterface. The calls between members have no
// gRPC streams.
func (c caller) NewStream(_ context.Context, _ *grpc.StreamDesc, method string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, status.Errorf(codes.Unimplemented, "%s is a stream, but peers support only unary requests", method)
}

func errClosed() error {
	return status.Error(codes.Unavailable, "this member has closed its peer connections")
}

// kept is a shared connection for calls.
type kept struct {
	conn   *grpc.ClientConn
	failed atomic.Pointer[error] // why the last attempt to connect failed; nil if it succeeded
	calls  int                   // number of running calls
	used   time.Time             // when the last one ended

	hasStream  atomic.Bool                // a stream for ReadIndex is open, or being dialed
	idleStream atomic.Pointer[readStream] // that stream, while no call uses it
}

// acquire returns the connection to an address, for one call.
func (n *Network) acquire(address string) (*kept, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return nil, errClosed()
	}
	k := n.kept[address]
	if k == nil {
		k = &kept{}
		var err error
		if k.conn, err = n.newConn(address, &k.failed); err != nil {
			return nil, status.Errorf(codes.Internal, "connecting to the member at %s: %v", address, err)
		}
		n.running.Go(n.forgetIdle)
		n.kept[address] = k
	}
	k.calls++
	return k, nil
}

func (n *Network) release(k *kept) {
	n.mu.Lock()
	defer n.mu.Unlock()
	k.calls--
	k.used = time.Now()
}

// forgetIdle closes idle connections.
func (n *Network) forgetIdle() {
	var idle []*kept
	n.mu.Lock()
	for address, k := range n.kept {
		if k.calls == 0 && time.Since(k.used) > n.config.times.idle {
			delete(n.kept, address)
			idle = append(idle, k)
		}
	}
	n.mu.Unlock()
	for _, k := range idle {
		_ = k.conn.Close() // no call is running
		if s := k.idleStream.Swap(nil); s != nil {
			_ = s.conn.Close()
		}
	}
}

// newConn returns a connection that is opened when needed. It keeps the error if
// that fails, because gRPC turns it into text inside other text.
func (n *Network) newConn(address string, failed *atomic.Pointer[error]) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+address,
		grpc.WithTransportCredentials(insecure.NewCredentials()), // the dialed connection has TLS
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			c, err := n.dial(ctx, address, n.calls)
			if err != nil {
				failed.Store(&err)
				return nil, err
			}
			failed.Store(nil)
			return c, nil
		}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: n.config.times.dial,
		}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage), grpc.MaxCallSendMsgSize(maxMessage)),
		grpc.WithStaticStreamWindowSize(window), grpc.WithStaticConnWindowSize(window),
		grpc.WithIdleTimeout(n.config.times.idle),
		grpc.WithDisableServiceConfig(),
		grpc.WithNoProxy(),
	)
}
