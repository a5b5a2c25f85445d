package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/pemba-authz/pemba/internal/replica"
)

func describeClock(add func(kind prometheus.ValueType, name, help string, value func(replica.Status) float64)) {
	const g = prometheus.GaugeValue
	add(g, "pemba_clock_skew_seconds", "This node's clock minus the majority's, beyond what network delay explains.",
		func(s replica.Status) float64 { return s.Clock.Skew.Seconds() })
	add(g, "pemba_clock_rejected", "1 while the node refuses requests because of its clock.",
		func(s replica.Status) float64 { return Bool(s.Clock.Rejected) })
	add(g, "pemba_clock_unconfirmed_seconds", "Downtime or forward clock change by which the deletion of expired data is delayed.",
		func(s replica.Status) float64 { return s.Clock.Unconfirmed.Seconds() })
	add(g, "pemba_clock_set_back_seconds", "How far the log's time or a single node's clock went back, for a day afterwards.",
		func(s replica.Status) float64 { return s.Clock.SetBack.Seconds() })
	add(g, "pemba_log_time_ahead_seconds", "How far the log's time is ahead of this node's clock.",
		func(s replica.Status) float64 { return s.Clock.LogAhead.Seconds() })
}
