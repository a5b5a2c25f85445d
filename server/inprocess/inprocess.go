// Package inprocess serves a replica to its own process, without authentication, the console or the
// portal. Applications use it through package embedded.
package inprocess

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/reflection"

	"github.com/pemba-authz/pemba/internal/pipe"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/rpc"
	"github.com/pemba-authz/pemba/server/replica"
)

// Conn is a grpc.ClientConnInterface. It runs checks in the caller's goroutine, and sends other
// calls through an in-memory pipe. Both pass the interceptors of a server.
type Conn struct {
	api    *rpc.Server
	direct *rpc.DirectCalls
	pipe   *pipe.Pipe

	running sync.RWMutex // held for reading during a check, which the gRPC server does not wait for
	closed  bool
}

// Connect serves r until Close, which leaves r open.
func Connect(r *replica.Replica, log *slog.Logger) (_ *Conn, err error) {
	backend := rpc.NewBackend(core.Config{
		Replica: r, Log: log, Clock: time.Now, Access: fullAccess, Revoked: refusePortalCredentials,
		ScopedKeys: func() []core.ScopedKey { return nil }, Mismatched: &replica.Consistency{Mode: replica.FullyConsistent},
	})
	c := &Conn{api: rpc.New(backend, trusted{}, rpc.Config{Version: "devel"})}
	g := grpc.NewServer(append(c.api.Options(), grpc.WaitForHandlers(true))...)
	c.direct = c.api.NewDirectCalls(g, pipe.Addr, false)
	services := c.api.Register(c.direct, c.api.Drain)
	pembav1.RegisterKeyServiceServer(services, noKeys{})
	healthv1.RegisterHealthServer(services, healthService{replica: r})
	reflection.Register(g)
	if c.pipe, err = pipe.Serve(g, "embedded"); err != nil {
		c.api.Close()
		return nil, err
	}
	return c, nil
}

// Invoke implements grpc.ClientConnInterface. The request of a check must be valid UTF-8.
func (c *Conn) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	if method == v1.PermissionsService_CheckPermission_FullMethodName {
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
	return c.pipe.Conn.NewStream(ctx, desc, method, options...)
}

// Pipe returns a connection that sends checks through the pipe too.
func (c *Conn) Pipe() grpc.ClientConnInterface { return c.pipe.Conn }

// Close waits for checks, and cancels other calls.
func (c *Conn) Close() error {
	err := c.pipe.Close()
	c.running.Lock()
	c.closed = true
	c.running.Unlock()
	c.api.Close()
	return err
}

type healthService struct {
	healthv1.UnimplementedHealthServer
	replica *replica.Replica
}

func (h healthService) Check(context.Context, *healthv1.HealthCheckRequest) (*healthv1.HealthCheckResponse, error) {
	if cmp.Or(h.replica.Serving(), h.replica.DiskHangs(), h.replica.Damaged()) != nil {
		return &healthv1.HealthCheckResponse{Status: healthv1.HealthCheckResponse_NOT_SERVING}, nil
	}
	return &healthv1.HealthCheckResponse{Status: healthv1.HealthCheckResponse_SERVING}, nil
}
