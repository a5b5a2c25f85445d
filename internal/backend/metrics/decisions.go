package metrics

import "github.com/prometheus/client_golang/prometheus"

// decisionCollector collects the metrics of the decision log.
type decisionCollector struct {
	counts          func() (written, full, failed uint64)
	logged, dropped *prometheus.Desc
}

func NewDecisionCollector(counts func() (written, full, failed uint64)) prometheus.Collector {
	return &decisionCollector{
		counts:  counts,
		logged:  prometheus.NewDesc("pemba_decisions_logged_total", "Decisions written to the decision log.", nil, nil),
		dropped: prometheus.NewDesc("pemba_decisions_dropped_total", "Decisions dropped from the decision log because the queue was full or a write failed.", []string{"cause"}, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *decisionCollector) Describe(out chan<- *prometheus.Desc) {
	out <- c.logged
	out <- c.dropped
}

// Collect implements prometheus.Collector.
func (c *decisionCollector) Collect(out chan<- prometheus.Metric) {
	written, full, failed := c.counts()
	out <- prometheus.MustNewConstMetric(c.logged, prometheus.CounterValue, float64(written))
	out <- prometheus.MustNewConstMetric(c.dropped, prometheus.CounterValue, float64(full), "queue_full")
	out <- prometheus.MustNewConstMetric(c.dropped, prometheus.CounterValue, float64(failed), "write_failed")
}
