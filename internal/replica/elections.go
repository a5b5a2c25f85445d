package replica

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/diskwatch"
	"github.com/pemba-authz/pemba/internal/replica/internal/raftfix"
)

// An election takes one sync on the candidate, and then one on each voter. Raft's timer does not
// know that, so with slow disks every election would be abandoned just before its votes arrive. The
// timer therefore includes this member's own sync latency, and grows after each election that
// produced no leader, which covers the latency of the others.
//
// How soon a silent leader is suspected does not change: that is raft's heartbeat timeout.
const (
	maxElectionSync     = 2 * time.Second // a pause of the disk says nothing about its next write
	maxElectionBackoffs = 6
)

// elections paces the elections of one member.
type elections struct {
	config *Config
	local  *localMember
	node   *node
	disk   *diskwatch.Watch
	meters *meters

	campaigns atomic.Int64  // since a leader was last known
	saving    atomic.Uint64 // the term of the vote that is being written; 0 for none
}

// electionTimeout returns the time that a candidate allows for its next election.
func electionTimeout(base, syncLatency time.Duration, campaigns int64) time.Duration {
	timeout := base + 2*min(syncLatency, maxElectionSync)
	for range min(campaigns, maxElectionBackoffs) {
		timeout += timeout / 2
	}
	return timeout.Truncate(base / 8) // so that jitter of the latency reloads nothing
}

// pace must not wait for raft's main loop or the disk.
func (e *elections) pace() {
	if leader, _ := e.node.leader(); leader != "" {
		e.campaigns.Store(0)
	}
	base := e.config.ElectionTimeout
	timeout := max(base, electionTimeout(base, time.Duration(e.meters.logRecent.Load()), e.campaigns.Load()))
	if e.node.raft.ReloadableConfig().ElectionTimeout != timeout {
		_ = e.node.reload(func(c *raft.ReloadableConfig) { c.ElectionTimeout = timeout }) // it is valid, as it is at least base
	}
}

const voteWrites = "the term and vote"

// newVotes returns raft's stable store.
func (e *elections) newVotes(f *files, l *raftTransport) (*raftfix.Votes, error) {
	save := func(v raftfix.Vote) error {
		e.saving.Store(v.VoteTerm)
		defer e.saving.Store(0)
		began := time.Now()
		defer func() { e.meters.syncTook(time.Since(began)) }()
		defer e.disk.Begin(voteWrites)()
		return f.saveVote(v, e.local.version() < formatVoteJournal)
	}
	campaigning := func() []byte {
		if running := l.loop.Raft(); running == nil || running.State() != raft.Candidate {
			return nil
		}
		e.campaigns.Add(1)
		return l.EncodePeer(e.local.id, l.LocalAddr())
	}
	return raftfix.NewVotes(f.stable, save, campaigning)
}
