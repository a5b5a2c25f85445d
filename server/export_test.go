package server

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
)

// BulkPauses answers the items of a bulk check, and returns how often it offered to let other
// calls go first.
func (s *Server) BulkPauses(ctx context.Context, items []*v1.CheckBulkPermissionsRequestItem) (pauses int, err error) {
	s.backend.Engine.Pause = func(context.Context) error { pauses++; return nil }
	defer func() { s.backend.Engine.Pause = backend.Pause }()
	all := servicesByName{}
	s.apis.RPC.Register(all, s.Drain)
	permissions := all[v1.PermissionsService_ServiceDesc.ServiceName].(v1.PermissionsServiceServer)
	_, err = permissions.CheckBulkPermissions(ctx, &v1.CheckBulkPermissionsRequest{Items: items})
	return pauses, err
}

type servicesByName map[string]any

func (s servicesByName) RegisterService(d *grpc.ServiceDesc, service any) { s[d.ServiceName] = service }

// EngineLimits returns the limits of one check or lookup, with their defaults.
func (l Limits) EngineLimits() engine.Limits { return backend.Limits(l).WithDefaults().Engine }

// ReconnectReason returns why clients are asked to reconnect.
var ReconnectReason = (*Server).reconnectReason

// RunningStreams returns the number of streams that were admitted and have not ended.
func (s *Server) RunningStreams() int64 { return s.backend.Gates.Streams.Inside.Load() }
