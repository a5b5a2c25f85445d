package server

import (
	"context"
	"log/slog"
	"maps"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pemba-authz/pemba/internal/backend/metrics"
	"github.com/pemba-authz/pemba/internal/lib/certwatch"
	"github.com/pemba-authz/pemba/internal/replica/peer"
)

// Certificates reports on the certificates that a node has loaded. Either field may be nil.
type Certificates struct {
	API     *TLS
	Network *peer.Network
}

// Expiries returns when each certificate in use expires, by kind: api, client_ca, peer, peer_ca.
func (c Certificates) Expiries() map[string]time.Time {
	all := map[string]time.Time{}
	if c.API != nil {
		loaded := c.API.current.Get()
		all[certwatch.KindAPI] = loaded.expires
		all[certwatch.KindClientCA] = loaded.clientCAExpires
	}
	if c.Network != nil {
		stats := c.Network.Stats()
		all[certwatch.KindPeer] = stats.CertificateExpires
		all[certwatch.KindPeerCA] = stats.AuthorityExpires
	}
	maps.DeleteFunc(all, func(_ string, at time.Time) bool { return at.IsZero() })
	return all
}

// LogExpiries logs certificates that have expired or will soon, when that changes and once
// an hour, until ctx ends.
func (c Certificates) LogExpiries(ctx context.Context, log *slog.Logger) {
	tick := time.NewTicker(5 * time.Second)
	defer tick.Stop()
	logged := map[string]time.Time{}
	for {
		now := time.Now()
		maps.DeleteFunc(logged, func(_ string, at time.Time) bool { return now.Sub(at) >= time.Hour })
		for kind, expiry := range c.Expiries() {
			warning := certwatch.Warning(kind, expiry, now)
			if warning == "" || !logged[warning].IsZero() {
				continue
			}
			logged[warning] = now
			level := slog.LevelWarn
			if now.After(expiry) {
				level = slog.LevelError
			}
			log.Log(ctx, level, "a certificate must be renewed", "certificate", kind, "reason", warning)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

type certificateCollector struct {
	Certificates
	expiry, valid *prometheus.Desc
}

func newCertificateCollector(c Certificates) *certificateCollector {
	return &certificateCollector{
		Certificates: c,
		expiry:       prometheus.NewDesc("pemba_certificate_expiry_timestamp_seconds", "Expiry time of a certificate in use: api, client_ca, peer or peer_ca.", []string{"certificate"}, nil),
		valid:        prometheus.NewDesc("pemba_certificate_files_valid", "0 while the TLS files of a listener (api or peer) cannot all be loaded, so that a previous certificate or CA may be in effect; otherwise 1.", []string{"listener"}, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *certificateCollector) Describe(out chan<- *prometheus.Desc) {
	out <- c.expiry
	out <- c.valid
}

// Collect implements prometheus.Collector.
func (c *certificateCollector) Collect(out chan<- prometheus.Metric) {
	for kind, at := range c.Expiries() {
		out <- prometheus.MustNewConstMetric(c.expiry, prometheus.GaugeValue, float64(at.Unix()), kind)
		switch kind {
		case certwatch.KindAPI:
			out <- prometheus.MustNewConstMetric(c.valid, prometheus.GaugeValue, metrics.Bool(c.API.current.Valid()), kind)
		case certwatch.KindPeer:
			out <- prometheus.MustNewConstMetric(c.valid, prometheus.GaugeValue, metrics.Bool(!c.Network.Stats().FilesInvalid), kind)
		}
	}
}
