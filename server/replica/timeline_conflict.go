package replica

import (
	"cmp"
	"context"
	"path/filepath"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
	"github.com/pemba-authz/pemba/server/replica/internal/reads"
	"github.com/pemba-authz/pemba/server/replica/internal/timeline"
)

// arriving reports whether this process has not served yet.
func (r *Replica) arriving() bool {
	return !r.fence.Opened() || r.fresh.Age() == reads.UnknownAge
}

func (r *Replica) standing() *peerv1.Standing {
	leader, _ := r.node.leader()
	stopped := r.up() != nil
	return &peerv1.Standing{
		Address: r.config.Network.Address(), Serving: leader != "" && !stopped && r.fence.Opened(), Stopped: stopped,
		Unused: r.fence.Unused(), Replicated: r.node.voters() > 1, Conflict: r.fence.Conflict(),
		StartIndex: r.start.Applied, StartChecksum: r.start.Checksum,
	}
}

// standingOf returns the standing in an answer, which versions before 0.3.0 do not send.
func standingOf(s *peerv1.StateResponse) *peerv1.Standing {
	stopped := s.GetStopped() != ""
	return cmp.Or(s.GetStanding(), &peerv1.Standing{Address: s.GetAddress(), Serving: s.GetLeader() != "" && !stopped, Stopped: stopped})
}

// meet acts on what the node with an id says about its history.
func (r *Replica) meet(id string, other timeline.Side, arriving bool) {
	ours := *r.timeline.Load()
	told := other.Standing.GetConflict()
	switch {
	case ours.Cluster == 0 || other.Cluster != ours.Cluster:
	case other.Timeline != ours:
		r.fence.MeetRival(timeline.Side{Timeline: ours, Standing: r.standing()}, other, arriving)
	case told.GetFork() != 0:
		r.meetForked(id, other.Standing)
	case told != nil:
		r.fence.MeetRival(timeline.Side{Timeline: ours, Standing: r.standing()}, timeline.Side{Timeline: timeline.In(ours.Cluster, told.GetHistory()), Standing: told.GetStanding()}, false)
	}
}

// lookForRivals runs before the node serves. A single voter needs no other node to
// acknowledge writes, so it first asks all that it knows of. It already answers them: of
// two that start together, at least one sees the other.
func (r *Replica) lookForRivals(ctx context.Context) error {
	if r.node.alone() {
		ctx, cancel := context.WithTimeout(ctx, 2*findTimeout)
		defer cancel()
		r.askEveryone(ctx)
	}
	return r.fence.Open(r.up)
}

// Conflict returns an error if the node serves no requests because it has met a rival
// history of its cluster. Only a recovery or a restore ends that. It never blocks.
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

// loadConflict reads the recorded conflict, and the position of the log.
func (r *Replica) loadConflict(f *files) (err error) {
	if r.config.InMemory {
		return nil
	}
	var staysUnused bool
	if _, offline := r.config.Network.(*noNetwork); offline {
		staysUnused, err = r.fence.LoadOffline(r.config.Epoch > 1, f.fresh)
	} else {
		err = r.fence.Load()
	}
	if err != nil || staysUnused {
		return err
	}
	return r.start.Read(f.logs, f.snapshots, r.machine.index.Load())
}
