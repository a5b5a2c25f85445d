package pgsource

import "github.com/prometheus/client_golang/prometheus"

// Metrics are those of a follower. The servers export the lag, which must outlive it.
type Metrics struct {
	Registry                   *prometheus.Registry
	rounds, failures, repaired prometheus.Counter
	badRows                    prometheus.Gauge
}

// NewMetrics returns metrics in a new registry.
func NewMetrics() *Metrics {
	m := &Metrics{
		Registry: prometheus.NewRegistry(),
		rounds:   prometheus.NewCounter(prometheus.CounterOpts{Name: "pemba_source_rounds_total", Help: "Completed rounds."}),
		failures: prometheus.NewCounter(prometheus.CounterOpts{Name: "pemba_source_failures_total", Help: "Failed rounds and connection attempts."}),
		repaired: prometheus.NewCounter(prometheus.CounterOpts{Name: "pemba_source_repaired_total", Help: "Relationships that the periodic comparison corrected, and no trigger had marked."}),
		badRows:  prometheus.NewGauge(prometheus.GaugeOpts{Name: "pemba_source_bad_rows", Help: "Rows that give no valid relationship."}),
	}
	m.Registry.MustRegister(m.rounds, m.failures, m.repaired, m.badRows)
	return m
}
