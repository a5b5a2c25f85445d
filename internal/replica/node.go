package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/clocks"
	"github.com/pemba-authz/pemba/internal/replica/internal/diskwatch"
	"github.com/pemba-authz/pemba/internal/replica/internal/raftfix"
	"github.com/pemba-authz/pemba/internal/replica/internal/reads"
	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
	"github.com/pemba-authz/pemba/internal/replica/internal/verification"
	"github.com/pemba-authz/pemba/internal/store"
)

const (
	closingEntries = 32 // entries since the last snapshot that make one worthwhile at the end, because the next start has to apply them again

	// Entries that are kept after a snapshot. A member that is further behind needs
	// a copy of all data. Alone, no member needs them. log_bound.go limits their bytes.
	trailingAlone   = 1024
	trailingCluster = 100_000
)

// node is all that the package uses of raft. It is usable after startNode.
type node struct {
	config     *Config
	elapsed    *clocks.Elapsed
	damage     *verification.Marker
	raft       *raft.Raft
	id         raft.ServerID
	link       *raftTransport
	transfers  *transfers
	files      *files
	quorum     *reads.Quorum
	head       func() store.Revision
	runTime    *clocks.RunTime
	disk       *diskwatch.Watch
	diskTester *diskwatch.Tester
	stalls     *diskwatch.StallHandler

	membershipIndex atomic.Uint64 // of the newest membership that was appended since the start
	voteCommitted   atomic.Bool   // see hasCommittedVote

	reloading sync.Mutex // held while raft's configuration is changed

	// established is whether this node is the leader and has applied everything
	// that was in the log when it became the leader.
	established atomic.Bool
	term        atomic.Uint64 // raft's term in which it was established
	first       chan struct{} // closed when it is established for the first time
	stop        chan struct{}
	running     sync.WaitGroup
}

// raftConfig returns raft's configuration. The timers are the same for a single
// node, because the lease cannot change while raft runs. A single node does not
// wait for them: see nudge.
func raftConfig(c *Config, id raft.ServerID) *raft.Config {
	config := raft.DefaultConfig()
	config.LocalID = id
	config.LogOutput = raftfix.NewLogWriter(c.Logger)
	config.LogLevel = "WARN"
	config.BatchApplyCh = true
	config.MaxAppendEntries = raftfix.MaxAppendEntries
	config.TrailingLogs = c.trailing(1)
	config.CommitTimeout = c.commitTimeout
	config.HeartbeatTimeout = c.ElectionTimeout
	config.ElectionTimeout = c.ElectionTimeout // elections.pace raises it
	config.LeaderLeaseTimeout = c.ElectionTimeout
	config.NoSnapshotRestoreOnStart = true // boot has loaded it, and the store has the rest
	config.ShutdownOnRemove = false        // the node continues, to report that it was removed
	config.SnapshotThreshold = c.SnapshotEvery
	config.SnapshotInterval = c.Store.Thresholds.SnapshotInterval
	return config
}

// trailing returns how many entries are kept after a snapshot in a cluster of this
// size.
func (c *Config) trailing(members int) uint64 {
	switch {
	case c.Store.Thresholds.TrailingEntries > 0:
		return c.Store.Thresholds.TrailingEntries
	case members > 1:
		return trailingCluster
	}
	return trailingAlone
}

// startNode starts raft. A node that founds a cluster of one does so here.
func (r *Replica) startNode(f *files) error {
	c := &r.config
	config := raftConfig(c, r.id)
	n := r.node
	n.id = r.id
	n.files = f
	n.head = r.store.Head
	n.diskTester = diskwatch.NewTester(r.disk, f.stable)
	n.quorum = n.newQuorum(c)
	n.stalls = r.newStallHandler(n.servers)
	ineligible := func() error { return cmp.Or(n.disqualifyingStall(), r.progress.ineligible()) }
	l := newRaftTransport(raftfix.Quiet(c.Network.Transport(), ineligible), r.id, func() timeline.Timeline { return *r.timeline.Load() })
	l.heed.Store(new(func(h timeline.Timeline) { r.fence.StopIfSuperseded(h) }))
	l.misdirected = func(h timeline.Timeline, from raft.ServerAddress) { r.yieldIfEmptied(f, h, from) }
	l.refused.Store(new(r.fence.RequestCheck))
	l.responded = r.progress.noteResponse
	r.timelines.protectLog(l, f)
	l.saving = r.elections.saving.Load
	n.link = l
	l.start()
	f.snapshots.loop = l.loop
	f.snapshots.disk = r.disk
	n.transfers = newTransfers(l)
	err := f.clearTerm()
	if err == nil && f.fresh && c.Expect == 1 && len(c.Join) == 0 && r.discovery.pledge.Current() == nil && r.discovery.hold.Reason() == "" {
		err = raft.BootstrapCluster(config, f.logs, f.stable, f.snapshots, l, only(r.id, c.Network.Address()))
	}
	var votes *raftfix.Votes
	if err == nil {
		votes, err = r.elections.newVotes(f, l)
	}
	if err == nil {
		f.snapshots.flushTerm = votes.Flush
		machine := l.loop.Machine(&measuredMachine{machine: r.machine, meters: r.meters, gate: r.admission.gate, committed: l.pipelines.Committed})
		stored := &membershipLog{&measuredLog{&diskwatch.Log{LogStore: f.logs, Disk: r.disk}, r.meters}, &n.membershipIndex}
		logs := l.loop.Log(votes.Log(l.pipelines.Log(stored)))
		n.raft, err = raft.NewRaft(config, machine, logs, votes, f.snapshots, n.transfers)
		l.loop.Started(n.raft)
	}
	if err != nil {
		l.close()
		return fmt.Errorf("starting raft: %w", err)
	}
	l.pipelines.Started(n.raft, f.logs)
	n.running.Go(func() { n.runTime.Run(n.stop, r.watchProgress) })
	n.running.Go(func() { n.follow(r.establish) })
	n.running.Go(n.nudge)
	if r.pauses != nil {
		n.running.Go(func() { r.pauses.Run(n.stop) })
	}
	n.running.Go(func() { n.diskTester.Run(n.stop) })
	return nil
}

// only returns the membership of a cluster of one.
func only(id raft.ServerID, address string) raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{{ID: id, Address: raft.ServerAddress(address)}}}
}

// follow establishes this node whenever it becomes the leader.
//
// Raft's main loop would wait for a receiver of Config.NotifyCh, while establish waits for that
// loop. LeaderCh never blocks it, and always delivers the latest change.
func (n *node) follow(establish func() error) {
	for {
		select {
		case leads := <-n.raft.LeaderCh():
			n.established.Store(false)
			if leads && establish() == nil {
				n.established.Store(true)
				select {
				case <-n.first:
				default:
					close(n.first)
				}
			}
		case <-n.stop:
			return
		}
	}
}

// nudge makes a single voter the leader at once, and again if it loses leadership,
// because no other member can take over.
func (n *node) nudge() {
	tick := time.NewTicker(nudgeEvery)
	defer tick.Stop()
	for {
		if n.alone() && n.raft.State() == raft.Follower {
			n.link.nudge(n.stop)
		}
		select {
		case <-tick.C:
		case <-n.stop:
			return
		}
	}
}

// nudgeEvery is how often nudge checks that.
const nudgeEvery = time.Second

// establish waits until everything from earlier terms is applied, and writes the
// first entries of a new cluster.
func (r *Replica) establish() error {
	n := r.node
	r.leaderChanges.Add(1)
	term := n.raft.CurrentTerm()
	began := r.elapsed.Now()
	if err := n.answer(n.raft.Barrier(0)); err != nil {
		return err
	}
	n.link.pipelines.Committed() // the machine does not see a barrier
	n.term.Store(term)
	r.fresh.Reached(began)
	if r.store.Head() > 0 {
		return nil
	}
	for _, c := range r.config.founding(r.foundersVersion()) {
		data, err := c.encode()
		if err != nil {
			return err
		}
		if err := n.answer(n.raft.Apply(data, 0)); err != nil {
			return err
		}
	}
	return nil
}

// answer waits for the result of an entry. Raft may never return one for an entry
// that it accepts while it stops, so the end of the node ends the wait too.
func (n *node) answer(f raft.Future) error { return n.answerUnless(context.Background(), n.stop, f) }

// answerSoon is answer with a limit: it ends with ctx, or if the disk hangs. The
// entry may still be applied.
func (n *node) answerSoon(ctx context.Context, f raft.Future) error {
	return n.answerUnless(ctx, n.disk.Stalled(), f)
}

// answerUnless waits until ctx ends or over is closed, which it must be when the node stops.
func (n *node) answerUnless(ctx context.Context, over chan struct{}, f raft.Future) (err error) {
	if raftfix.EndWith(f, over) && ctx.Done() == nil { // saves each write a goroutine
		err = f.Error()
	} else {
		answered := make(chan error, 1)
		go func() { answered <- f.Error() }()
		select {
		case err = <-answered:
		case <-ctx.Done():
			return ctx.Err()
		case <-over:
			err = raft.ErrRaftShutdown
		}
	}
	if errors.Is(err, raft.ErrRaftShutdown) && isClosed(over) && !isClosed(n.stop) {
		return errDiskHangs
	}
	return err
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// close transfers leadership, stops raft and closes its files. If the snapshot is
// not possible now, only the next start takes longer.
func (n *node) close() error {
	n.handOver()
	if n.files.durable && n.raft.AppliedIndex() > n.files.snapshots.newest.Load()+closingEntries {
		_ = n.raft.Snapshot().Error()
	}
	return n.shut()
}

// handOver transfers leadership if this node leads and there is another voter. An
// error does not matter, because the others will elect a leader themselves.
func (n *node) handOver() {
	if n.raft.State() == raft.Leader && n.voters() > 1 {
		_ = n.answerSoon(context.Background(), n.raft.LeadershipTransfer())
	}
}

// shut stops raft without transferring leadership.
func (n *node) shut() error {
	down := n.raft.Shutdown()
	n.link.hangUp()
	err := down.Error()
	close(n.stop)
	n.disk.End()
	n.running.Wait()
	n.link.close()
	return errors.Join(err, n.files.close())
}

// servers returns the newest membership, even if it is not committed yet.
func (n *node) servers() []raft.Server {
	return n.raft.GetConfiguration().Configuration().Servers
}

func (n *node) voters() int {
	voters := 0
	for _, s := range n.servers() {
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	return voters
}

// server returns the member with an id.
func (n *node) server(id raft.ServerID) (raft.Server, bool) {
	all := n.servers()
	at := slices.IndexFunc(all, func(s raft.Server) bool { return s.ID == id })
	if at < 0 {
		return raft.Server{}, false
	}
	return all[at], true
}

// alone reports whether this node is the only voter, so that no other member can
// lead.
func (n *node) alone() bool {
	mine, ok := n.server(n.id)
	return ok && mine.Suffrage == raft.Voter && n.voters() == 1
}

// only reports whether this node is a voter, and there is no other member.
func (n *node) only() bool {
	all := n.servers()
	return len(all) == 1 && all[0].ID == n.id && all[0].Suffrage == raft.Voter
}

// reload changes the configuration of the running raft.
func (n *node) reload(change func(*raft.ReloadableConfig)) error {
	n.reloading.Lock()
	defer n.reloading.Unlock()
	c := n.raft.ReloadableConfig()
	change(&c)
	return n.raft.ReloadConfig(c)
}

// hasCommittedVote reports whether this node votes in a committed membership. Raft shows only the
// newest membership, which a new leader may discard.
//
// Once true, the result holds for as long as the node is a voter, so that another member's change
// does not affect it. A vote from before the start counts: the node is not ready until a leader
// has confirmed its state.
func (n *node) hasCommittedVote() bool {
	self, member := n.server(n.id)
	if !member || self.Suffrage != raft.Voter {
		n.voteCommitted.Store(false)
		return false
	}
	// Raft stores a membership before it shows it, so this index is not older than self.
	if n.raft.CommitIndex() >= n.membershipIndex.Load() {
		n.voteCommitted.Store(true)
	}
	return n.voteCommitted.Load()
}

// disqualifyingStall returns the stall that keeps this node from leading, or nil. A stalled node never
// campaigns, but a leader stays until it is dispensable.
func (n *node) disqualifyingStall() error {
	if running := n.link.loop.Raft(); running != nil && running.State() == raft.Leader {
		return n.stalls.Withdrawn()
	}
	return n.disk.Err()
}
