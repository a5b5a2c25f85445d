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
