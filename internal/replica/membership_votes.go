package replica

import (
	"context"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
)

// takeVote refuses to take a vote that the cluster needs. If the vote is that of
// this node, it transfers leadership first, and the request is repeated there.
func (ms *membership) takeVote(ctx context.Context, server raft.Server, force bool) error {
	if server.Suffrage == raft.Voter {
		if ms.node.voters() == 1 {
			return replicaerr.Refuse(ClusterState, "%s is the only voter, and the cluster needs one: promote another member first", server.ID)
		}
		if !force {
			if err := ms.requireOtherVotes(ctx, server.ID); err != nil {
				return err
			}
		}
	}
	if server.ID != ms.local.id {
		return nil
	}
	if err := ms.handOverLeadership(ctx); err != nil {
		return err
	}
	return refusedByLog(raft.ErrNotLeader)
}

// requireOtherVotes returns an error if the cluster needs the vote of a member.
func (ms *membership) requireOtherVotes(ctx context.Context, id raft.ServerID) error {
	seen, err := ms.survey.cluster(ctx)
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
func (ms *membership) promote(ctx context.Context, id raft.ServerID) error {
	server, ok := ms.node.server(id)
	if !ok {
		return errNoMember(id)
	}
	if server.Suffrage != raft.Voter {
		if err := ms.requireFitForVote(ctx, id); err != nil {
			return err
		}
	}
	if slices.Contains(ms.settings().held, string(id)) {
		if err := ms.set(ctx, func(s settings) settings { return s.hold(string(id), false) }); err != nil {
			return err
		}
	}
	if server.Suffrage == raft.Voter {
		return nil
	}
	return ms.changed(ms.node.raft.AddVoter(id, server.Address, 0, changeTimeout))
}

// requireFitForVote returns an error if a member should not get a vote. One that
// does not answer or is behind raises the majority that is needed without helping
// to reach it, and one with a full disk stops all writes.
func (ms *membership) requireFitForVote(ctx context.Context, id raft.ServerID) error {
	seen, err := ms.survey.cluster(ctx)
	if err != nil {
		return err
	}
	voters := 1
	reason := "its health is unknown"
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
func (ms *membership) demote(ctx context.Context, id raft.ServerID) error {
	server, ok := ms.node.server(id)
	if !ok {
		return errNoMember(id)
	}
	if err := ms.takeVote(ctx, server, false); err != nil {
		return err
	}
	if err := ms.set(ctx, func(s settings) settings { return s.hold(string(id), true) }); err != nil {
		return err
	}
	if server.Suffrage != raft.Voter {
		return nil
	}
	return ms.changed(ms.node.raft.DemoteVoter(id, 0, changeTimeout))
}
