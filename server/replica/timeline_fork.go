package replica

import (
	"context"

	"github.com/hashicorp/raft"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
	"github.com/pemba-authz/pemba/server/replica/internal/raftlog"
	"github.com/pemba-authz/pemba/server/replica/internal/replicaerr"
)

// Raft assumes that a member exists once and never loses an entry. A copied or outdated
// data directory breaks that without beginning a new history: a majority of outdated
// members could elect a leader that overwrites committed entries. This file prevents
// that if a member with those entries is reachable, and detects it when one returns.

// appliedOther reports whether this node has applied an entry with another checksum. Entries
// under a snapshot prove nothing: installing one leaves uncommitted entries in the log.
func (r *Replica) appliedOther(f *files, index uint64, sum func() uint32) bool {
	if index > r.machine.index.Load() || index <= f.snapshots.newest.Load() {
		return false
	}
	var e raft.Log
	return f.logs.GetLog(index, &e) == nil && raftlog.Checksum(&e, nil) != sum()
}

// overwritten returns an applied entry that the sender's log does not have; 0 for none.
func (r *Replica) overwritten(f *files, a *raft.AppendEntriesRequest) uint64 {
	start := &r.start
	if start.Contradicts(a.PrevLogEntry, a.PrevLogTerm) {
		return start.Committed
	}
	for _, e := range a.Entries {
		if start.Contradicts(e.Index, e.Term) {
			return start.Committed
		}
		if r.appliedOther(f, e.Index, func() uint32 { return raftlog.Checksum(e, nil) }) {
			return e.Index
		}
	}
	return 0
}

// listed reports whether the membership has a node at this address.
func (r *Replica) listed(id, address string) bool {
	s, ok := r.node.server(raft.ServerID(id))
	return ok && string(s.Address) == address
}

// meetForked stops this node too if a member that reports a fork may have acknowledged
// writes on its side. A single voter that found the fork before it served has none.
func (r *Replica) meetForked(id string, s *peerv1.Standing) {
	if c := s.GetConflict(); r.listed(id, s.GetAddress()) && (s.GetReplicated() || c.GetStanding().GetServing()) {
		r.fence.NoteFork(c.GetFork(), s.GetAddress())
	}
}

// protectLog makes the transport refuse a leader that would overwrite applied entries.
func (r *Replica) protectLog(l *raftTransport, f *files) {
	l.veto.Store(new(func(command any) error {
		if a, ok := command.(*raft.AppendEntriesRequest); ok {
			switch index, running := r.overwritten(f, a), l.loop.Raft(); {
			case index == 0:
			case running == nil:
				return errNoLeader(nil)
			case a.Term >= running.CurrentTerm(): // a deposed leader may have other entries
				r.fence.NoteFork(index, string(l.DecodePeer(a.Addr)))
			}
		}
		if r.fence.Conflict().GetFork() != 0 {
			return r.Conflict()
		}
		return nil
	}))
}

// noteProgress learns how far another node of the same history is.
func (r *Replica) noteProgress(s *peerv1.StateResponse) {
	committed := min(s.GetHead(), s.GetLastIndex())
	switch {
	case s.GetId() == string(r.id):
		r.stopIfDuplicate(s)
	case !r.fence.Opened() && r.node.alone() && s.GetStanding().GetReplicated() && committed > r.start.Last:
		r.fence.NoteFork(r.start.Last+1, s.GetAddress()) // the directory is from before the cluster grew
	case s.GetStopped() == "" && r.listed(s.GetId(), s.GetAddress()):
		r.node.link.noteCommitted(committed)
	}
}

// stopIfDuplicate ends this process if another one already runs as the same member.
func (r *Replica) stopIfDuplicate(s *peerv1.StateResponse) {
	self := s.GetAddress() == r.config.Network.Address() && s.GetSinceUnixMs() == r.since.UnixMilli()
	if self || s.GetStopped() != "" || !r.arriving() {
		return
	}
	if standingOf(s).GetServing() || s.GetSinceUnixMs() <= r.since.UnixMilli() {
		r.fail(replicaerr.Refuse(ClusterState, "member %s already runs at %s, so one of the two data directories is a copy: to move the member, stop it there first; to use a copy beside it, run `pemba cluster recover --new-cluster` on the copy", r.id, s.GetAddress()))
		r.stopServing()
	}
}

// compareLogs checks that this node has the entry that a member had applied when it
// started. Raft compares only terms, which both sides of a fork may have used.
func (r *Replica) compareLogs(ctx context.Context, s *peerv1.StateResponse) {
	index := s.GetStanding().GetStartIndex()
	if s.GetStopped() != "" || !r.listed(s.GetId(), s.GetAddress()) {
		return
	}
	forked := r.appliedOther(r.node.files, index, s.GetStanding().GetStartChecksum)
	if term := r.node.raft.CurrentTerm(); r.node.raft.State() == raft.Leader && r.node.raft.LastIndex() < index {
		// A deposed leader may lack a committed entry, but cannot commit another.
		forked = r.node.answerSoon(ctx, r.node.raft.Barrier(changeTimeout)) == nil && r.node.raft.CurrentTerm() == term
	}
	if forked {
		r.fence.NoteFork(index, s.GetAddress())
	}
}
