// Package pipe connects a gRPC client to a server in the same process.
package pipe

import (
	"context"
	"math"
	"net"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"
)

// Addr is the address of both ends of every pipe.
var Addr = bufconn.Listen(0).Addr()

// Pipe is a running server and its client.
type Pipe struct {
	Conn    *grpc.ClientConn
	server  *grpc.Server
	serving sync.WaitGroup
}

// Serve runs g until Close. Errors refer to the server by name.
func Serve(g *grpc.Server, name string, options ...grpc.DialOption) (*Pipe, error) {
	listener := bufconn.Listen(1 << 20)
	conn, err := grpc.NewClient("passthrough:///"+name, append([]grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }),
	}, options...)...)
	if err != nil {
		g.Stop()
		return nil, err
	}
	p := &Pipe{Conn: conn, server: g}
	p.serving.Go(func() { _ = g.Serve(listener) }) // it fails only after Stop
	return p, nil
}

// Close cancels the running calls and stops the server.
func (p *Pipe) Close() error {
	err := p.Conn.Close()
	p.server.Stop()
	p.serving.Wait()
	return err
}
