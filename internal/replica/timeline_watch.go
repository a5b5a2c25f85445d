package replica

import (
	"path/filepath"

	"github.com/pemba-authz/pemba/internal/replica/internal/reads"
	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// timelineWatch compares what other nodes report with this node's timeline and log, and closes the
// timeline.Fence if they conflict. It asks nobody, and has no lock: start is read before raft runs.
type timelineWatch struct {
	config  *Config
	life    *lifecycle
	local   *localMember
	node    *node
	fresh   *reads.Freshness
	applied func() uint64 // the machine's last entry

	start timeline.StartPosition
}

// arriving reports whether this process has not served yet.
func (w *timelineWatch) arriving() bool {
	return !w.life.fence.Opened() || w.fresh.Age() == reads.UnknownAge
}

func (w *timelineWatch) standing() *peerv1.Standing {
	leader, _ := w.node.leader()
	stopped := w.life.up() != nil
	return &peerv1.Standing{
		Address: w.config.Network.Address(), Serving: leader != "" && !stopped && w.life.fence.Opened(), Stopped: stopped,
		Unused: w.life.fence.Unused(), Replicated: w.node.voters() > 1, Conflict: w.life.fence.Conflict(),
		StartIndex: w.start.Applied, StartChecksum: w.start.Checksum,
	}
}

// meet acts on what the node with an id says about its timeline.
func (w *timelineWatch) meet(id string, other timeline.Side, arriving bool) {
	ours := *w.local.timeline.Load()
	told := other.Standing.GetConflict()
	switch {
	case ours.Cluster == 0 || other.Cluster != ours.Cluster:
	case other.Timeline != ours:
		w.life.fence.MeetRival(timeline.Side{Timeline: ours, Standing: w.standing()}, other, arriving)
	case told.GetFork() != 0:
		w.meetForked(id, other.Standing)
	case told != nil:
		w.life.fence.MeetRival(timeline.Side{Timeline: ours, Standing: w.standing()}, timeline.Side{Timeline: timeline.In(ours.Cluster, told.GetHistory()), Standing: told.GetStanding()}, false)
	}
}

// Conflict returns an error if the node serves no requests because it has met a rival
// timeline of its cluster. Only a recovery or a restore ends that. It never blocks.
func (r *Replica) Conflict() error { return r.fence.Err() }

func recordsOf(dir string) timeline.Records { return timeline.Records(filepath.Join(dir, raftDir)) }

func (r *Replica) newFence() *timeline.Fence {
	c := timeline.FenceConfig{
		Current: func() timeline.Timeline { return *r.timeline.Load() },
		Closed:  func() bool { return isClosed(r.stop) },
		Failed:  func() bool { return r.failure.Load() != nil },
		Fail:    r.fail, Cancel: r.stopServing, Logger: r.config.Logger,
	}
	if !r.config.InMemory {
		c.Records = recordsOf(r.config.Dir)
	}
	return timeline.NewFence(c)
}

// load reads the recorded conflict, and the position of the log.
func (w *timelineWatch) load(f *files) (err error) {
	if w.config.InMemory {
		return nil
	}
	var staysUnused bool
	if _, offline := w.config.Network.(*noNetwork); offline {
		staysUnused, err = w.life.fence.LoadOffline(w.config.Epoch > 1, f.fresh, w.config.Supersede)
	} else {
		err = w.life.fence.Load()
	}
	if err != nil || staysUnused {
		return err
	}
	return w.start.Read(f.logs, f.snapshots, w.applied())
}

// noteBeat checks the timeline of a node that asked for the state of this one.
func (w *timelineWatch) noteBeat(b *peerv1.Beat) {
	theirs := timeline.Of(b)
	ours := *w.local.timeline.Load()
	standing := b.GetStanding()
	w.meet(b.GetLeader(), timeline.Side{Timeline: theirs, Standing: standing}, false)
	if theirs.Cluster == ours.Cluster && !standing.GetStopped() && (theirs != ours || !standing.GetServing()) {
		w.life.fence.RequestCheck() // to show a stranger, or to compare logs with a member that has started
	}
	if theirs.Cluster != ours.Cluster && !standing.GetStopped() && !standing.GetServing() {
		w.life.fence.RequestCheck() // to show a split as soon as the other node starts
	}
}
