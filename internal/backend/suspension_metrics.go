package backend

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// suspensionSeries are all combinations that can occur, so that each is exported from the start.
var suspensionSeries = []struct {
	inStore                 bool
	cause                   pembav1.Suspension_Cause
	targetLabel, causeLabel string
}{
	{false, pembav1.Suspension_CAUSE_CHANGE, "schema", "change"},
	{false, pembav1.Suspension_CAUSE_IMPORT, "schema", "import"},
	{false, pembav1.Suspension_CAUSE_RESTORE, "schema", "restore"},
	{true, pembav1.Suspension_CAUSE_CHANGE, "store", "change"},
	{true, pembav1.Suspension_CAUSE_IMPORT, "store", "import"},
}

type suspensionCollector struct {
	backend *Backend
	desc    *prometheus.Desc
}

func (s *Backend) registerSuspensionMetrics() {
	desc := prometheus.NewDesc("pemba_suspensions",
		"Suspensions of the main schema or of stores, whose checks fail because a large change, an import or a restore is incomplete.",
		[]string{"target", "cause"}, nil)
	s.Metrics.Registry.MustRegister(suspensionCollector{s, desc})
}

func (c suspensionCollector) Describe(out chan<- *prometheus.Desc) { out <- c.desc }

func (c suspensionCollector) Collect(out chan<- prometheus.Metric) {
	all, err := c.backend.Suspensions(context.Background())
	if err != nil {
		return // a node that cannot read has alerts of its own
	}
	for _, series := range suspensionSeries {
		count := 0.0
		for _, d := range all {
			if d.Cause == series.cause && (d.StoreId != "") == series.inStore {
				count++
			}
		}
		out <- prometheus.MustNewConstMetric(c.desc, prometheus.GaugeValue, count, series.targetLabel, series.causeLabel)
	}
}
