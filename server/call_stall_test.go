package server_test

import (
	"context"
	"net"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// TestLeavesBeforeHeader cancels a watch and closes its connection just before the
// server sends the header. This must not count as a failure of the server.
func TestLeavesBeforeHeader(t *testing.T) {
	began, gone, result := make(chan context.Context), make(chan struct{}), make(chan error, 1)
	h := servertest.Start(t, nil, grpc.StatsHandler(connectionEnds(gone)),
		grpc.ChainStreamInterceptor(func(srv any, ss grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			err := next(srv, heldHeader{ss, func() { began <- ss.Context(); <-gone }})
			result <- err
			return err
		}))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var closeConnection func() error
	dial := h.Dialer
	h.Dialer = func(ctx context.Context) (net.Conn, error) {
		conn, err := dial(ctx)
		if err == nil {
			closeConnection = conn.Close
		}
		return conn, err
	}
	if _, err := v1.NewWatchServiceClient(h.Conn).Watch(ctx, &v1.WatchRequest{}); err != nil {
		t.Fatal(err)
	}
	served := <-began
	cancel()
	<-served.Done()
	if err := closeConnection(); err != nil {
		t.Fatal(err)
	}
	if err := <-result; status.Code(err) != codes.Canceled {
		t.Errorf("the watch ended with %v, want Canceled", err)
	}
}

// heldHeader calls wait before it sends the header.
type heldHeader struct {
	grpc.ServerStream
	wait func()
}

func (s heldHeader) SendHeader(md metadata.MD) error {
	s.wait()
	return s.ServerStream.SendHeader(md)
}

// connectionEnds is closed when the server's only connection ends.
type connectionEnds chan struct{}

func (c connectionEnds) HandleConn(_ context.Context, s stats.ConnStats) {
	if _, ok := s.(*stats.ConnEnd); ok {
		close(c)
	}
}

func (connectionEnds) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (connectionEnds) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (connectionEnds) HandleRPC(context.Context, stats.RPCStats)                         {}
