package replica

import (
	"cmp"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/raftfix"
)

// DefaultMaxLogBytes is the default of Config.MaxLogBytes.
const DefaultMaxLogBytes = 128 << 20

const (
	// maxReplayBytes bounds what a start has to apply again, however large the log may be.
	maxReplayBytes = 64 << 20
	// catchUpFactor is how many times its bound the log may hold for a member that is catching up.
	catchUpFactor = 8
	// snapshotRetry is the pause before a snapshot that raft has refused is taken again.
	snapshotRetry = 50 * time.Millisecond
)

func (c *Config) maxLogBytes() int64 {
	return min(cmp.Or(c.MaxLogBytes, DefaultMaxLogBytes), math.MaxInt64/catchUpFactor)
}

// boundLog keeps the log of this member within its size until the replica is closed. Raft itself
// counts only entries.
func (r *Replica) boundLog() {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-r.node.files.sized.Grown:
		case <-r.stop:
			return
		}
		if r.up() != nil || r.space.requireToRun(0) != nil { // then the log does not grow either
			continue
		}
		if err := r.truncateLog(); err != nil {
			r.complain("the raft log could not be truncated; retrying", "error", err)
		}
	}
}

// truncateLog takes a snapshot after a quarter of the bound, and keeps half of the bound for
// members that lag. The rest is room for what arrives meanwhile.
func (r *Replica) truncateLog() error {
	n := r.node
	limit := r.config.maxLogBytes()
	log := n.files.sized
	snapshot := &n.files.snapshots.newest
	applied := func() uint64 { return min(n.raft.AppliedIndex(), r.machine.index.Load()) }
	if log.Bytes(snapshot.Load(), applied()) >= min(limit/4, maxReplayBytes) {
		if err := n.snapshot(); err != nil {
			return err
		}
	}
	keep := limit / 2
	if n.only() {
		keep = limit / 16
	}
	needed := max(n.transfers.oldestNeeded(), log.FirstWithin(catchUpFactor*limit))
	first := min(log.FirstWithin(keep), needed, snapshot.Load(), applied())
	if first == 0 || log.Bytes(0, first-1) < log.Step { // not worth a write to the disk
		return nil
	}
	return n.deleteBefore(first)
}

// deleteBefore deletes the entries before an index, which must not be above the newest snapshot.
func (n *node) deleteBefore(first uint64) error {
	oldest, err := n.files.sized.FirstIndex()
	if err != nil || oldest == 0 || oldest >= first {
		return err
	}
	return n.files.sized.DeleteRange(oldest, first-1)
}

// snapshot takes a snapshot of the log, unless the newest one is current.
func (n *node) snapshot() error {
	if n.raft.AppliedIndex() <= n.files.snapshots.newest.Load() {
		return nil
	}
	return raftfix.Snapshot(n.raft, func() error {
		select {
		case <-time.After(snapshotRetry):
			return nil
		case <-n.stop:
			return raft.ErrRaftShutdown
		}
	})
}
