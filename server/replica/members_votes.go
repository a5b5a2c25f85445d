package replica

import (
	"context"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/server/replica/internal/replicaerr"
)

// takeVote refuses to take a vote that the cluster needs. If the vote is that of
// this node, it transfers leadership first, and the request is repeated there.
func (r *Replica) takeVote(ctx context.Context, server raft.Server, force bool) error {
	if server.Suffrage == raft.Voter {
		if r.node.voters() == 1 {
			return replicaerr.Refuse(ClusterState, "%s is the only voter, and the cluster needs one: promote another member first", server.ID)
		}
		if !force {
			if err := r.requireOtherVotes(ctx, server.ID); err != nil {
				return err
			}
		}
	}
	if server.ID != r.id {
		return nil
	}
	if err := r.handOverLeadership(ctx); err != nil {
		return err
	}
	return refusedByLog(raft.ErrNotLeader)
}

// requireOtherVotes returns an error if the cluster needs the vote of a member.
func (r *Replica) requireOtherVotes(ctx context.Context, id raft.ServerID) error {
	seen, err := r.survey.cluster(ctx)
	if err != nil {
		return err
	}
	voters, healthy := 0, 0
	for _, m := range seen.Members {
		if m.Voter && m.ID != string(id) {
			voters++
			if m.Healthy {
				healthy++
			}
		}
	}
	if quorum := voters/2 + 1; healthy < quorum {
		return replicaerr.Refuse(ClusterState, "without %s there are %d voters, with a quorum of %d and only %d healthy: writes would fail; restore the other members first, or remove those that are permanently lost", id, voters, quorum, healthy)
	}
	return nil
}

// promote gives a member a vote, and undoes an earlier demotion.
func (r *Replica) promote(ctx context.Context, id raft.ServerID) error {
	server, ok := r.node.server(id)
	if !ok {
		return r.noMember(id)
	}
	if server.Suffrage != raft.Voter {
		if err := r.requireFitForVote(ctx, id); err != nil {
			return err
		}
	}
	if slices.Contains(r.machine.settings().held, string(id)) {
		if err := r.set(ctx, func(s settings) settings { return s.hold(string(id), false) }); err != nil {
			return err
		}
	}
	if server.Suffrage == raft.Voter {
		return nil
	}
	return r.changed(r.node.raft.AddVoter(id, server.Address, 0, changeTimeout))
}

// requireFitForVote returns an error if a member should not get a vote. One that
// does not answer or is behind raises the majority that is needed without helping
// to reach it, and one with a full disk stops all writes.
func (r *Replica) requireFitForVote(ctx context.Context, id raft.ServerID) error {
	seen, err := r.survey.cluster(ctx)
	if err != nil {
		return err
	}
	voters, reason := 1, "its health is unknown"
	for i := range seen.Members {
		m := &seen.Members[i]
		if m.Voter {
			voters++
		}
		switch {
		case m.ID != string(id):
		case m.NearlyFull:
			reason = "its disk is nearly full, and writes require free space on every voter"
		default:
			reason = m.Reason
		}
	}
	if reason == "" {
		return nil
	}
	return replicaerr.Refuse(ClusterState, "%s cannot be promoted: %s. There would be %d voters, with a quorum of %d: repair it first, or remove it", id, reason, voters, voters/2+1)
}

// demote takes a member's vote away, and keeps the autopilot from giving it back.
func (r *Replica) demote(ctx context.Context, id raft.ServerID) error {
	server, ok := r.node.server(id)
	if !ok {
		return r.noMember(id)
	}
	if err := r.takeVote(ctx, server, false); err != nil {
		return err
	}
	if err := r.set(ctx, func(s settings) settings { return s.hold(string(id), true) }); err != nil {
		return err
	}
	if server.Suffrage != raft.Voter {
		return nil
	}
	return r.changed(r.node.raft.DemoteVoter(id, 0, changeTimeout))
}
