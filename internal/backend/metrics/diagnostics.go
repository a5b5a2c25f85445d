package metrics

import "github.com/prometheus/client_golang/prometheus"

// NewDroppedLinesCollector returns the metric of a log that drops lines instead of blocking.
func NewDroppedLinesCollector(dropped func() uint64) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "pemba_log_lines_dropped_total", Help: "Log lines dropped because standard error failed or its reader was too slow.",
	}, func() float64 { return float64(dropped()) })
}

// NewDroppedSpansCollector is the same for traces.
func NewDroppedSpansCollector(dropped func() uint64) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "pemba_trace_spans_dropped_total", Help: "Sampled spans dropped because the trace collector failed or was too slow.",
	}, func() float64 { return float64(dropped()) })
}
