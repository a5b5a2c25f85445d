// Package inprocess serves a replica to its own process, with the gRPC services of a server that
// has the default configuration, except those of keys and of the portal. It must not import package
// server, which links the portal. Applications use it through package embedded.
package inprocess

import (
	"context"
	"log/slog"
	"sync"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/lib/pipe"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/service/apiset"
	"github.com/pemba-authz/pemba/internal/service/rpc"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Conn is a grpc.ClientConnInterface. It calls the handlers of checks and lists directly, and
// sends other calls through an in-memory pipe. Both pass the interceptors of a server.
type Conn struct {
	api    *apiset.Set
	direct *rpc.DirectCalls
	pipe   *pipe.Pipe

	running sync.RWMutex // held for reading during a check, which the gRPC server does not wait for
	closed  bool
}

// Connect serves r until Close, which leaves r open. Calls need no key, because the caller can
// read and write the data directory anyway.
func Connect(r *replica.Replica, log *slog.Logger) (*Conn, error) {
	api := newAPIs(r, log)
	g := grpc.NewServer(append(api.RPC.Options(), grpc.WaitForHandlers(true))...)
	direct := api.RPC.NewDirectCalls(g, pipe.Addr, false)
	api.Register(g, direct)
	p, err := pipe.Serve(g, "embedded")
	if err != nil {
		api.RPC.Close()
		return nil, err
	}
	return &Conn{api: api, direct: direct, pipe: p}, nil
}

// Invoke implements grpc.ClientConnInterface. The request of a check must be valid UTF-8.
func (c *Conn) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	switch method {
	case v1.PermissionsService_CheckPermission_FullMethodName, v1.PermissionsService_CheckBulkPermissions_FullMethodName,
		pembav1.ContextualService_CheckPermission_FullMethodName, pembav1.ContextualService_CheckBulkPermissions_FullMethodName:
		c.running.RLock()
		defer c.running.RUnlock()
		if !c.closed {
			return c.direct.Invoke(ctx, method, request, reply, c.pipe.Conn, nil, options...)
		}
	}
	return c.pipe.Conn.Invoke(ctx, method, request, reply, options...)
}

// NewStream implements grpc.ClientConnInterface.
func (c *Conn) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	return c.direct.Stream(ctx, desc, c.pipe.Conn, method, grpc.NewClientStream, options...)
}

// Pipe returns a connection that sends checks and lists through the pipe too.
func (c *Conn) Pipe() grpc.ClientConnInterface { return c.pipe.Conn }

// Close waits for checks, and cancels other calls.
func (c *Conn) Close() error {
	err := c.pipe.Close()
	c.direct.Close()
	c.running.Lock()
	c.closed = true
	c.running.Unlock()
	c.api.RPC.Close()
	return err
}
