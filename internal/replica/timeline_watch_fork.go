package replica

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/raftlog"
	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// Raft assumes that a member exists once and never loses an entry. A copied or outdated
// data directory breaks that without beginning a new timeline: a majority of outdated
// members could elect a leader that overwrites committed entries. This file prevents
// that if a member with those entries is reachable, and detects it when one returns.

// appliedOther reports whether this node has applied an entry with another checksum. Entries
// under a snapshot prove nothing: installing one leaves uncommitted entries in the log.
func (w *timelineWatch) appliedOther(f *files, index uint64, sum func() uint32) bool {
	if index > w.applied() || index <= f.snapshots.newest.Load() {
		return false
	}
	var e raft.Log
	return f.logs.GetLog(index, &e) == nil && raftlog.Checksum(&e, nil) != sum()
}

// overwritten returns an applied entry that the sender's log does not have; 0 for none.
func (w *timelineWatch) overwritten(f *files, a *raft.AppendEntriesRequest) uint64 {
	start := &w.start
	if start.Contradicts(a.PrevLogEntry, a.PrevLogTerm) {
		return start.Committed
	}
	for _, e := range a.Entries {
		if start.Contradicts(e.Index, e.Term) {
			return start.Committed
		}
		if w.appliedOther(f, e.Index, func() uint32 { return raftlog.Checksum(e, nil) }) {
			return e.Index
		}
	}
	return 0
}

// listed reports whether the membership has a node at this address.
func (w *timelineWatch) listed(id, address string) bool {
	s, ok := w.node.server(raft.ServerID(id))
	return ok && string(s.Address) == address
}

// meetForked stops this node too if a member that reports a fork may have acknowledged
// writes on its side. A single voter that found the fork before it served has none.
func (w *timelineWatch) meetForked(id string, s *peerv1.Standing) {
	if c := s.GetConflict(); w.listed(id, s.GetAddress()) && (s.GetReplicated() || c.GetStanding().GetServing()) {
		w.life.fence.NoteFork(c.GetFork(), s.GetAddress())
	}
}

// protectLog makes the transport refuse a leader that would overwrite applied entries.
func (w *timelineWatch) protectLog(l *raftTransport, f *files) {
	l.veto.Store(new(func(command any) error {
		if a, ok := command.(*raft.AppendEntriesRequest); ok {
			index := w.overwritten(f, a)
			switch running := l.loop.Raft(); {
			case index == 0:
			case running == nil:
				return errNoLeader(nil)
			case a.Term >= running.CurrentTerm(): // a deposed leader may have other entries
				w.life.fence.NoteFork(index, string(l.DecodePeer(a.Addr)))
			}
		}
		if w.life.fence.Conflict().GetFork() != 0 {
			return w.life.fence.Err()
		}
		return nil
	}))
}

// noteProgress learns how far another node of the same timeline is.
func (w *timelineWatch) noteProgress(s *peerv1.StateResponse) {
	committed := min(s.GetHead(), s.GetLastIndex())
	switch {
	case s.GetId() == string(w.local.id):
		w.stopIfDuplicate(s)
	case !w.life.fence.Opened() && w.node.alone() && s.GetStanding().GetReplicated() && committed > w.start.Last:
		w.life.fence.NoteFork(w.start.Last+1, s.GetAddress()) // the directory is from before the cluster grew
	case s.GetStopped() == "" && w.listed(s.GetId(), s.GetAddress()):
		w.node.link.noteCommitted(committed)
	}
}

// stopIfDuplicate ends this process if another one already runs as the same member.
func (w *timelineWatch) stopIfDuplicate(s *peerv1.StateResponse) {
	self := s.GetAddress() == w.config.Network.Address() && s.GetSinceUnixMs() == w.local.since.UnixMilli()
	if self || s.GetStopped() != "" || !w.arriving() {
		return
	}
	if s.GetStanding().GetServing() || s.GetSinceUnixMs() <= w.local.since.UnixMilli() {
		w.life.fail(replicaerr.Refuse(ClusterState, "member %s already runs at %s, so one of the two data directories is a copy: to move the member, stop it there first; to use a copy beside it, run `pemba cluster recover --new-cluster` on the copy", w.local.id, s.GetAddress()))
		w.life.stopServing()
	}
}

// compareLogs checks that this node has the entry that a member had applied when it
// started. Raft compares only terms, which both sides of a fork may have used.
func (w *timelineWatch) compareLogs(ctx context.Context, s *peerv1.StateResponse) {
	index := s.GetStanding().GetStartIndex()
	if s.GetStopped() != "" || !w.listed(s.GetId(), s.GetAddress()) {
		return
	}
	forked := w.appliedOther(w.node.files, index, s.GetStanding().GetStartChecksum)
	if term := w.node.raft.CurrentTerm(); w.node.raft.State() == raft.Leader && w.node.raft.LastIndex() < index {
		// A deposed leader may lack a committed entry, but cannot commit another.
		forked = w.node.answerSoon(ctx, w.node.raft.Barrier(changeTimeout)) == nil && w.node.raft.CurrentTerm() == term
	}
	if forked {
		w.life.fence.NoteFork(index, s.GetAddress())
	}
}
