package replica

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A read is linearizable if a majority of the voters was still in the leader's term after it began,
// because a later leader needs the vote of one of them. So each round sends new heartbeats, and
// counts only their responses. Raft's VerifyLeader also counts earlier ones, and non-voters.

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
	answers, voters := make(chan bool, len(servers)), 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		if voters++; s.ID == n.id {
			answers <- n.raft.CurrentTerm() == term
			continue
		}
		rounds := n.senderTo(s, term)
		select {
		case <-rounds: // that round has ended
		default:
		}
		rounds <- answers
	}
	for confirmed, pending := 0, voters; confirmed <= voters/2; pending-- {
		if confirmed+pending <= voters/2 {
			return errUnconfirmed
		}
		select {
		case ok := <-answers:
			if ok {
				confirmed++
			}
		case <-ctx.Done():
			return errUnconfirmed
		}
	}
	return nil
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

func (c *termCheck) reset(term uint64) {
	for _, rounds := range c.senders {
		close(rounds)
	}
	c.term, c.senders = term, map[raft.Server]chan chan<- bool{}
}

func (c *termCheck) close() {
	c.reset(0)
	c.running.Wait()
}

func (n *node) sendHeartbeats(to raft.Server, term uint64, rounds <-chan chan<- bool) {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.id), Addr: n.link.EncodePeer(n.id, n.link.LocalAddr())}
	for answers := range rounds {
		var response raft.AppendEntriesResponse
		_, err := n.lead() // a former leader must not delay the election
		if err == nil {
			err = n.link.AppendEntries(to.ID, to.Address, &raft.AppendEntriesRequest{RPCHeader: header, Term: term}, &response)
		}
		if answers <- err == nil && response.Term == term; err != nil {
			time.Sleep(heartbeatBackoff)
		}
	}
}
