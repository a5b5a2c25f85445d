package replica

import (
	"math"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/reads"
	"github.com/pemba-authz/pemba/internal/store"
)

// Status is the state of a replica for metrics.
type Status struct {
	Ready  bool  // it leads or follows a leader, and serves requests
	Err    error // why it serves no requests; nil if it does
	Leader bool

	Conflict bool // it has met a rival history

	LeaderID  string        // the leader, as far as this node knows; "" for none
	LogRecent time.Duration // recent time to make entries durable in the log of this member; 0 if there were none

	ID       string    // of the node
	Name     string    // for display
	Since    time.Time // when it was opened
	Cluster  uint64    // of its tokens
	Epoch    uint64
	Timeline uint64 // see Ancestry.ID
	Version  int    // of the cluster

	Head, Floor   store.Revision
	Applied       uint64 // the last entry of the log that the machine has applied
	WaitingWrites int64  // that this leader holds back, because the log has enough work
	LastIndex     uint64 // of the log
	Store         store.Stats
	Raft          map[string]string // raft's own statistics

	Members, Voters       int // of the cluster
	Draining              bool
	LeaderChanges         uint64        // how often this node became the leader
	Forwarded             uint64        // proposals that it forwarded to the leader
	SnapshotInstalls      uint64        // how often it loaded all data from another member
	HashMismatches        uint64        // comparisons in which members had different hashes
	SnapshotDumps         uint64        // how often it wrote all data for another member
	SnapshotDump          time.Duration // how long the last such write took
	Snapshot              uint64        // index of the newest snapshot of the log
	LastContact           time.Duration // since it heard from the leader; negative for never
	CensusAge             time.Duration // since this leader asked all members; negative for never
	FreeBytes, TotalBytes uint64        // of its disk
	LogBytes, MaxLogBytes int64         // size of the entries in its log, and their bound

	Staleness   time.Duration // how old the state of this node may be; negative if unknown
	DiskPending time.Duration // how long the oldest unfinished write to the disk has taken; 0 for none

	CompactionSpaceLow bool   // a copy of the database no longer fits, or soon will not
	AwaitedBytes       uint64 // free space for which one of Badger's compactions waits; 0 if none does

	Verification Verification
	Clock        ClockStatus

	Measures Measures
}

// StoreStats returns the store's statistics at the newest revision. It waits for a
// write that is being applied.
func (r *Replica) StoreStats() store.Stats { return r.store.Stats() }

// Status returns the state for metrics. It may wait for a write that is being
// applied; Serving does not.
func (r *Replica) Status() Status {
	h := r.timeline.Load()
	free := r.space.own()
	s := Status{
		Err: r.Serving(), Leader: r.node.established.Load(), LogRecent: r.logLatency(),
		ID: string(r.id), Name: r.config.Name, Since: r.since, Cluster: h.Cluster, Epoch: h.Epoch, Timeline: h.ID, Version: r.version(),
		Members: len(r.node.servers()), Voters: r.node.voters(), Draining: r.draining.Load(),
		LeaderChanges: r.leaderChanges.Load(), Forwarded: r.forwarded.Load(),
		HashMismatches: r.hashes.mismatches.Load(), SnapshotInstalls: r.installs.Load(), SnapshotDumps: r.dumps.Load(), SnapshotDump: time.Duration(r.dumped.Load()),
		Snapshot: r.node.files.snapshots.newest.Load(), LastContact: r.node.lastContact(), CensusAge: -1,
		FreeBytes: free.free, TotalBytes: free.total,
		LogBytes: r.node.files.sized.Bytes(0, math.MaxUint64), MaxLogBytes: r.config.maxLogBytes(),
		Head: r.Head(), Floor: r.store.Floor(),
		Applied: r.reads.appliedIndex(), WaitingWrites: r.admission.gate.Waiting(), LastIndex: r.node.raft.LastIndex(),
		Store: r.store.RecentStats(), Raft: r.node.raft.Stats(), Measures: r.meters.measures(), Verification: r.Verification(),
	}
	s.Ready = s.Err == nil
	s.Clock = r.wall.Status(r.clock.logAhead())
	s.Conflict = r.Conflict() != nil
	compaction := r.store.CompactionSpace()
	s.CompactionSpaceLow = r.space.compactionSpaceLow(free, compaction)
	s.AwaitedBytes = compaction.Awaited
	_, s.DiskPending = r.disk.Pending()
	s.Staleness = r.fresh.Age()
	if s.Staleness == reads.UnknownAge {
		s.Staleness = -1
	}
	s.LeaderID, _ = r.node.leader()
	if seen := r.survey.health.Load(); seen != nil {
		s.CensusAge = time.Since(seen.at)
	}
	return s
}

// Alone reports whether this node is the only member of its cluster. It never blocks.
func (r *Replica) Alone() bool { return r.node.only() }
