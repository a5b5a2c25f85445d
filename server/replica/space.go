package replica

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/server/store"
)

// If a disk is full, the system kills the process when Badger writes to a mapped
// file, and again at every start until there is space. So writes are refused while
// any voter has little free space, which each member reports with its state. Other
// programs may fill the disk as well. A member that runs out of space then stops itself if
// the others can continue without it. Otherwise it serves reads, and nothing is written.
const (
	deletingNeeds = 4                  // the fraction of minFree that must be free for deletes: a quarter
	runningNeeds  = store.RunningNeeds // the fraction below which a node stops

	spaceEvery = 250 * time.Millisecond // time between two checks of the disk
	censusAge  = 5 * time.Second        // after which the leader's knowledge of the other members is too old
)

// space is the free space and the size of a disk, in bytes; zero if there is no
// disk.
type space struct{ free, total uint64 }

// below reports whether less than need is free.
func (s space) below(need uint64) bool { return s.total > 0 && s.free < need }

// space returns the space of this node's disk; zero if it is unknown.
func (r *Replica) space() space {
	free, total, err := r.store.Space()
	if err != nil {
		return space{}
	}
	return space{free: free, total: total}
}

// watchSpace checks the disk until the replica is closed.
func (r *Replica) watchSpace() {
	if r.config.InMemory {
		return
	}
	tick := time.NewTicker(spaceEvery)
	defer tick.Stop()
	full := false
	for {
		select {
		case <-tick.C:
			full = r.guardSpace(r.space(), full)
		case <-r.stop:
			return
		}
	}
}

// guardSpace stops the node if it has too little space and the others can continue, and logs when
// there is too little for writes and when there is enough again. It returns whether
// there is too little.
func (r *Replica) guardSpace(s space, full bool) bool {
	need := r.store.RequiredSpace()
	toRun := r.config.minFree() / runningNeeds
	log := r.config.Logger.With("dir", r.config.Dir, "free_bytes", s.free, "min_free_bytes", need)
	if s.below(need) && store.FewInodes(r.config.Dir, need) {
		log = log.With("short_of", "inodes")
	}
	switch {
	case s.below(toRun) && r.othersHaveRoom():
		r.machine.halt(&store.NoRoomError{Dir: r.config.Dir, Free: s.free, Need: toRun, Inodes: store.FewInodes(r.config.Dir, toRun)})
		return true
	case s.below(need) && !full:
		log.Warn("the disk is nearly full: the cluster accepts only deletes until space is freed, or this node no longer votes")
		return true
	case full && !s.below(need+toRun):
		log.Info("disk space is available again")
		return false
	}
	return full
}

// outOfSpace reports whether the next write could stop this node.
func (r *Replica) outOfSpace() bool {
	toRun := r.config.minFree() / runningNeeds
	return r.space().below(toRun + toRun/4)
}

// othersHaveRoom reports whether a majority of the voters could accept deletes without this node.
func (r *Replica) othersHaveRoom() bool {
	if r.node.alone() {
		return false
	}
	c := r.askMembers(r.ctx, nil)
	able := 0
	for _, m := range c.Members {
		if m.Voter && !m.Self && m.Reachable && !m.Stopped && !m.veryFull {
			able++
		}
	}
	return c.Quorum > 0 && able >= c.Quorum
}

// checkSpace refuses a command that needs space while a voter has too little: this node, or one
// that the leader knows about. A read replica forwards it, as it must apply the others' writes anyway.
func (r *Replica) checkSpace(c *command) error {
	switch c.kind {
	case kindTransaction, kindStage, kindImport:
	default:
		return nil
	}
	tx := &c.tx
	if c.kind != kindTransaction {
		tx = growing()
	}
	if tx.Floor > 0 || len(tx.Expired) > 0 {
		return nil
	}
	if err := r.store.CheckSpace(tx); err != nil {
		if self, ok := r.node.server(r.id); !ok || self.Suffrage == raft.Voter {
			return err
		}
	}
	seen := r.census.Load()
	if seen == nil || time.Since(seen.at) > censusAge {
		return nil
	}
	return r.othersSpace(seen.cluster, tx)
}

// othersSpace returns an error if another voter has too little space for a
// transaction. A member that has stopped does not count, because it applies
// nothing.
func (r *Replica) othersSpace(c *Cluster, tx *store.Transaction) error {
	for _, m := range c.Members {
		if m.Voter && !m.Self && !m.Stopped && (m.veryFull || m.NearlyFull && !tx.OnlyDeletes()) {
			return r.memberFull(&m)
		}
	}
	return nil
}

// growing returns an example of a transaction that needs space.
func growing() *store.Transaction { return &store.Transaction{Updates: make([]store.Update, 1)} }

// memberFull is the error for a write while another member has too little space.
func (r *Replica) memberFull(m *Member) error {
	need := r.store.RequiredSpace()
	if m.veryFull {
		need = max(r.store.RequiredSpaceForDeletes(), m.FreeBytes+1<<20) // the member does not report what it needs
	}
	return &store.DiskFullError{Dir: "member " + m.ID + " at " + m.Address, Free: m.FreeBytes, Need: need, Inodes: m.fewInodes}
}
