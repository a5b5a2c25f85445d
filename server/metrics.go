package server

import (
	"context"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/pemba-authz/pemba/server/backup"
	"github.com/pemba-authz/pemba/server/internal/metrics"
)

// MetricsHandler serves /metrics for Prometheus, /debug/pprof, and the health
// checks again, for probes without a client certificate. It does not need a token,
// so it must be on a port that only operators can reach.
func (s *Server) MetricsHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(s.backend.Metrics.Registry, promhttp.HandlerOpts{}))
	s.registerHealth(mux)
	registerProfiles(mux)
	return mux
}

// SeriesInterval is the time between two points of the node's recent activity.
const SeriesInterval = metrics.SeriesInterval

// Sample adds a point to the series at every tick until ctx ends. It also reports
// the response times of the last minute to the cluster.
func (s *Server) Sample(ctx context.Context, ticks <-chan time.Time) {
	s.backend.Series.Sample(ctx, s.backend.Replica, s.config.Now(), ticks)
}

func (s *Server) registerCollectors() {
	c, registry := &s.config, s.backend.Metrics.Registry
	readiness := func(yield func(string, error) bool) {
		for _, check := range s.readiness() {
			if !yield(check.name, check.err) {
				return
			}
		}
	}
	registry.MustRegister(
		backup.Collector(c.Backups.status), newCertificateCollector(Certificates{c.TLS, c.Network}),
		metrics.NewReplicaCollector(c.Replica.Status), metrics.NewClusterCollector(c.Replica, c.Version, readiness),
	)
	if c.Auth != nil && c.Auth.file != nil {
		registry.MustRegister(newKeyCollector(c.Auth))
	}
	if c.Decisions != nil {
		registry.MustRegister(metrics.NewDecisionCollector(c.Decisions.Counts))
	}
	if c.Network != nil {
		registry.MustRegister(metrics.NewPeerCollector(c.Network.Stats))
	}
}
