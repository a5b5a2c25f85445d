package inprocess

import (
	"context"
	"log/slog"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/reflection"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/lib/pipe"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/service/consoleapi"
	"github.com/pemba-authz/pemba/internal/service/rpc"
	"github.com/pemba-authz/pemba/internal/store"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// services are the gRPC services of a node, without authentication, HTTP and the portal.
type services struct {
	*rpc.Server
	backend *backend.Backend
}

func newServices(r *replica.Replica, log *slog.Logger) *services {
	valid := func(context.Context) error { return nil }
	allowed := func(context.Context) bool { return true }
	b := rpc.NewBackend(backend.Config{
		Replica: r, Log: log, Clock: time.Now,
		ScopedKeys: func() []backend.ScopedKey { return nil },
		Revoked:    func(context.Context, *replica.Snapshot, store.Document) (bool, error) { return false, nil },
		Mismatched: &replica.Consistency{Mode: replica.FullyConsistent},
		Access: backend.Access{
			Recheck: valid, RecheckIfOld: valid, AwaitRate: valid, MayTrace: allowed, IsAdmin: allowed,
			Charge: func(context.Context, int) {},
		},
	})
	return &services{rpc.New(b, owner{}, rpc.Config{Version: "devel"}), b}
}

func (s *services) register(g *grpc.Server) grpc.UnaryClientInterceptor {
	direct := s.NewDirectCalls(g, pipe.Addr, false)
	r := s.Register(direct, s.Drain)
	consoleapi.New(s.backend, consoleapi.Config{
		Version:  "devel",
		Settings: func() []*consolev1.Setting { return nil },
		Surface:  func() []*consolev1.Surface { return nil },
	}).Register(r)
	reflection.Register(g)
	status := health.NewServer()
	for name := range g.GetServiceInfo() {
		status.SetServingStatus(name, healthv1.HealthCheckResponse_SERVING)
	}
	healthv1.RegisterHealthServer(g, status)
	return direct.Invoke
}

func (s *services) Close() {
	s.Drain()
	s.Server.Close()
}

// owner implements rpc.Callers for the process that owns the directory, and so may do everything.
type owner struct{}

func (owner) Authenticate(ctx context.Context, _ string) (context.Context, error) { return ctx, nil }
func (owner) Admit(context.Context, *backend.Call, any) error                     { return nil }
func (owner) Settle(*backend.Call, error)                                         {}
func (owner) Count(*backend.Call, error)                                          {}
func (owner) Throttled(error) bool                                                { return false }
func (owner) OpenFGACode(context.Context, error) fga.AuthErrorCode                { return 0 }
func (owner) Lease(context.Context) (context.Context, func())                     { return context.Background(), func() {} }
func (owner) StreamError(cause error, _ string, _ any) error                      { return cause }
func (owner) WatchContext(string) context.Context                                 { return context.Background() }

func (owner) Received(ctx context.Context, _ string, _ proto.Message) (context.Context, error) {
	return ctx, nil
}
