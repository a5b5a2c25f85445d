package metrics

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// storeCollector collects the metrics of writes and of the database. The label
// level has at most seven values.
type storeCollector struct {
	measures []measured
	levels   []levelGauge
	gauges   []gauge
}

// measured is a histogram from the status of the replica.
type measured struct {
	desc  *prometheus.Desc
	value func(*replica.Measures) replica.Distribution
}

// levelGauge is a value of each level of the database.
type levelGauge struct {
	desc  *prometheus.Desc
	value func(store.Level) float64
}

func newStoreCollector() *storeCollector {
	c := &storeCollector{}
	measure := func(name, help string, value func(*replica.Measures) replica.Distribution) {
		c.measures = append(c.measures, measured{prometheus.NewDesc(name, help, nil, nil), value})
	}
	measure("pemba_raft_log_seconds", "Latency of appending a batch of entries to this node's log.",
		func(m *replica.Measures) replica.Distribution { return m.LogSeconds })
	measure("pemba_raft_log_entries", "Log entries appended per batch.",
		func(m *replica.Measures) replica.Distribution { return m.LogEntries })
	measure("pemba_apply_seconds", "Latency of applying a batch of log entries.",
		func(m *replica.Measures) replica.Distribution { return m.ApplySeconds })
	measure("pemba_apply_entries", "Log entries applied per batch.",
		func(m *replica.Measures) replica.Distribution { return m.ApplyEntries })
	level := func(name, help string, value func(store.Level) float64) {
		c.levels = append(c.levels, levelGauge{prometheus.NewDesc(name, help, []string{"level"}, nil), value})
	}
	level("pemba_badger_tables", "Tables per LSM level.", func(l store.Level) float64 { return float64(l.Tables) })
	level("pemba_badger_level_bytes", "Size of the tables per LSM level.", func(l store.Level) float64 { return float64(l.Bytes) })
	level("pemba_badger_stale_bytes", "Size of obsolete versions per LSM level.", func(l store.Level) float64 { return float64(l.StaleBytes) })
	level("pemba_badger_compaction_score", "Compaction score per LSM level; compaction is due at 1 or above.", func(l store.Level) float64 { return l.Score })
	add := func(kind prometheus.ValueType, name, help string, value func(replica.Status) float64) {
		c.gauges = append(c.gauges, gauge{prometheus.NewDesc(name, help, nil, nil), kind, value})
	}
	const g, n = prometheus.GaugeValue, prometheus.CounterValue
	add(g, "pemba_badger_memtables", "Memtables active or waiting to be flushed; 0 for an in-memory store.",
		func(s replica.Status) float64 { return float64(s.Store.Internals.Memtables) })
	add(g, "pemba_badger_stall_tables", "Number of level 0 tables at which writes stall.",
		func(s replica.Status) float64 { return float64(s.Store.Internals.Stall) })
	add(g, "pemba_badger_stalled", "1 while writes are stalled because level 0 has too many tables.", func(s replica.Status) float64 {
		in := s.Store.Internals
		return Bool(len(in.Levels) > 0 && in.Stall > 0 && in.Levels[0].Tables >= in.Stall)
	})
	add(n, "pemba_cache_answer_hits_total", "Result cache hits.",
		func(s replica.Status) float64 { return float64(s.Store.Cache.Answers.Hits) })
	add(n, "pemba_cache_answer_misses_total", "Result cache misses.",
		func(s replica.Status) float64 { return float64(s.Store.Cache.Answers.Misses) })
	add(n, "pemba_cache_answer_evictions_total", "Result cache evictions.",
		func(s replica.Status) float64 { return float64(s.Store.Cache.Answers.Evictions) })
	add(g, "pemba_cache_answer_bytes", "Memory used by cached results; included in pemba_cache_bytes.",
		func(s replica.Status) float64 { return float64(s.Store.Cache.Answers.Bytes) })
	describeGraph(add)
	describeVerification(add)
	return c
}

func describeGraph(add func(kind prometheus.ValueType, name, help string, value func(replica.Status) float64)) {
	const g, n = prometheus.GaugeValue, prometheus.CounterValue
	add(g, "pemba_graph_ready", "1 when the graph index serves reads; at 0, checks and lookups are correct but slower.",
		func(s replica.Status) float64 { return Bool(s.Store.Graph.Ready) })
	add(g, "pemba_graph_base_bytes", "Size of the base of the graph index; a large base is a memory-mapped file.",
		func(s replica.Status) float64 { return float64(s.Store.Graph.BaseBytes) })
	add(g, "pemba_graph_delta_bytes", "Memory used by changes not yet merged into the base.",
		func(s replica.Status) float64 { return float64(s.Store.Graph.DeltaBytes) })
	add(n, "pemba_graph_merges_total", "Merges of the delta into a new base that were started.",
		func(s replica.Status) float64 { return float64(s.Store.Graph.Merges) })
	add(n, "pemba_graph_builds_total", "Builds of the graph index from the database that were started.",
		func(s replica.Status) float64 { return float64(s.Store.Graph.Builds) })
	add(n, "pemba_graph_failures_total", "Failed or abandoned merges and builds, and bases found to be damaged.",
		func(s replica.Status) float64 { return float64(s.Store.Graph.Failures) })
}

// describeVerification adds the metrics of the verification of the stored data.
func describeVerification(add func(kind prometheus.ValueType, name, help string, value func(replica.Status) float64)) {
	const g, n = prometheus.GaugeValue, prometheus.CounterValue
	add(g, "pemba_store_damaged", "1 when the node rejects requests because its stored data is damaged.",
		func(s replica.Status) float64 { return Bool(s.Verification.Damage != "") })
	add(g, "pemba_store_verified_age_seconds", "Time since the last successful verification, or since startup if there was none.",
		func(s replica.Status) float64 {
			last := s.Verification.Finished
			if last.IsZero() {
				last = s.Since
			}
			return max(time.Since(last), 0).Seconds()
		})
	add(g, "pemba_store_verify_interval_seconds", "Verification interval; 0 if automatic verification is disabled.",
		func(s replica.Status) float64 { return s.Verification.Every.Seconds() })
	add(g, "pemba_store_verify_running", "1 while a verification runs.", func(s replica.Status) float64 { return Bool(s.Verification.Running) })
	add(g, "pemba_store_verify_progress", "Approximate progress of the running verification, from 0 to 1.", func(s replica.Status) float64 { return s.Verification.Progress })
	add(n, "pemba_store_verify_passes_total", "Finished verifications, with or without damage.", func(s replica.Status) float64 { return float64(s.Verification.Passes) })
}

func (c *storeCollector) describe(out chan<- *prometheus.Desc) {
	for _, m := range c.measures {
		out <- m.desc
	}
	for _, l := range c.levels {
		out <- l.desc
	}
	for _, g := range c.gauges {
		out <- g.desc
	}
}

func (c *storeCollector) collect(s *replica.Status, out chan<- prometheus.Metric) {
	for _, m := range c.measures {
		d := m.value(&s.Measures)
		buckets := make(map[float64]uint64, len(d.Bounds))
		for i, bound := range d.Bounds {
			buckets[bound] = d.Counts[i]
		}
		out <- prometheus.MustNewConstHistogram(m.desc, d.Count, d.Sum, buckets)
	}
	for at, level := range s.Store.Internals.Levels {
		for _, l := range c.levels {
			out <- prometheus.MustNewConstMetric(l.desc, prometheus.GaugeValue, l.value(level), strconv.Itoa(at))
		}
	}
	for _, g := range c.gauges {
		out <- prometheus.MustNewConstMetric(g.desc, g.kind, g.value(*s))
	}
}
