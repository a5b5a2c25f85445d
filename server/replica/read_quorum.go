package replica

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A read is linearizable if a majority of the voters was still in the leader's term after it began,
// because a later leader needs the vote of one of them. Raft's VerifyLeader does not prove that: it
// also counts responses to earlier requests, and those of non-voters.
//
// Invariants:
//
//   - A round counts only responses to heartbeats that were sent after it began. Each round has
//     its own channel for them, which a sender takes before it sends.
//   - Only voters count, each at most once, and only with a response in the leader's term.
//   - A sender never blocks on a round that has ended, because the channel has room for all answers.
//
// This proves only who leads. Replica.confirmed also waits until the commit index is applied.

// termCheck is used by one round at a time.
type termCheck struct {
	term    uint64
	senders map[raft.Server]chan chan<- bool // each holds the latest round that is waiting
	running sync.WaitGroup
}

// heartbeatBackoff keeps reads from dialing a dead voter continuously.
const heartbeatBackoff = 50 * time.Millisecond

var errUnconfirmed = errors.New("no majority of the voters has confirmed the leader")

// confirmTerm returns nil if this node was the only leader at some time during the call.
func (n *node) confirmTerm(ctx context.Context, term uint64) error {
	servers := n.servers()
	n.termCheck.keepSenders(servers)
	answers := make(chan bool, len(servers))
	voters := 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		n.askVoter(s, term, answers)
	}
	majority := voters/2 + 1
	confirmed := 0
	for pending := voters; confirmed < majority; pending-- {
		if confirmed+pending < majority {
			return errUnconfirmed
		}
		select {
		case inTerm := <-answers:
			if inTerm {
				confirmed++
			}
		case <-ctx.Done():
			return errUnconfirmed
		}
	}
	return nil
}

// askVoter has at most one answer sent: whether the voter is in the term. It does not block.
func (n *node) askVoter(voter raft.Server, term uint64, answers chan<- bool) {
	if voter.ID == n.id {
		answers <- n.raft.CurrentTerm() == term
		return
	}
	rounds := n.senderTo(voter, term)
	select {
	case <-rounds: // that round has ended
	default:
	}
	rounds <- answers
}

// senderTo starts new senders in each term, because old ones may be blocked on dead connections.
func (n *node) senderTo(s raft.Server, term uint64) chan chan<- bool {
	c := &n.termCheck
	if c.term != term {
		c.reset(term)
	}
	if c.senders[s] == nil {
		rounds := make(chan chan<- bool, 1)
		c.senders[s] = rounds
		c.running.Go(func() { n.sendHeartbeats(s, term, rounds) })
	}
	return c.senders[s]
}

// keepSenders ends the senders to members that were removed, or have another address or role.
func (c *termCheck) keepSenders(to []raft.Server) {
	for s, rounds := range c.senders {
		if !slices.Contains(to, s) {
			close(rounds)
			delete(c.senders, s)
		}
	}
}

func (c *termCheck) reset(term uint64) {
	for _, rounds := range c.senders {
		close(rounds)
	}
	c.term = term
	c.senders = map[raft.Server]chan chan<- bool{}
}

func (c *termCheck) close() {
	c.reset(0)
	c.running.Wait()
}

// sendHeartbeats sends a new heartbeat for each round, and gives that round the answer.
func (n *node) sendHeartbeats(to raft.Server, term uint64, rounds <-chan chan<- bool) {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.id), Addr: n.link.EncodePeer(n.id, n.link.LocalAddr())}
	for answers := range rounds {
		var response raft.AppendEntriesResponse
		_, err := n.lead() // a former leader must not delay the election
		if err == nil {
			err = n.link.AppendEntries(to.ID, to.Address, &raft.AppendEntriesRequest{RPCHeader: header, Term: term}, &response)
		}
		inTerm := err == nil && response.Term == term
		answers <- inTerm
		if err != nil {
			time.Sleep(heartbeatBackoff)
		}
	}
}
