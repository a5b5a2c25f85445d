// Package rpc serves the authorization APIs of a backend over gRPC. interceptors.go has the steps
// that every call passes, and methods.go the policy of each RPC.
package rpc

import (
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/stats"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/backend/metrics"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/service/openfgaapi"
	"github.com/pemba-authz/pemba/internal/service/pembaapi"
	"github.com/pemba-authz/pemba/internal/service/spicedb"
)

// Config holds the settings that are not the backend's.
type Config struct {
	Version       string
	Tracing       stats.Handler // nil: no traces
	OpenFGAOff    bool
	OpenFGALimits openfga.Limits
}

// Server is safe for concurrent use.
type Server struct {
	config   Config
	backend  *backend.Backend
	runner   *largechange.Runner
	callers  Callers
	spiceDB  *spicedb.API
	openFGA  *openfgaapi.API // nil if that API is off
	handlers streamHandlers
	gateways gateways
	bursts   backpressure
	drain    sync.Once
	draining chan struct{} // closed by Drain
}

// NewBackend completes c with the default limits, and with what depends on the table of RPCs.
func NewBackend(c backend.Config) *backend.Backend {
	c.Limits = c.Limits.WithDefaults()
	c.Access.Evaluates = evaluates
	return backend.New(c, metrics.New(func(method string) bool { return needs(method) != RoleNone }))
}

// New returns a server, and sets b.Stores.
func New(b *backend.Backend, callers Callers, c Config) *Server {
	s := &Server{config: c, backend: b, callers: callers, runner: largechange.NewRunner(b), draining: make(chan struct{})}
	s.spiceDB = spicedb.New(b, s.runner)
	s.bursts.runQueue = runQueueLength
	if !c.OpenFGAOff {
		b.Stores = openfga.New(openfga.Config{
			Host: openFGAHost{s}, Replica: b.Replica, Logger: b.Log, Now: b.Clock, Limits: c.OpenFGALimits,
			Engine: b.Engine, Decisions: b.Decisions, LocalReads: b.LocalReads, MaxContextualTuples: b.Limits.Contextual,
			MemoryLimit: b.Limits.Memory, Metrics: b.Metrics.Registry, Offline: b.Offline,
		})
		s.openFGA = openfgaapi.New(b)
	}
	return s
}

// Options returns the options for a gRPC server on which Register is called: the
// limits and the interceptors. It has no credentials, which would replace the host's. Only
// those of package grpcconn bound the memory of unread responses.
func (s *Server) Options() []grpc.ServerOption { return s.options(false) }

func (s *Server) options(readOnly bool) []grpc.ServerOption {
	options := append(s.limitOptions(),
		grpc.ForceServerCodecV2(envelopeCodec{encoding.GetCodecV2(proto.Name)}),
		grpc.ChainUnaryInterceptor(s.unaryInterceptor(readOnly)),
		grpc.ChainStreamInterceptor(s.streamInterceptors()...),
	)
	if s.config.Tracing != nil {
		options = append(options, grpc.StatsHandler(s.config.Tracing))
	}
	return options
}

// Register adds the authorization APIs, and returns the registrar that other services must use.
// The RPC Drain calls drain.
func (s *Server) Register(through grpc.ServiceRegistrar, drain func()) grpc.ServiceRegistrar {
	r := registrar{through, s}
	s.spiceDB.Register(r)
	pembaapi.Register(r, s.backend, s.runner, drain)
	s.registerOpenFGA(r)
	return r
}
