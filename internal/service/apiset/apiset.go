// Package apiset assembles the gRPC services that every node has, whether it is a server or
// embedded in a program. Authentication, HTTP and the portal are left to package server.
package apiset

import (
	"cmp"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/reflection"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/service/consoleapi"
	"github.com/pemba-authz/pemba/internal/service/health"
	"github.com/pemba-authz/pemba/internal/service/rpc"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// DefaultVersion is the version of a node whose program names none.
const DefaultVersion = "devel"

// Config holds the settings of the services. The zero value is that of an embedded node.
type Config struct {
	Calls   rpc.Config
	Health  health.Config
	Console consoleapi.Config // New sets its Version, and appends to its Surface

	// These are only shown in the console.
	Authentication string // how callers prove who they are; "": they need not
	Portal         bool   // the caller of Register adds the portal's services
}

// Set is safe for concurrent use.
type Set struct {
	RPC     *rpc.Server
	Health  *health.Checker
	console *consoleapi.API
}

// New returns the services of a backend from rpc.NewBackend. The caller must close Set.RPC.
func New(b *backend.Backend, callers rpc.Callers, c Config) *Set {
	c.Calls.Version = cmp.Or(c.Calls.Version, DefaultVersion)
	c.Console.Version = c.Calls.Version
	c.Console.Surface = slices.Concat(c.Console.Surface, c.surface())
	calls := rpc.New(b, callers, c.Calls)
	return &Set{RPC: calls, Health: health.New(b, calls.Draining, c.Health), console: consoleapi.New(b, c.Console)}
}

// Register adds the services to g, by way of a registrar that may be g itself. Each of more
// adds further services, which reflection and the health checks then list too.
func (s *Set) Register(g *grpc.Server, through grpc.ServiceRegistrar, more ...func(grpc.ServiceRegistrar)) {
	r := s.RPC.Register(through, func() {
		s.Health.MarkDrained()
		s.RPC.Drain()
	})
	s.console.Register(r)
	for _, register := range more {
		register(r)
	}
	reflection.Register(g)
	s.Health.Register(r, g)
}

// surface lists the APIs and switches that every node has.
func (c *Config) surface() []*consolev1.Surface {
	return []*consolev1.Surface{
		{Name: "authentication", On: c.Authentication != "", Detail: cmp.Or(c.Authentication, "all callers have full access")},
		{Name: "authzed.api.v1", On: true, Detail: "the shared API"},
		{Name: "pemba.v1", On: true, Detail: "Pemba's extensions"},
		{Name: "pemba.console.v1", On: true, Detail: "the workbench and operations pages"},
		{Name: "pemba.portal.v1", On: c.Portal, Detail: "the Customer Portal"},
		{Name: "openfga.v1", On: !c.Calls.OpenFGAOff, Detail: "OpenFGA's API"},
		{Name: "gRPC reflection", On: true, Detail: "describes all of them"},
		{Name: "AuthZEN", On: true, Detail: "the OpenID AuthZEN Authorization API 1.0, over HTTP"},
		{Name: "traces", On: c.Calls.Tracing != nil, Detail: "OpenTelemetry"},
	}
}
