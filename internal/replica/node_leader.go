package replica

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/reads"
	"github.com/pemba-authz/pemba/internal/store"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// leader returns the member that leads, as far as this node knows.
func (n *node) leader() (id, address string) {
	at, name := n.raft.LeaderWithID()
	return string(name), string(at)
}

// toLeader returns a client for the leader.
func (n *node) toLeader() (peerv1.PeerServiceClient, error) {
	id, address := n.leader()
	switch {
	case id == "":
		return nil, errNoLeader(nil)
	case id == string(n.id): // it is not established yet
		return nil, errNoLeader(nil)
	}
	peer, err := n.config.Network.Peer(address)
	if err != nil {
		return nil, errNoLeader(err)
	}
	return peer, nil
}

// lastContact returns how long ago this node heard from a leader; -1 ms for never.
func (n *node) lastContact() time.Duration {
	if n.raft.State() == raft.Leader {
		return 0
	}
	last := n.raft.LastContact()
	if last.IsZero() {
		return -time.Millisecond
	}
	return max(0, time.Since(last))
}

// leaderless returns how long this node has not heard from a leader.
func (n *node) leaderless() time.Duration {
	if silent := n.lastContact(); silent >= 0 {
		return silent
	}
	return n.elapsed.Now()
}

// leaderPatience is how long a request waits for a leader: until an election that
// started when the last leader fell silent should have ended. If that was long ago,
// nobody knows when there will be a leader, so the request fails almost at once.
func (n *node) leaderPatience() time.Duration {
	usual := min(retryFor, max(4*n.config.ElectionTimeout, leastPatience))
	return max(usual-n.leaderless(), n.config.ElectionTimeout)
}

// leastPatience allows for elections on busy machines.
const leastPatience = 5 * time.Second

// errNoLeader is the error for reads and writes while there is no leader.
func errNoLeader(err error) *UnavailableError {
	return &UnavailableError{Msg: "the cluster has no leader at the moment", RetryAfter: 100 * time.Millisecond, Err: err}
}

// lead returns the head if this node leads. It compares the term, because a node
// that lost leadership and regained it has to be established again, and may not
// have noticed yet.
func (n *node) lead() (store.Revision, error) {
	head := n.head()
	if !n.established.Load() || n.raft.State() != raft.Leader || n.raft.CurrentTerm() != n.term.Load() {
		return 0, errNoLeader(nil)
	}
	return head, nil
}

// addressOf returns the address at which a member last answered.
func (n *node) addressOf(s raft.Server) string { return string(n.link.places.of(s.ID, s.Address)) }

// effective returns the last entry up to an index that the machine applies; 0 if a
// snapshot has replaced it, which only contains applied entries.
func (n *node) effective(index uint64) (uint64, error) {
	for ; index > 0; index-- {
		var l raft.Log
		err := n.files.logs.GetLog(index, &l)
		switch {
		case errors.Is(err, raft.ErrLogNotFound):
			return 0, nil
		case err != nil:
			return 0, err
		case l.Type == raft.LogCommand || l.Type == raft.LogConfiguration:
			return index, nil
		}
	}
	return 0, nil
}

func (n *node) newQuorum(c *Config) *reads.Quorum {
	return reads.NewQuorum(reads.QuorumConfig{
		Self: n.id, Members: n.servers, Timeout: c.confirmTimeout(), Heartbeat: n.sendHeartbeat,
		Term: func() uint64 { return n.raft.CurrentTerm() },
	})
}

// sendHeartbeat reports whether a voter is in a term of this leader.
func (n *node) sendHeartbeat(to raft.Server, term uint64) (bool, error) {
	if _, err := n.lead(); err != nil { // a former leader must not delay the election
		return false, err
	}
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.id), Addr: n.link.EncodePeer(n.id, n.link.LocalAddr())}
	var response raft.AppendEntriesResponse
	err := n.link.AppendEntries(to.ID, to.Address, &raft.AppendEntriesRequest{RPCHeader: header, Term: term}, &response)
	return err == nil && response.Term == term, err
}
