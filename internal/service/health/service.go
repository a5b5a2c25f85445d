package health

import (
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// SelfTestService is the service name in the request of Config.SelfTest. The node answers it
// by reading the schema. It cannot report readiness, because that would send this request again.
const SelfTestService = "pemba.inside"

// watchInterval is how often a watch checks the status.
const watchInterval = time.Second

// service is grpc.health.v1.Health. All services have the same status, that of the node.
type service struct {
	healthv1.UnimplementedHealthServer
	checker  *Checker
	services []string // names of the services; "" for the whole node
}

// Register adds the health service to r. It reports on the services that g has so far.
func (c *Checker) Register(r grpc.ServiceRegistrar, g *grpc.Server) {
	services := slices.Sorted(maps.Keys(g.GetServiceInfo()))
	healthv1.RegisterHealthServer(r, &service{checker: c, services: append([]string{""}, services...)})
}

func (h *service) status(name string) healthv1.HealthCheckResponse_ServingStatus {
	switch {
	case !slices.Contains(h.services, name):
		return healthv1.HealthCheckResponse_SERVICE_UNKNOWN
	case h.checker.Ready() != nil:
		return healthv1.HealthCheckResponse_NOT_SERVING
	}
	return healthv1.HealthCheckResponse_SERVING
}

// Check returns the status of one service.
func (h *service) Check(ctx context.Context, r *healthv1.HealthCheckRequest) (*healthv1.HealthCheckResponse, error) {
	if r.Service == SelfTestService {
		return h.readOnce(ctx)
	}
	is := h.status(r.Service)
	if is == healthv1.HealthCheckResponse_SERVICE_UNKNOWN {
		return nil, status.Errorf(codes.NotFound, "unknown service %.256q", r.Service)
	}
	return &healthv1.HealthCheckResponse{Status: is}, nil
}

// List returns the status of every service.
func (h *service) List(context.Context, *healthv1.HealthListRequest) (*healthv1.HealthListResponse, error) {
	resp := &healthv1.HealthListResponse{Statuses: map[string]*healthv1.HealthCheckResponse{}}
	for _, name := range h.services {
		resp.Statuses[name] = &healthv1.HealthCheckResponse{Status: h.status(name)}
	}
	return resp, nil
}

// Watch sends the status of one service, now and whenever it changes.
func (h *service) Watch(r *healthv1.HealthCheckRequest, stream grpc.ServerStreamingServer[healthv1.HealthCheckResponse]) error {
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	last := healthv1.HealthCheckResponse_UNKNOWN
	for {
		if is := h.status(r.Service); is != last {
			if err := stream.Send(&healthv1.HealthCheckResponse{Status: is}); err != nil {
				return err
			}
			last = is
		}
		select {
		case <-tick.C:
		case <-stream.Context().Done():
			return stream.Context().Err()
		}
	}
}

// readOnce reads the newest schema, to show that the server can read.
func (h *service) readOnce(ctx context.Context) (*healthv1.HealthCheckResponse, error) {
	if _, err := h.checker.backend.NewestSchema(ctx); err != nil {
		return nil, err
	}
	return &healthv1.HealthCheckResponse{Status: healthv1.HealthCheckResponse_SERVING}, nil
}
