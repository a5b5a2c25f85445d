package synccmd

import (
	"maps"
	"math"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pemba-authz/pemba/internal/connector/setrows"
)

// syncMetrics are what `pemba sync` says of itself.
type syncMetrics struct {
	registry *prometheus.Registry
	revision prometheus.Gauge
	rows     prometheus.Counter
	loads    *prometheus.CounterVec
	skipped  prometheus.Counter
	missing  prometheus.Gauge

	protected *prometheus.GaugeVec
	lacks     map[string]string // the labels of protected

	fresh atomic.Pointer[time.Time] // the heartbeat; nil while it is unknown
}

func newSyncMetrics() *syncMetrics {
	m := &syncMetrics{
		registry: prometheus.NewRegistry(),
		revision: prometheus.NewGauge(prometheus.GaugeOpts{Name: "pemba_sync_revision", Help: "Revision of the tables."}),
		rows:     prometheus.NewCounter(prometheus.CounterOpts{Name: "pemba_sync_rows_total", Help: "Rows that were written or removed."}),
		loads:    prometheus.NewCounterVec(prometheus.CounterOpts{Name: "pemba_sync_loads_total", Help: "Full reloads, by reason."}, []string{"reason"}),
		skipped:  prometheus.NewCounter(prometheus.CounterOpts{Name: "pemba_sync_skipped_total", Help: "Items that the database cannot store."}),
		missing:  prometheus.NewGauge(prometheus.GaugeOpts{Name: "pemba_sync_missing_permissions", Help: "Synced permissions that the schema lacks."}),
	}
	m.protected = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "pemba_sync_protected_index", Help: "1 for each OpenSearch index that gets only revocations, because a write could erase fields.",
	}, []string{"index", "lacks"})
	lag := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pemba_sync_lag_seconds", Help: "Replication lag of the tables behind the cluster; +Inf while unknown. Up to two seconds are usual.",
	}, func() float64 {
		if at := m.fresh.Load(); at != nil {
			return time.Since(*at).Seconds()
		}
		return math.Inf(1)
	})
	m.registry.MustRegister(m.revision, m.rows, m.loads, m.skipped, m.missing, m.protected, lag)
	return m
}

// setProtected says which indexes get only revocations, and what each lacks.
func (m *syncMetrics) setProtected(lacks map[string]string) {
	if maps.Equal(lacks, m.lacks) { // a scrape after Reset would restart the alert
		return
	}
	m.lacks = lacks
	m.protected.Reset()
	for index, what := range lacks {
		m.protected.WithLabelValues(index, what).Set(1)
	}
}

// applied says that the tables are as of a position, which took so many rows.
func (m *syncMetrics) applied(at setrows.Position, rows int) {
	m.revision.Set(float64(at.Revision))
	m.rows.Add(float64(rows))
}
