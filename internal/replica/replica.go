package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/pemba-authz/pemba/internal/replica/internal/clocks"
	"github.com/pemba-authz/pemba/internal/replica/internal/compaction"
	"github.com/pemba-authz/pemba/internal/replica/internal/diskwatch"
	"github.com/pemba-authz/pemba/internal/replica/internal/reads"
	"github.com/pemba-authz/pemba/internal/replica/internal/retention"
	"github.com/pemba-authz/pemba/internal/replica/internal/verification"
	"github.com/pemba-authz/pemba/internal/store"
)

// Replica is one member of a cluster. It is safe for concurrent use.
type Replica struct {
	lifecycle
	localMember
	counts
	config  Config
	serves  bool // it is opened to serve, and not for a recovery or restore
	closing sync.Once
	backup  atomic.Pointer[func() string] // see ReportBackup

	// The path of a write.
	admission   *admission
	proposalIDs *proposalIDs
	forwarding  forwardBatches // on a follower
	node        *node
	machine     *machine
	store       *store.Store
	meters      *meters

	// The components, which components.go wires.
	wall        *clocks.Wall
	runTime     *clocks.RunTime
	pauses      *clocks.Pauses // nil without Config.RefuseAfterPause
	clock       *timekeeper
	fresh       *reads.Freshness
	reads       *readBarrier
	elections   *elections
	progress    *progress
	timelines   *timelineWatch
	peers       *peers
	discovery   *discovery
	survey      *survey
	membership  *membership
	autopilot   *autopilot
	hashes      *hashComparer
	verifier    *verification.Verifier
	graph       *graphWatch
	disk        *diskwatch.Watch
	space       *diskSpace
	spaceWatch  *spaceWatch
	retention   *retention.Policy
	compactions compaction.Scheduler
}

// counts are the numbers of events since the replica was opened.
type counts struct {
	leaderChanges, forwarded atomic.Uint64
	installs, dumps          atomic.Uint64
	dumped                   atomic.Int64 // nanoseconds that the last dump took
}

// Open opens the member of a directory, or a new one in an empty directory. When
// Open returns, a single node can read everything that was ever acknowledged. One
// of several looks for the others afterwards, and Serving says what it is waiting
// for. The caller must call Close.
//
// The error names all faults of the configuration, or is one of store.Open, the
// file system or ctx, or a *MemberError. After an error, the network is closed.
func Open(ctx context.Context, c Config) (*Replica, error) {
	c, err := c.withDefaults()
	if err != nil {
		if c.Network != nil {
			err = errors.Join(err, c.Network.Close())
		}
		return nil, fmt.Errorf("opening the node: %w", err)
	}
	if err := c.unrecovered(); err != nil {
		return nil, errors.Join(fmt.Errorf("opening the node: %w", err), c.Network.Close())
	}
	r := newReplica(c)
	err = r.open(ctx)
	if errors.Is(err, errReset) {
		r = newReplica(c)
		err = r.open(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("opening the node: %w", err)
	}
	r.store.RecentStats() // so that monitoring has a result to fall back on
	r.opened.Store(true)
	return r, nil
}

func (r *Replica) open(ctx context.Context) error {
	r.serves = true
	f, err := r.bootOrReset(ctx)
	if err != nil {
		r.cancel()
		if errors.Is(err, errReset) {
			return err // the next attempt needs the network
		}
		return errors.Join(err, r.config.Network.Close())
	}
	err = errors.Join(f.current(&r.config), r.discovery.loadFormer(), r.timelines.load(f))
	if err == nil && f.fresh {
		err = errors.Join(r.config.checkFounding()...)
	}
	if err == nil {
		r.clock.load(f)
		r.retention.Load(f.fresh && len(r.config.Join) == 0, r.wall.ConfirmedStart())
		if c := &r.config; f.fresh && c.MayBootstrap != nil && c.Expect != 0 && !c.NonVoter {
			r.discovery.hold.Begin(ctx, c.MayBootstrap, c.Expect == 1)
		}
		err = r.startNode(f)
	}
	if err != nil {
		r.cancel()
		return errors.Join(err, f.close(), r.store.Close(), r.config.Network.Close())
	}
	if _, none := r.config.Network.(*noNetwork); none && !r.node.alone() {
		return errors.Join(&MemberError{Dir: r.config.Dir, Members: len(r.node.servers())}, r.Close())
	}
	if err := r.discovery.yieldToPredecessor(ctx); err != nil { // before Serve, whose answers name the timeline
		return errors.Join(err, r.Close())
	}
	r.config.Network.Serve(service{r: r})
	if err := r.discovery.awaitFormerCluster(ctx, f); err != nil {
		return errors.Join(err, r.Close())
	}
	if err := r.discovery.lookForRivals(ctx); err != nil {
		return errors.Join(err, r.Close())
	}
	r.running.Go(r.runLeaderTasks)
	r.running.Go(r.reads.keepFresh)
	r.running.Go(r.progress.keepProbing)
	r.running.Go(func() { r.node.stalls.Run(r.ctx) })
	r.clock.start()
	r.running.Go(r.autopilot.run)
	r.running.Go(r.spaceWatch.run)
	r.running.Go(func() { r.discovery.hold.Run(r.ctx, func() bool { return len(r.node.servers()) > 0 }) })
	r.running.Go(r.discovery.run)
	r.running.Go(func() { r.verifier.Run(r.ctx) })
	r.running.Go(r.boundLog)
	r.running.Go(r.runCompactions)
	r.running.Go(r.graph.run)
	if !r.node.alone() || r.Conflict() != nil {
		return nil
	}
	select {
	case <-r.node.first:
		if err = r.up(); err == nil || r.Conflict() != nil {
			return nil
		}
	case <-r.failed:
		err = r.up()
	case <-ctx.Done():
		err = fmt.Errorf("waiting for the log to be applied: %w", ctx.Err())
	}
	return errors.Join(err, r.Close())
}

// boot opens the directory at the state of the last snapshot of the log. Later
// entries are applied again, even if the store already has their revisions: the
// newest one may be there while earlier ones are incomplete.
func (r *Replica) boot(ctx context.Context) (*files, error) {
	m := &machine{stopped: r.fail, room: r.space.requireToRun, moved: func() {}}
	m.install = func(from io.Reader) error {
		r.installs.Add(1)
		err := m.restore(r.ctx, from)
		if err == nil {
			r.damage.Clear()
		}
		return err
	}
	if err := r.damage.Load(); err != nil { // first, because building the graph may find damage
		return nil, err
	}
	if err := r.openStore(ctx, m); err != nil {
		return nil, err
	}
	f, err := r.openFiles()
	if err != nil {
		return nil, errors.Join(err, r.store.Close())
	}
	if err := errors.Join(r.identify(f), r.config.loadVersionLimit()); err != nil {
		return nil, errors.Join(err, f.close(), r.store.Close())
	}
	m.moved = func() {
		r.remember(f)
		m.state.allowFormat(m.store)
		r.reads.applied.Store(m.index.Load())
		r.reads.headWaiters.Notify()
	}
	m.moved()
	return f, nil
}

// openStore opens the store at the newest snapshot of the log. If the node crashed
// while it was loading a snapshot of another member, it completes that.
func (r *Replica) openStore(ctx context.Context, m *machine) error {
	var at *base
	c := r.config.Store
	c.Failed = r.fail
	c.Damaged = r.damage.Mark
	c.AwaitSpace = r.spaceWatch.awaitSpaceToApply
	c.Logger = r.config.Logger
	c.KeepFormat = r.config.holdsBelow(formatAging)
	var lastEntry uint64
	if !r.config.InMemory {
		c.CheckWritten = func(written store.Revision) error { return r.config.checkEnd(at, lastEntry, written) }
		c.RemoveLeftovers = func() error { return removeLeftovers(r.config.snapshotsDir()) }
	}
	var refusal error // of a directory whose store is intact
	s, err := store.OpenAt(c, func() (stored []byte, err error) {
		at, err = openBase(&r.config)
		var found standing
		if err == nil {
			lastEntry, err = r.checkFiles(at, &found)
		}
		if err == nil && r.serves {
			refusal = r.config.checkStanding(found)
			err = refusal
		}
		if err != nil || at.rest != nil {
			return nil, err
		}
		return at.stored, nil
	})
	if err == nil && at.rest != nil {
		at.state.allowFormat(s)
		if err = s.Load(ctx, at.stored, at.rest); err != nil {
			err = errors.Join(err, s.Close())
		} else {
			r.damage.Clear()
		}
	}
	if at != nil {
		err = errors.Join(err, at.close())
	}
	if err != nil {
		return cmp.Or(refusal, err)
	}
	m.state = at.state
	m.store = s
	m.publish(m.state)
	m.index.Store(at.index)
	r.store = s
	r.space.store = s
	r.graph.store = s
	r.machine = m
	return nil
}

// remember updates the version and the timeline of the cluster from the machine. The
// timeline is also stored outside of the log, because a restarted member has to know
// it before it applies entries.
func (r *Replica) remember(f *files) {
	r.clock.logTime.ms.Store(r.machine.state.time)
	r.clusterVersion.Store(int64(r.machine.state.version))
	h := r.machine.state.timeline
	if old := r.timeline.Load(); h.Cluster == 0 || h == *old {
		return
	}
	if err := f.saveTimeline(h); err != nil {
		r.fail(fmt.Errorf("saving the cluster id: %w", err))
		return
	}
	r.timeline.Store(&h)
}

// InMemory reports whether the replica keeps nothing on disk.
func (r *Replica) InMemory() bool { return r.config.InMemory }

// Failed returns a channel that is closed when the node cannot continue, because
// its storage failed or the log has entries that this version does not know. The
// node serves no requests from then on, and must be closed.
func (r *Replica) Failed() <-chan struct{} { return r.failed }

// Failure returns why Failed was closed, or nil. It remains valid after Close.
func (r *Replica) Failure() error {
	if err := r.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Close transfers leadership and stops the member. It waits for open snapshots, and
// refuses new ones. If much was written since the last snapshot of the log, it
// makes one, so that the next Open has little to apply. It closes the network.
func (r *Replica) Close() error { return r.shut((*node).close) }

// shut stops everything. node stops raft.
func (r *Replica) shut(node func(*node) error) error {
	err := ErrClosed
	r.closing.Do(func() {
		r.draining.Store(true)
		if r.usable() == nil {
			r.node.handOver() // while callers that wait for answers can still get them
		}
		r.cancel()
		r.running.Wait()
		r.fence.Wait()
		err = node(r.node)
		r.reads.confirmations.Wait()
		r.forwarding.stop()
		r.reads.readRequests.Wait()
		r.reads.freshnessRequests.Wait()
		r.node.quorum.Close()
		err = errors.Join(err, r.config.Network.Close(), r.store.Close())
		if err != nil && r.failure.Load() != nil { // a consequence of the failure that was already reported
			r.config.Logger.Warn("the stopped node did not close cleanly; no data is lost", "error", err)
			err = nil
		}
	})
	return err
}

// Serving returns why the node cannot serve requests at the moment, nil if it can.
// It never blocks.
func (r *Replica) Serving() error {
	if err := cmp.Or(r.usable(), r.wall.Unready()); err != nil {
		return err
	}
	if _, err := r.node.lead(); err == nil {
		return nil
	}
	if err := r.discovery.whyNoCluster(); err != nil {
		return err
	}
	if id, _ := r.node.leader(); id != "" && id != string(r.id) {
		return nil
	}
	return errNoLeader(nil)
}
