package metrics

import (
	"context"
	"iter"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/replica"
)

const (
	memberEvery = 5 * time.Second // between two requests to the members

	// memberWait must exceed the replica's timeout for one member. Otherwise a member that does not
	// answer would keep the state of all from being refreshed.
	memberWait = 3 * time.Second
)

// memberGauge is a value of each member.
type memberGauge struct {
	desc  *prometheus.Desc
	value func(*replica.Member) float64
	known bool // only for members that answered
}

// clusterGauge is a value of the cluster.
type clusterGauge struct {
	desc  *prometheus.Desc
	value func(*replica.Cluster) float64
}

// clusterCollector collects the metrics of the cluster. It asks the other members,
// but not at every scrape. The label of a member is its id, so the number of labels
// is limited.
type clusterCollector struct {
	replica   *replica.Replica
	version   string
	readiness iter.Seq2[string, error]

	checks, node, name, state *prometheus.Desc // of this node
	full, age, keys           *prometheus.Desc
	whole                     []clusterGauge
	each                      []memberGauge
	build                     *prometheus.Desc

	mu    sync.Mutex
	asked time.Time
	last  *replica.Cluster
}

// NewClusterCollector returns the metrics of the cluster. readiness yields the checks of /readyz.
func NewClusterCollector(r *replica.Replica, version string, readiness iter.Seq2[string, error]) prometheus.Collector {
	c := &clusterCollector{
		replica: r, version: version, readiness: readiness,
		checks: prometheus.NewDesc("pemba_readyz", "1 when a /readyz check passes.", []string{"check"}, nil),
		node:   prometheus.NewDesc("pemba_node_info", "Node id, display name and software version; always 1.", []string{"node", "name", "version"}, nil),
		name:   prometheus.NewDesc("pemba_cluster_info", "Cluster id, epoch and history id; always 1.", []string{"cluster", "epoch", "history"}, nil),
		state:  prometheus.NewDesc("pemba_raft_state", "1 for the node's current state.", []string{"state"}, nil),
		full:   prometheus.NewDesc("pemba_store_nearly_full", "1 when writes are rejected because this node is low on disk space.", nil, nil),
		age:    prometheus.NewDesc("pemba_cluster_status_age_seconds", "Age of the member metrics.", nil, nil),
		keys:   prometheus.NewDesc("pemba_keys_differ", "1 while members of one --key-group have accepted different keys for 30 seconds or more.", nil, nil),
		build:  prometheus.NewDesc("pemba_cluster_member_version_info", "Software version of a member; always 1.", []string{"member", "version"}, nil),
	}
	c.describeWhole()
	c.describeEach()
	return c
}

func (c *clusterCollector) describeWhole() {
	for _, g := range []struct {
		name, help string
		value      func(*replica.Cluster) float64
	}{
		{"members", "Cluster members, including read replicas.", func(k *replica.Cluster) float64 { return float64(len(k.Members)) }},
		{"voters", "Voting members.", func(k *replica.Cluster) float64 {
			return count(k, func(m *replica.Member) bool { return m.Voter })
		}},
		{"healthy_voters", "Healthy voting members.", func(k *replica.Cluster) float64 {
			return count(k, func(m *replica.Member) bool { return m.Voter && m.Healthy })
		}},
		{"version_holders", "Members whose --max-cluster-version is below the version that they support.", func(k *replica.Cluster) float64 {
			return count(k, func(m *replica.Member) bool {
				return m.VersionLimit > 0 && max(m.VersionLimit, k.Version) < m.MaxFormat
			})
		}},
		{"quorum", "Quorum size.", func(k *replica.Cluster) float64 { return float64(k.Quorum) }},
		{"failure_tolerance", "Healthy voters that can fail without losing the quorum.", func(k *replica.Cluster) float64 { return float64(k.FailureTolerance) }},
	} {
		c.whole = append(c.whole, clusterGauge{prometheus.NewDesc("pemba_cluster_"+g.name, g.help, nil, nil), g.value})
	}
}

func (c *clusterCollector) describeEach() {
	for _, g := range []struct {
		name, help string
		known      bool
		value      func(*replica.Member) float64
	}{
		{"reachable", "1 when the member is reachable.", false, func(m *replica.Member) float64 { return Bool(m.Reachable) }},
		{"healthy", "1 when the member is healthy.", false, func(m *replica.Member) float64 { return Bool(m.Healthy) }},
		{"voter", "1 when the member is a voter.", false, func(m *replica.Member) float64 { return Bool(m.Voter) }},
		{"lag_entries", "Replication lag of the member, in log entries.", true, func(m *replica.Member) float64 { return float64(m.Lag) }},
		{"clock_skew_seconds", "Clock offset of the member relative to this node.", true, func(m *replica.Member) float64 { return m.ClockSkew.Seconds() }},
		{"log_write_seconds", "Latency of the member's recent log writes; 0 if there were none.", true, func(m *replica.Member) float64 { return m.LogWrite.Seconds() }},
		{"round_trip_seconds", "Response time of the member.", true, func(m *replica.Member) float64 { return m.RoundTrip.Seconds() }},
		{"free_bytes", "Free disk space of the member.", true, func(m *replica.Member) float64 { return float64(m.FreeBytes) }},
		{"nearly_full", "1 when writes are rejected because the member is low on disk space.", true, func(m *replica.Member) float64 { return Bool(m.NearlyFull) }},
		{"head", "Newest readable revision on the member.", true, func(m *replica.Member) float64 { return float64(m.Head) }},
		{"floor", "Oldest readable revision on the member.", true, func(m *replica.Member) float64 { return float64(m.Floor) }},
	} {
		desc := prometheus.NewDesc("pemba_cluster_member_"+g.name, g.help, []string{"member"}, nil)
		c.each = append(c.each, memberGauge{desc, g.value, g.known})
	}
}

func count(c *replica.Cluster, which func(*replica.Member) bool) float64 {
	n := 0
	for i := range c.Members {
		if which(&c.Members[i]) {
			n++
		}
	}
	return float64(n)
}

func Bool(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// Describe implements prometheus.Collector.
func (c *clusterCollector) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{c.checks, c.node, c.name, c.state, c.full, c.age, c.keys, c.build} {
		out <- desc
	}
	for _, g := range c.whole {
		out <- g.desc
	}
	for _, g := range c.each {
		out <- g.desc
	}
}

// Collect implements prometheus.Collector.
func (c *clusterCollector) Collect(out chan<- prometheus.Metric) {
	gauge := func(desc *prometheus.Desc, value float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...)
	}
	for name, err := range c.readiness {
		gauge(c.checks, Bool(err == nil), name)
	}
	cluster, age := c.ask()
	c.collectNode(cluster, gauge)
	if cluster == nil || cluster.ID == 0 {
		return
	}
	gauge(c.age, age.Seconds())
	gauge(c.keys, Bool(count(cluster, func(m *replica.Member) bool { return m.KeysWarning != "" }) > 0))
	for _, g := range c.whole {
		gauge(g.desc, g.value(cluster))
	}
	for i := range cluster.Members {
		m := &cluster.Members[i]
		for _, g := range c.each {
			if m.Reachable || !g.known {
				gauge(g.desc, g.value(m), m.ID)
			}
		}
		if m.Build != "" {
			gauge(c.build, 1, m.ID, m.Build)
		}
	}
}

// raftStates are all states of a raft node.
var raftStates = [...]string{"Leader", "Follower", "Candidate", "Shutdown"}

// collectNode collects the metrics of this node. cluster can be nil.
func (c *clusterCollector) collectNode(cluster *replica.Cluster, gauge func(*prometheus.Desc, float64, ...string)) {
	status := c.replica.Status()
	if cluster != nil {
		for i := range cluster.Members {
			if m := &cluster.Members[i]; m.Self {
				gauge(c.full, Bool(m.NearlyFull))
			}
		}
	}
	gauge(c.node, 1, status.ID, status.Name, c.version)
	if status.Cluster != 0 {
		gauge(c.name, 1, apiconv.ClusterName(status.Cluster), strconv.FormatUint(status.Epoch, 10), apiconv.ClusterName(status.Timeline))
	}
	for _, state := range raftStates {
		gauge(c.state, Bool(status.Raft["state"] == state), strings.ToLower(state))
	}
}

// ask returns the state of the cluster and its age, or nil if no state is known
// yet.
func (c *clusterCollector) ask() (*replica.Cluster, time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last == nil || time.Since(c.asked) >= memberEvery {
		ctx, cancel := context.WithTimeout(context.Background(), memberWait)
		defer cancel()
		if found, err := c.replica.Cluster(ctx); err == nil {
			c.last = found
			c.asked = time.Now()
		}
	}
	return c.last, time.Since(c.asked)
}
