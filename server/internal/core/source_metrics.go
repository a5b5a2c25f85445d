package core

import "github.com/prometheus/client_golang/prometheus"

// sourceCollector reports the lag from the stored position, so it grows while a follower is down.
type sourceCollector struct {
	backend *Backend
	lag     *prometheus.Desc
}

func (s *Backend) registerSourceMetrics() {
	s.Metrics.Registry.MustRegister(sourceCollector{s, prometheus.NewDesc("pemba_source_lag_seconds",
		"Age of the PostgreSQL snapshot that a source last copied completely; 0 with an empty label if there is no source.", []string{"source"}, nil)})
}

func (c sourceCollector) Describe(out chan<- *prometheus.Desc) { out <- c.lag }

func (c sourceCollector) Collect(out chan<- prometheus.Metric) {
	all, err := c.backend.Sources()
	if err != nil {
		return // a node that cannot read has alerts of its own
	}
	if len(all.byName) == 0 {
		out <- prometheus.MustNewConstMetric(c.lag, prometheus.GaugeValue, 0, "")
	}
	for name := range all.byName {
		if at, err := c.backend.sourceState(name); err == nil && at.State != nil {
			out <- prometheus.MustNewConstMetric(c.lag, prometheus.GaugeValue, at.Lag(c.backend.Clock()).Seconds(), name)
		}
	}
}
