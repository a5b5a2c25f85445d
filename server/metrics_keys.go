package server

import (
	"github.com/prometheus/client_golang/prometheus"
)

// keyCollector reports the state of the key file. Its labels are names from that file.
type keyCollector struct {
	auth                 *Auth
	valid, calls, expiry *prometheus.Desc
}

func newKeyCollector(a *Auth) *keyCollector {
	return &keyCollector{
		auth:   a,
		valid:  prometheus.NewDesc("pemba_key_file_valid", "0 while the key file is unreadable, incomplete or has an invalid line; otherwise 1.", nil, nil),
		calls:  prometheus.NewDesc("pemba_key_calls_total", "Requests using a key from the key file, by outcome: allowed, refused (role or scope), limited (rate) or expired.", []string{"key", "outcome"}, nil),
		expiry: prometheus.NewDesc("pemba_key_expiry_timestamp_seconds", "Expiry time of a key; the earliest if several share the name.", []string{"key"}, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *keyCollector) Describe(out chan<- *prometheus.Desc) {
	out <- c.valid
	out <- c.calls
	out <- c.expiry
}

// Collect implements prometheus.Collector.
func (c *keyCollector) Collect(out chan<- prometheus.Metric) {
	expiries := map[string]*Key{}
	for _, k := range c.auth.file.Get().keys {
		if first := expiries[k.Name]; first == nil || first.until.IsZero() || k.expired(first.until) {
			expiries[k.Name] = k
		}
	}
	valid := 0.0
	if c.auth.file.Valid() {
		valid = 1
	}
	out <- prometheus.MustNewConstMetric(c.valid, prometheus.GaugeValue, valid)
	for name, k := range expiries {
		counts := k.shared
		until := k.until
		for outcome, n := range map[string]uint64{"allowed": counts.allowed.Load(), "refused": counts.refused.Load(), "limited": counts.limited.Load(), "expired": counts.expired.Load()} {
			out <- prometheus.MustNewConstMetric(c.calls, prometheus.CounterValue, float64(n), name, outcome)
		}
		if !until.IsZero() {
			out <- prometheus.MustNewConstMetric(c.expiry, prometheus.GaugeValue, float64(until.Unix()), name)
		}
	}
}
