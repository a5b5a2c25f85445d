package replica

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A new member serves reads as soon as it has the data, but the cluster tolerates no more
// failures until the member's promotion is committed. This file tells the two states apart.

// AwaitsVote returns an error while this node is meant to vote, but its promotion is not
// committed. Read replicas and demoted members await nothing. It never blocks.
func (r *Replica) AwaitsVote() error {
	if r.node.hasCommittedVote() || !r.survey.meantToVote(string(r.id), r.config.NonVoter) {
		return nil
	}
	message := "the node has no vote yet; it is promoted once it has been healthy for " +
		r.machine.settings().autopilot.withDefaults().Stabilization.String() +
		", unless its disk is nearly full: see `pemba cluster status`"
	return &UnavailableError{Msg: message, RetryAfter: time.Second}
}

// meantToVote reports whether a member is neither a read replica by its flag nor demoted.
func (sv *survey) meantToVote(id string, nonVoter bool) bool {
	return !nonVoter && !slices.Contains(sv.settings().held, id)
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

// membershipLog records the index of the newest membership that is appended to the log.
type membershipLog struct {
	raft.LogStore
	newest *atomic.Uint64
}

// StoreLog implements raft.LogStore.
func (l *membershipLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *membershipLog) StoreLogs(entries []*raft.Log) error {
	for _, entry := range entries {
		if entry.Type == raft.LogConfiguration {
			l.newest.Store(entry.Index)
		}
	}
	return l.LogStore.StoreLogs(entries)
}

// markAwaitedVotes sets AwaitsVote. A promotion counts once it is in the log of every healthy
// voter, because a voter that lacks it would not elect the new one.
func (sv *survey) markAwaitedVotes(members []Member) {
	for i := range members {
		m := &members[i]
		if !m.Reachable || !sv.meantToVote(m.ID, m.nonVoter) {
			continue
		}
		m.AwaitsVote = !m.Voter || slices.ContainsFunc(members, func(other Member) bool {
			return other.Voter && other.Healthy && !slices.Contains(other.voters, m.ID)
		})
	}
}
