package replica

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/store"
)

// diskSpace decides whether the voters have the space for a write.
//
//   - A write needs its reserve on every voter that has not stopped. Only the leader knows of the others.
//   - Deletes may use most of that reserve, and raising the floor outlasts them, so space can be freed.
//
// It has no lock: the store and the survey are read once for each decision.
type diskSpace struct {
	store         *store.Store // set when it is opened
	dir           string
	minFree       uint64
	members       func() []Member // as the leader last saw them
	stop          <-chan struct{}
	compacting    func() bool
	isReadReplica func() bool
	deletedBytes  func(context.Context, *store.Transaction) int64 // estimates what a delete writes

	deleting atomic.Int64 // bytes that deletes in progress will write; see reserve
}

// own returns the space of this node's disk; zero if it is unknown.
func (d *diskSpace) own() space {
	free, total, err := d.store.Space()
	if err != nil {
		return space{}
	}
	return space{free: free, total: total}
}

// requireOwn returns a *store.DiskFullError if less than need is free on this node's disk.
func (d *diskSpace) requireOwn(need uint64) error {
	if s := d.own(); s.below(need) {
		return &store.DiskFullError{Dir: d.dir, Free: s.free, Need: need, Inodes: store.FewInodes(d.dir, need)}
	}
	return nil
}

// requireToRun returns an error unless this node can write that many bytes, and then still run.
func (d *diskSpace) requireToRun(bytes uint64) error {
	return d.requireOwn(d.minFree/runningNeeds + bytes)
}

// requireOnVoters returns an error unless every voter can write that many bytes, and keep a reserve. It
// covers this node if it votes, and the voters that the leader knows about.
func (d *diskSpace) requireOnVoters(reserve, bytes uint64) error {
	if err := d.unlessReadReplica(d.requireOwn(reserve + bytes)); err != nil {
		return err
	}
	return d.requireOnOtherVoters(reserve, bytes)
}

func (d *diskSpace) requireOnOtherVoters(reserve, bytes uint64) error {
	for _, m := range d.members() {
		need := m.reserve(reserve) + bytes
		if m.blocksWrites() && (space{free: m.FreeBytes, total: m.TotalBytes}).below(need) {
			return m.diskFull(need)
		}
	}
	return nil
}

// reserve adapts this node's reserve to another member, whose minFree may be smaller, and is not
// reported. While that member accepts deletes, its own reserve leaves a quarter of its free space.
func (m *Member) reserve(own uint64) uint64 {
	if m.veryFull {
		return own
	}
	return min(own, m.FreeBytes-m.FreeBytes/(unmeasuredShare/deletingNeeds))
}

// unlessReadReplica ignores a lack of space on a read replica. It forwards its writes, as it must
// apply those of the others anyway.
func (d *diskSpace) unlessReadReplica(full error) error {
	if full == nil {
		return nil
	}
	if d.isReadReplica() {
		return nil
	}
	return full
}

// blocksWrites reports whether writes need space on another member. One that has stopped applies nothing.
func (m *Member) blocksWrites() bool { return m.Voter && !m.Self && !m.Stopped }

func (m *Member) diskFull(need uint64) error {
	return &store.DiskFullError{Dir: "member " + m.ID + " at " + m.Address, Free: m.FreeBytes, Need: need, Inodes: m.fewInodes}
}

// requireForUpkeep returns an error unless the leader may raise the floor. That must outlast deletes,
// because a compaction depends on it, but it too can cause the flush of a memory table.
func (d *diskSpace) requireForUpkeep() error {
	toRun := d.minFree / runningNeeds
	return d.requireOnVoters(toRun+toRun/2, 0)
}

// check refuses a command that needs space while a voter has too little: this node, or one
// that the leader knows about.
func (d *diskSpace) check(c *command) error {
	switch {
	case !c.carriesData(): // it must remain possible to demote another voter that is full
		return d.unlessReadReplica(d.requireToRun(0))
	case c.kind != kindTransaction:
		return d.checkTransaction(growing())
	case c.tx.Floor > 0:
		return d.requireForUpkeep()
	}
	return d.checkTransaction(&c.tx)
}

func (c *command) carriesData() bool {
	return c.kind == kindTransaction || c.kind == kindStage || c.kind == kindImport
}

// checkTransaction returns an error if a voter has too little space for transactions of this kind.
func (d *diskSpace) checkTransaction(tx *store.Transaction) error {
	return cmp.Or(d.unlessReadReplica(d.store.CheckSpace(tx)), d.checkOthers(tx))
}

func (d *diskSpace) checkOthers(tx *store.Transaction) error {
	for _, m := range d.members() {
		if m.blocksWrites() && (m.veryFull || (m.NearlyFull && !tx.OnlyDeletes())) {
			return d.memberFull(&m)
		}
	}
	return nil
}

// growing returns an example of a transaction that needs space.
func growing() *store.Transaction { return &store.Transaction{Updates: make([]store.Update, 1)} }

// memberFull is the error for a write while another member has too little space.
func (d *diskSpace) memberFull(m *Member) error {
	need := d.store.RequiredSpace()
	if m.veryFull {
		need = max(d.store.RequiredSpaceForDeletes(), m.FreeBytes+1<<20) // the member does not report what it needs
	}
	return m.diskFull(need)
}

// compactionSpaceLow reports whether a copy of the database does not fit, or would not after
// growing by a quarter. A small one always fits into what writes leave free.
func (d *diskSpace) compactionSpaceLow(s space, c store.CompactionSpace) bool {
	minFree := d.minFree
	return c.Copy > minFree/2 && s.below(minFree+c.Copy+c.Copy/2) && !d.compacting() // which has taken its space
}

// warning says how compactions are short of space, or returns "".
func (d *diskSpace) warning(s space) string {
	c := d.store.CompactionSpace()
	need := d.minFree + c.Copy
	switch {
	case c.Awaited > 0:
		return fmt.Sprintf("a compaction waits until %d MiB are free, and %d MiB are: enlarge the volume; deletes only consume space meanwhile", c.Awaited>>20, s.free>>20)
	case !d.compactionSpaceLow(s, c):
		return ""
	case s.below(need):
		return fmt.Sprintf("a compaction needs up to %d MiB, but only %d MiB are free: unless most of the data is history, only a larger volume helps; deletes consume space", need>>20, s.free>>20)
	}
	return fmt.Sprintf("a compaction needs up to %d MiB of the %d MiB that are free: enlarge the volume or lower --retention while it still fits; afterward only a larger volume helps", need>>20, s.free>>20)
}

func (r *Replica) newDiskSpace() *diskSpace {
	return &diskSpace{
		dir: r.config.Dir, minFree: r.config.minFree(), members: r.survey.recent, deletedBytes: r.deletedBytes,
		stop: r.stop, compacting: func() bool { return r.Compaction().Running },
		isReadReplica: func() bool {
			self, ok := r.node.server(r.id)
			return ok && self.Suffrage != raft.Voter
		},
	}
}
