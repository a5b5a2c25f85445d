package server

import (
	"context"
	"fmt"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/server/internal/core"
)

// BulkPauses answers the items of a bulk check, and returns how often it offered to let other
// calls go first.
func (s *Server) BulkPauses(ctx context.Context, items []*v1.CheckBulkPermissionsRequestItem) (pauses int, err error) {
	s.backend.Engine.Pause = func(context.Context) error { pauses++; return nil }
	defer func() { s.backend.Engine.Pause = core.Pause }()
	all := servicesByName{}
	s.spiceDB.Register(all)
	permissions := all[v1.PermissionsService_ServiceDesc.ServiceName].(v1.PermissionsServiceServer)
	_, err = permissions.CheckBulkPermissions(ctx, &v1.CheckBulkPermissionsRequest{Items: items})
	return pauses, err
}

type servicesByName map[string]any

func (s servicesByName) RegisterService(d *grpc.ServiceDesc, service any) { s[d.ServiceName] = service }

// HasScopeRule reports whether a method has a rule that fits the type of its request.
func HasScopeRule(method string, req any) bool {
	k, err := parseKeyLine("test admin oidc:test types=user")
	return err == nil && policyOf(method).scope != nil && !strings.Contains(fmt.Sprint(checkScope(k.scope, method, req)), "no rule")
}

// IsAnonymous reports whether a method of the portal needs no credential.
func IsAnonymous(method string) bool {
	return policyOf(method).has(anonymous)
}

// Policy is a row of the table of RPCs.
type Policy struct{ Writes, Decides, ServesSets bool }

// Policies returns the table of RPCs.
func Policies() map[string]Policy {
	all := map[string]Policy{}
	for method, p := range policies {
		all[method] = Policy{p.has(writes), p.has(decides), p.has(servesSets)}
	}
	return all
}

// EngineLimits returns the limits of one check or lookup, with their defaults.
func (l Limits) EngineLimits() engine.Limits { return l.withDefaults().Engine }

// ReconnectReason returns why clients are asked to reconnect.
var ReconnectReason = (*Server).reconnectReason
