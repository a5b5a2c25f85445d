package backend

import "github.com/prometheus/client_golang/prometheus"

// sourceCollector reports the lag from the stored position, so it grows while a follower is down.
type sourceCollector struct {
	backend             *Backend
	lag, repaired, kept *prometheus.Desc
}

func (s *Backend) registerSourceMetrics() {
	s.Metrics.Registry.MustRegister(sourceCollector{s, prometheus.NewDesc("pemba_source_lag_seconds",
		"Age of the PostgreSQL snapshot that a source last copied completely; 0 with an empty label if there is no source.", []string{"source"}, nil),
		prometheus.NewDesc("pemba_source_last_repair_timestamp_seconds",
			"Unix time at which a source's periodic comparison last repaired a difference; 0 if it never has.", []string{"source"}, nil),
		prometheus.NewDesc("pemba_source_kept_relationships",
			"Bad rows of a source that are quarantined or stored as bans.", []string{"source"}, nil)})
}

func (c sourceCollector) Describe(out chan<- *prometheus.Desc) {
	out <- c.lag
	out <- c.repaired
	out <- c.kept
}

func (c sourceCollector) Collect(out chan<- prometheus.Metric) {
	all, err := c.backend.Sources()
	if err != nil {
		return // a node that cannot read has alerts of its own
	}
	if len(all.byName) == 0 {
		out <- prometheus.MustNewConstMetric(c.lag, prometheus.GaugeValue, 0, "")
		out <- prometheus.MustNewConstMetric(c.repaired, prometheus.GaugeValue, 0, "")
		out <- prometheus.MustNewConstMetric(c.kept, prometheus.GaugeValue, 0, "")
	}
	for name := range all.byName {
		if at, err := c.backend.sourceState(name); err == nil && at.State != nil {
			out <- prometheus.MustNewConstMetric(c.lag, prometheus.GaugeValue, at.Lag(c.backend.Clock()).Seconds(), name)
			out <- prometheus.MustNewConstMetric(c.repaired, prometheus.GaugeValue, float64(max(at.Repaired.Unix(), 0)), name)
			out <- prometheus.MustNewConstMetric(c.kept, prometheus.GaugeValue, float64(at.Kept), name)
		}
	}
}
