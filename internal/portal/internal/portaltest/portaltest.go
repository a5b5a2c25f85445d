// Package portaltest gives tests outside package portal its services, without a connection.
package portaltest

import (
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/portal"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// Operators returns the portal's OperatorService.
func Operators(p *portal.Portal) portalv1.OperatorServiceServer {
	return servicesOf(p)[&portalv1.OperatorService_ServiceDesc].(portalv1.OperatorServiceServer)
}

// Settings returns the portal's SettingsService.
func Settings(p *portal.Portal) portalv1.SettingsServiceServer {
	return servicesOf(p)[&portalv1.SettingsService_ServiceDesc].(portalv1.SettingsServiceServer)
}

type services map[*grpc.ServiceDesc]any

func (s services) RegisterService(d *grpc.ServiceDesc, service any) { s[d] = service }

func servicesOf(p *portal.Portal) services {
	s := services{}
	p.Register(s)
	return s
}
