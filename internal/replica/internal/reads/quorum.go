package reads

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// A read is linearizable if a majority of the voters was still in the leader's term after it began,
// because a later leader needs the vote of one of them. Raft's VerifyLeader does not prove that: it
// also counts responses to earlier requests, and those of non-voters.
//
// A confirmation collects that majority for one batch of reads. It consists of the leader, of the
// member that asks for the read index, and of voters that respond to a heartbeat. With three voters,
// a follower's read therefore needs no heartbeat, and with five it needs one.
//
// Invariants:
//
//   - Only voters of the leader's current configuration count, each at most once, and only in the
//     leader's term. The asker therefore gets no heartbeat if it counts.
//   - The asker has read its term after every read of its batch began (readBarrier.askLeader), and is on
//     the leader's timeline (service.asker). A member that votes for a later leader raises its term
//     first, and the vote is durable, so a restart does not lower it again.
//   - An asker counts only for its own request, which shares its confirmation with no other read.
//   - Only responses to heartbeats that were sent after the confirmation began count. Each
//     confirmation has its own channel for them, which a sender takes before it sends.
//   - No clock takes part in the proof. Time only decides which voters are asked, and when to give up.
//
// This proves only who leads. readBarrier.confirmed also waits until the commit index is applied.

// Asker is the member that has asked for a read index, with its term. The zero value is none.
type Asker struct {
	ID   raft.ServerID
	Term uint64
}

// spareDelay is how long the preferred voters have to respond before the others are asked too.
const spareDelay = 2 * time.Millisecond

var errUnconfirmed = errors.New("no majority of the voters has confirmed the leader")

// QuorumConfig is what a Quorum needs of raft.
type QuorumConfig struct {
	Self    raft.ServerID
	Members func() []raft.Server // of the current configuration
	Term    func() uint64        // the current one
	Timeout time.Duration        // of one confirmation

	// Heartbeat sends one, and reports whether the voter is in that term.
	Heartbeat func(to raft.Server, term uint64) (inTerm bool, err error)
}

// Quorum confirms a leader's term.
type Quorum struct {
	config     QuorumConfig
	heartbeats heartbeats
}

// NewQuorum returns a Quorum that starts its goroutines on demand. The caller must call Close.
func NewQuorum(c QuorumConfig) *Quorum {
	return &Quorum{config: c, heartbeats: heartbeats{send: c.Heartbeat}}
}

// Close fails all confirmations, and waits for the heartbeats in flight.
func (q *Quorum) Close() { q.heartbeats.close() }

// Tracks reports whether the quorum has a goroutine for a member.
func (q *Quorum) Tracks(id raft.ServerID) bool {
	q.heartbeats.mu.Lock()
	defer q.heartbeats.mu.Unlock()
	return slices.ContainsFunc(q.heartbeats.senders, func(s *heartbeatSender) bool { return s.to.ID == id })
}

// Confirm returns nil if this node was the only leader at some time after the reads began.
func (q *Quorum) Confirm(ctx context.Context, term uint64, from Asker) error {
	servers := q.config.Members()
	if q.config.Term() != term {
		return errUnconfirmed
	}
	voters := 0
	confirmed := 0
	var others []raft.Server
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if s.ID == q.config.Self || from == (Asker{s.ID, term}) {
			confirmed++
		} else {
			others = append(others, s)
		}
	}
	missing := voters/2 + 1 - confirmed
	if missing <= 0 {
		return nil
	}
	return awaitHeartbeats(ctx, q.heartbeats.ranked(servers, others, term), missing, q.config.Timeout)
}

// awaitHeartbeats returns nil once the needed number of voters has responded in the leader's term. It
// asks no more than that at first, and the rest if one of those fails or is slow.
func awaitHeartbeats(ctx context.Context, ranked []*heartbeatSender, needed int, timeout time.Duration) error {
	answers := make(chan bool, len(ranked)) // has room for all, so that no sender blocks
	var spare []*heartbeatSender
	for i, s := range ranked {
		if i < needed || s.needsSample() {
			s.ask(answers)
		} else {
			spare = append(spare, s)
		}
	}
	defer func() {
		for _, s := range ranked {
			s.withdraw(answers)
		}
	}()
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	if len(spare) > 0 {
		timer.Reset(spareDelay)
	}
	askSpare := func() {
		for _, s := range spare {
			s.ask(answers)
		}
		spare = nil
		timer.Reset(timeout)
	}
	for pending := len(ranked); needed > 0; {
		if pending < needed {
			return errUnconfirmed
		}
		select {
		case inTerm := <-answers:
			pending--
			if inTerm {
				needed--
			} else if len(spare) > 0 {
				askSpare()
			}
		case <-timer.C:
			if len(spare) == 0 {
				return errUnconfirmed
			}
			askSpare()
		case <-ctx.Done():
			return errUnconfirmed
		}
	}
	return nil
}
