package metrics

import (
	"math"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pemba-authz/pemba/internal/replica"
)

// gauge is a value from the status of the replica.
type gauge struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(replica.Status) float64
}

// replicaCollector collects the metrics from the status of the replica.
type replicaCollector struct {
	status func() replica.Status
	gauges []gauge
	store  *storeCollector
}

func NewReplicaCollector(status func() replica.Status, lag *ApplyLag) prometheus.Collector {
	c := &replicaCollector{status: status, store: newStoreCollector()}
	add := func(kind prometheus.ValueType, name, help string, value func(replica.Status) float64) {
		c.gauges = append(c.gauges, gauge{prometheus.NewDesc(name, help, nil, nil), kind, value})
	}
	const g, n = prometheus.GaugeValue, prometheus.CounterValue
	add(g, "pemba_ready", "1 when the node is serving requests.", func(s replica.Status) float64 { return Bool(s.Ready) })
	add(g, "pemba_raft_leader", "1 when the node is the leader.", func(s replica.Status) float64 { return Bool(s.Leader) })
	add(g, "pemba_raft_last_index", "Index of the last log entry on this node.", func(s replica.Status) float64 { return float64(s.LastIndex) })
	add(g, "pemba_raft_log_bytes", "Size of the log entries on this node.", func(s replica.Status) float64 { return float64(s.LogBytes) })
	add(g, "pemba_raft_log_max_bytes", "Limit on pemba_raft_log_bytes (--max-log-size).", func(s replica.Status) float64 { return float64(s.MaxLogBytes) })
	add(n, "pemba_raft_applied_index", "Index of the last applied log entry; equal to the counter pemba_raft_applied_entries_total.", func(s replica.Status) float64 { return float64(s.Applied) })
	add(n, "pemba_raft_applied_entries_total", "Log entries applied, measured by the last applied index.", func(s replica.Status) float64 { return float64(s.Applied) })
	add(g, "pemba_raft_apply_lag", "Log entries not yet applied.", func(s replica.Status) float64 {
		return float64(s.LastIndex - min(s.Applied, s.LastIndex))
	})
	add(g, "pemba_raft_apply_lag_seconds", "Time since the oldest unapplied log entry was committed; up to 5 s too low.", func(s replica.Status) float64 {
		return lag.observe(&s, time.Now()).Seconds()
	})
	add(g, "pemba_raft_waiting_writes", "Expensive writes that the leader holds back until earlier ones are applied, or because a member is low on memory.", func(s replica.Status) float64 { return float64(s.WaitingWrites) })
	for _, field := range []struct{ key, name, help string }{
		{"term", "pemba_raft_term", "Current Raft term."},
		{"commit_index", "pemba_raft_commit_index", "Index of the last committed log entry."},
		{"fsm_pending", "pemba_raft_apply_pending", "Batches of log entries queued for the state machine."},
		{"num_peers", "pemba_raft_peers", "Other voting members."},
		{"last_snapshot_index", "pemba_raft_snapshot_index", "Last log index in the newest Raft snapshot."},
	} {
		add(g, field.name, field.help, func(s replica.Status) float64 {
			f, err := strconv.ParseFloat(s.Raft[field.key], 64)
			if err != nil {
				return 0 // raft does not know the value yet
			}
			return f
		})
	}
	c.describeCluster(add)
	describeClock(add)
	add(g, "pemba_revision_head", "Newest readable revision.", func(s replica.Status) float64 { return float64(s.Head) })
	add(g, "pemba_revision_floor", "Oldest readable revision.", func(s replica.Status) float64 { return float64(s.Floor) })
	add(g, "pemba_last_write_timestamp_seconds", "Timestamp of the newest log entry.", func(s replica.Status) float64 {
		if s.Store.Time.IsZero() {
			return 0
		}
		return float64(s.Store.Time.UnixMilli()) / 1000
	})
	add(g, "pemba_openfga_tuples", "Tuples in all OpenFGA stores.", func(s replica.Status) float64 { return float64(s.Store.Tuples) })
	add(g, "pemba_relationships", "Stored relationships.", func(s replica.Status) float64 { return float64(s.Store.Relationships) })
	add(g, "pemba_badger_size_bytes", "Size of the database files.", func(s replica.Status) float64 { return float64(s.Store.Bytes) })
	add(g, "pemba_snapshots_open", "Snapshots held by requests.", func(s replica.Status) float64 { return float64(s.Store.Snapshots) })
	add(n, "pemba_cache_hits_total", "Reads served by the graph index.", func(s replica.Status) float64 { return float64(s.Store.Cache.Hits) })
	add(n, "pemba_cache_misses_total", "Reads served by the database instead of the graph index.", func(s replica.Status) float64 { return float64(s.Store.Cache.Misses) })
	add(n, "pemba_cache_evictions_total", "Result cache evictions; equal to pemba_cache_answer_evictions_total.", func(s replica.Status) float64 { return float64(s.Store.Cache.Evictions) })
	add(g, "pemba_cache_entries", "Objects in the graph index.", func(s replica.Status) float64 { return float64(s.Store.Cache.Entries) })
	add(g, "pemba_cache_bytes", "Memory used by the delta of the graph index and by cached results.", func(s replica.Status) float64 { return float64(s.Store.Cache.Bytes) })
	add(g, "pemba_cache_max_bytes", "The value of --cache-size, which bounds the delta of the graph index.", func(s replica.Status) float64 { return float64(s.Store.Cache.MaxBytes) })
	return c
}

// describeCluster adds the metrics of the cluster that the node knows without
// asking others.
func (c *replicaCollector) describeCluster(add func(kind prometheus.ValueType, name, help string, value func(replica.Status) float64)) {
	const g, n = prometheus.GaugeValue, prometheus.CounterValue
	add(g, "pemba_history_conflict", "1 when the node rejects all requests because of a history conflict.", func(s replica.Status) float64 { return Bool(s.Conflict) })
	add(g, "pemba_cluster_epoch", "Cluster epoch, starting at 1 and increased by restores and recoveries; 0 without a cluster.", func(s replica.Status) float64 { return float64(s.Epoch) })
	add(g, "pemba_cluster_version", "Cluster version: the newest log entry format that may be written.", func(s replica.Status) float64 { return float64(s.Version) })
	add(g, "pemba_raft_has_leader", "1 when the node knows the current leader.", func(s replica.Status) float64 { return Bool(s.Leader || s.Ready) })
	add(g, "pemba_raft_last_contact_seconds", "Time since the last contact with the leader; 0 on the leader, +Inf before the first contact.", func(s replica.Status) float64 {
		switch {
		case s.Leader:
			return 0
		case s.LastContact < 0:
			return math.Inf(1)
		}
		return s.LastContact.Seconds()
	})
	add(g, "pemba_staleness_seconds", "Upper bound on this node's staleness; +Inf until it first catches up with the leader after startup.", func(s replica.Status) float64 {
		if s.Staleness < 0 {
			return math.Inf(1)
		}
		return s.Staleness.Seconds()
	})
	add(g, "pemba_disk_pending_seconds", "Age of the oldest disk write in progress; 0 if there is none.", func(s replica.Status) float64 { return s.DiskPending.Seconds() })
	add(n, "pemba_raft_leader_changes_total", "Leader elections won by this node.", func(s replica.Status) float64 { return float64(s.LeaderChanges) })
	add(n, "pemba_raft_forwarded_total", "Proposals forwarded to the leader.", func(s replica.Status) float64 { return float64(s.Forwarded) })
	add(n, "pemba_cluster_state_hash_mismatches_total", "State hash comparisons that found a mismatch between members.", func(s replica.Status) float64 { return float64(s.HashMismatches) })
	add(n, "pemba_raft_snapshot_installs_total", "Full snapshots received from other members.", func(s replica.Status) float64 { return float64(s.SnapshotInstalls) })
	add(n, "pemba_raft_snapshot_dumps_total", "Full snapshots written for other members.", func(s replica.Status) float64 { return float64(s.SnapshotDumps) })
	add(g, "pemba_raft_snapshot_dump_seconds", "Time taken to write the last full snapshot for another member.", func(s replica.Status) float64 { return s.SnapshotDump.Seconds() })
	add(g, "pemba_store_free_bytes", "Free disk space; 0 for an in-memory store.", func(s replica.Status) float64 { return float64(s.FreeBytes) })
	add(g, "pemba_store_compaction_space_low", "1 when the free disk space does not suffice for a copy of the database, or soon will not.", func(s replica.Status) float64 { return Bool(s.CompactionSpaceLow) })
	add(g, "pemba_badger_compaction_awaited_bytes", "Free disk space for which a compaction of the database's tables waits; 0 if none does.", func(s replica.Status) float64 { return float64(s.AwaitedBytes) })
	add(g, "pemba_store_total_bytes", "Disk size; 0 for an in-memory store.", func(s replica.Status) float64 { return float64(s.TotalBytes) })
}

// Describe implements prometheus.Collector.
func (c *replicaCollector) Describe(out chan<- *prometheus.Desc) {
	for _, g := range c.gauges {
		out <- g.desc
	}
	c.store.describe(out)
}

// Collect implements prometheus.Collector.
func (c *replicaCollector) Collect(out chan<- prometheus.Metric) {
	status := c.status()
	for _, g := range c.gauges {
		out <- prometheus.MustNewConstMetric(g.desc, g.kind, g.value(status))
	}
	c.store.collect(&status, out)
}
