package server

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/pemba-authz/pemba/internal/backend/metrics"
	"github.com/pemba-authz/pemba/internal/backup"
)

// MetricsHandler serves /metrics for Prometheus, /debug/pprof, and the health
// checks again, for probes without a client certificate. Only profiles need a token
// (GuardProfiles), so it should be on a port that only operators can reach.
func (s *Server) MetricsHandler() http.Handler {
	mux := http.NewServeMux()
	scrape := promhttp.HandlerFor(s.backend.Metrics.Registry, promhttp.HandlerOpts{})
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, r *http.Request) {
		// All values are gathered before the first is written, so a stalled scraper holds only memory.
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(scrapeTimeout)) // not every writer has deadlines
		scrape.ServeHTTP(w, r)
	})
	s.registerHealth(mux)
	profiles := http.NewServeMux()
	registerProfiles(profiles)
	mux.Handle("/debug/pprof/", s.GuardProfiles(profiles))
	return mux
}

// scrapeTimeout is how long a scraper may take to read the metrics.
const scrapeTimeout = time.Minute

// SeriesInterval is the time between two points of the node's recent activity.
const SeriesInterval = metrics.SeriesInterval

// Sample adds a point to the series at every tick until ctx ends. It also reports
// the response times of the last minute to the cluster, and measures the scheduling delay.
func (s *Server) Sample(ctx context.Context, ticks <-chan time.Time) {
	var probing sync.WaitGroup
	defer probing.Wait()
	probing.Go(func() { s.backend.Metrics.ProbeScheduling(ctx) })
	s.backend.Series.Sample(ctx, s.backend.Replica, s.config.Now(), ticks)
}

func (s *Server) registerCollectors() {
	c := &s.config
	registry := s.backend.Metrics.Registry
	readiness := func(yield func(string, error) bool) {
		for _, check := range s.apis.Health.Readiness() {
			if !yield(check.Name, check.Err) {
				return
			}
		}
	}
	registry.MustRegister(
		backup.Collector(c.Backups.status), newCertificateCollector(Certificates{c.TLS, c.Network}),
		metrics.NewReplicaCollector(c.Replica.Status, &s.backend.Series.ApplyLag), metrics.NewClusterCollector(c.Replica, c.Version, readiness),
	)
	if c.Auth != nil && c.Auth.file != nil {
		registry.MustRegister(newKeyCollector(c.Auth))
	}
	if c.Decisions != nil {
		registry.MustRegister(metrics.NewDecisionCollector(c.Decisions.Counts))
	}
	if c.DroppedLogLines != nil {
		registry.MustRegister(metrics.NewDroppedLinesCollector(c.DroppedLogLines))
	}
	if t, ok := c.Tracing.(*Tracing); ok && t.queue != nil {
		registry.MustRegister(metrics.NewDroppedSpansCollector(t.queue.dropped.Load))
	}
	if c.Network != nil {
		registry.MustRegister(metrics.NewPeerCollector(c.Network.Stats))
	}
}
