package metrics

import (
	"math"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pemba-authz/pemba/server/replica"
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

func NewReplicaCollector(status func() replica.Status) prometheus.Collector {
	c := &replicaCollector{status: status, store: newStoreCollector()}
	add := func(kind prometheus.ValueType, name, help string, value func(replica.Status) float64) {
		c.gauges = append(c.gauges, gauge{prometheus.NewDesc(name, help, nil, nil), kind, value})
	}
	const g, n = prometheus.GaugeValue, prometheus.CounterValue
	add(g, "pemba_ready", "1 when the node serves.", func(s replica.Status) float64 { return Bool(s.Ready) })
	add(g, "pemba_raft_leader", "1 when the node leads its cluster.", func(s replica.Status) float64 { return Bool(s.Leader) })
	add(g, "pemba_raft_last_index", "The newest entry of the log on this node.", func(s replica.Status) float64 { return float64(s.LastIndex) })
	add(g, "pemba_raft_log_bytes", "Size of the entries in the log on this node.", func(s replica.Status) float64 { return float64(s.LogBytes) })
	add(g, "pemba_raft_log_max_bytes", "The bound of pemba_raft_log_bytes (--max-log-size).", func(s replica.Status) float64 { return float64(s.MaxLogBytes) })
	add(n, "pemba_raft_applied_index", "The newest entry of the log that was applied; the same as pemba_raft_applied_entries_total, whose name is the one for a counter.", func(s replica.Status) float64 { return float64(s.Applied) })
	add(n, "pemba_raft_applied_entries_total", "Entries of the log that were applied, by the number of the newest.", func(s replica.Status) float64 { return float64(s.Applied) })
	add(g, "pemba_raft_apply_lag", "Entries of the log that are not applied yet.", func(s replica.Status) float64 {
		return float64(s.LastIndex - min(s.Applied, s.LastIndex))
	})
	for _, field := range []struct{ key, name, help string }{
		{"term", "pemba_raft_term", "The term of the cluster's leader."},
		{"commit_index", "pemba_raft_commit_index", "The newest entry that a majority holds."},
		{"fsm_pending", "pemba_raft_apply_pending", "Entries that wait to be applied."},
		{"num_peers", "pemba_raft_peers", "Other voting members."},
		{"last_snapshot_index", "pemba_raft_snapshot_index", "The last entry in the newest snapshot of the log."},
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
	add(g, "pemba_revision_head", "The newest revision that can be read.", func(s replica.Status) float64 { return float64(s.Head) })
	add(g, "pemba_revision_floor", "The oldest revision that can be read.", func(s replica.Status) float64 { return float64(s.Floor) })
	add(g, "pemba_last_write_timestamp_seconds", "Time of the newest entry.", func(s replica.Status) float64 {
		if s.Store.Time.IsZero() {
			return 0
		}
		return float64(s.Store.Time.UnixMilli()) / 1000
	})
	add(g, "pemba_openfga_tuples", "Tuples in all stores of OpenFGA's API.", func(s replica.Status) float64 { return float64(s.Store.Tuples) })
	add(g, "pemba_relationships", "Relationships that are stored.", func(s replica.Status) float64 { return float64(s.Store.Relationships) })
	add(g, "pemba_badger_size_bytes", "Size of the database's files.", func(s replica.Status) float64 { return float64(s.Store.Bytes) })
	add(g, "pemba_snapshots_open", "Snapshots that requests hold.", func(s replica.Status) float64 { return float64(s.Store.Snapshots) })
	add(n, "pemba_cache_hits_total", "Reads that the cache answered.", func(s replica.Status) float64 { return float64(s.Store.Cache.Hits) })
	add(n, "pemba_cache_misses_total", "Reads that went to the database.", func(s replica.Status) float64 { return float64(s.Store.Cache.Misses) })
	add(n, "pemba_cache_evictions_total", "Entries that the cache dropped to make room.", func(s replica.Status) float64 { return float64(s.Store.Cache.Evictions) })
	add(g, "pemba_cache_entries", "Entries in the cache.", func(s replica.Status) float64 { return float64(s.Store.Cache.Entries) })
	add(g, "pemba_cache_bytes", "Memory that the cache holds.", func(s replica.Status) float64 { return float64(s.Store.Cache.Bytes) })
	add(g, "pemba_cache_max_bytes", "Memory that the cache may hold.", func(s replica.Status) float64 { return float64(s.Store.Cache.MaxBytes) })
	return c
}

// describeCluster adds the metrics of the cluster that the node knows without
// asking others.
func (c *replicaCollector) describeCluster(add func(kind prometheus.ValueType, name, help string, value func(replica.Status) float64)) {
	const g, n = prometheus.GaugeValue, prometheus.CounterValue
	add(g, "pemba_history_conflict", "1 when the node serves nothing because it has met a rival history of its cluster.", func(s replica.Status) float64 { return Bool(s.Conflict) })
	add(g, "pemba_cluster_epoch", "Counts the restores and recoveries of the cluster, from 1; 0: no cluster yet.", func(s replica.Status) float64 { return float64(s.Epoch) })
	add(g, "pemba_cluster_version", "The newest format of entries that may be written.", func(s replica.Status) float64 { return float64(s.Version) })
	add(g, "pemba_raft_has_leader", "1 when the node leads or knows who does.", func(s replica.Status) float64 { return Bool(s.Leader || s.Ready) })
	add(g, "pemba_raft_last_contact_seconds", "Time since a follower last heard from the leader; 0 on the leader, +Inf if it never did.", func(s replica.Status) float64 {
		switch {
		case s.Leader:
			return 0
		case s.LastContact < 0:
			return math.Inf(1)
		}
		return s.LastContact.Seconds()
	})
	add(g, "pemba_staleness_seconds", "How old the state of this node can be; +Inf if it has not caught up with the leader since its start.", func(s replica.Status) float64 {
		if s.Staleness < 0 {
			return math.Inf(1)
		}
		return s.Staleness.Seconds()
	})
	add(g, "pemba_disk_pending_seconds", "Duration so far of the oldest disk write that is still running; 0 if there is none.", func(s replica.Status) float64 { return s.DiskPending.Seconds() })
	add(n, "pemba_raft_leader_changes_total", "How often this node became the leader.", func(s replica.Status) float64 { return float64(s.LeaderChanges) })
	add(n, "pemba_raft_forwarded_total", "Proposals that this node handed to the leader.", func(s replica.Status) float64 { return float64(s.Forwarded) })
	add(n, "pemba_cluster_state_hash_mismatches_total", "Comparisons of state hashes that found members to differ.", func(s replica.Status) float64 { return float64(s.HashMismatches) })
	add(n, "pemba_raft_snapshot_installs_total", "How often this node received all data from another member.", func(s replica.Status) float64 { return float64(s.SnapshotInstalls) })
	add(n, "pemba_raft_snapshot_dumps_total", "How often this node wrote all data for another member.", func(s replica.Status) float64 { return float64(s.SnapshotDumps) })
	add(g, "pemba_raft_snapshot_dump_seconds", "How long the last write of all data for another member took.", func(s replica.Status) float64 { return s.SnapshotDump.Seconds() })
	add(g, "pemba_store_free_bytes", "Free space of the disk; 0 in memory.", func(s replica.Status) float64 { return float64(s.FreeBytes) })
	add(g, "pemba_store_total_bytes", "Size of the disk; 0 in memory.", func(s replica.Status) float64 { return float64(s.TotalBytes) })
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
