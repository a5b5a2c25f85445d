package replica

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
)

// The old leader and its followers learn of the new leader with the first entries
// that it sends.
const (
	successorWait  = 5 * time.Second
	successorEvery = 10 * time.Millisecond
)

// transfer transfers leadership to a member; "" means the best successor.
func (ms *membership) transfer(ctx context.Context, to raft.ServerID) error {
	if to == ms.local.id {
		return nil
	}
	if to == "" {
		if ms.node.voters() == 1 {
			return replicaerr.Refuse(ClusterState, "there is no other voter to transfer leadership to")
		}
		heir, err := ms.bestSuccessor(ctx)
		if err != nil {
			return err
		}
		if heir.ID == "" {
			return replicaerr.Refuse(ClusterState, "every other voter is draining or unreachable: to transfer leadership anyway, name the member")
		}
		return ms.transferred(ms.node.raft.LeadershipTransferToServer(heir.ID, heir.Address))
	}
	server, ok := ms.node.server(to)
	switch {
	case !ok:
		return errNoMember(to)
	case server.Suffrage != raft.Voter:
		return replicaerr.Refuse(ClusterState, "%s is not a voter, so it cannot become leader; promote it first", to)
	}
	if err := ms.checkSuccessorClock(ctx, server); err != nil {
		return err
	}
	return ms.transferred(ms.node.raft.LeadershipTransferToServer(to, server.Address))
}

// checkSuccessorClock refuses to transfer leadership to a member whose clock is disputed.
func (ms *membership) checkSuccessorClock(ctx context.Context, s raft.Server) error {
	if m, _ := ms.survey.askMember(ctx, s, nil); m.clockFault != "" {
		return replicaerr.Refuse(ClusterState, "%s cannot lead: %s", s.ID, m.clockFault)
	}
	return nil
}

// bestSuccessor returns the best voter to take over leadership: it must answer and
// not be draining, and should be healthy and up to date. There may be none.
func (ms *membership) bestSuccessor(ctx context.Context) (raft.Server, error) {
	seen, err := ms.survey.cluster(ctx)
	if err != nil {
		return raft.Server{}, err
	}
	var best *Member
	for i := range seen.Members {
		m := &seen.Members[i]
		if m.Self || !m.Voter || !m.Reachable || m.Stopped || m.Draining || m.clockFault != "" {
			continue
		}
		if best == nil || (m.Healthy && !best.Healthy) || (m.Healthy == best.Healthy && m.LastIndex > best.LastIndex) {
			best = m
		}
	}
	if best == nil {
		return raft.Server{}, nil
	}
	return raft.Server{ID: raft.ServerID(best.ID), Address: raft.ServerAddress(best.Address)}, nil
}

// handOverLeadership transfers leadership because this node is about to stop: to
// the best successor or, if there is none, to the most up-to-date voter.
func (ms *membership) handOverLeadership(ctx context.Context) error {
	var err error
	if heir, fault := ms.bestSuccessor(ctx); fault == nil && heir.ID != "" {
		err = ms.transferred(ms.node.raft.LeadershipTransferToServer(heir.ID, heir.Address))
	} else {
		err = ms.transferred(ms.node.raft.LeadershipTransfer())
	}
	if errors.Is(err, raft.ErrNotLeader) { // another member leads already
		return nil
	}
	return err
}

func (ms *membership) transferred(f raft.Future) error {
	err := ms.node.answerSoon(ms.life.ctx, f)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errDiskHangs):
		return &UnavailableError{Msg: "the leader's disk is stalled; the other members will elect a new leader automatically", RetryAfter: time.Second}
	case errors.Is(err, raft.ErrNotLeader): // it has gone, but this node has not noticed yet
		return refusedByLog(err)
	}
	return replicaerr.Refuse(ClusterState, "leadership was not transferred: %v", err)
}

// successor waits until the given member leads, or any member in a later term.
func (ms *membership) successor(ctx context.Context, term uint64, to string) string {
	ctx, cancel := context.WithTimeout(ctx, successorWait)
	defer cancel()
	tick := time.NewTicker(successorEvery)
	defer tick.Stop()
	for {
		if id, _ := ms.node.leader(); id != "" && (id == to || ms.node.raft.CurrentTerm() > term) {
			return id
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ""
		case <-ms.life.stop:
			return ""
		}
	}
}

// stepDownDamaged transfers leadership, if another member can take it.
func (ms *membership) stepDownDamaged() {
	if ms.node.raft.State() != raft.Leader || ms.node.voters() < 2 {
		return
	}
	if err := ms.handOverLeadership(ms.life.ctx); err != nil {
		ms.life.complain("a node with damaged data could not transfer leadership; retrying", "error", err)
	}
}
