package replica

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// Remove removes a member from the cluster. It refuses if no healthy majority would
// be left, unless force is set. The removed node cannot come back before its data
// directory is emptied.
//
// Remove and the other changes can be called on any member, and repeated. They
// return a *ClusterError, an *UnavailableError or the error of ctx.
func (r *Replica) Remove(ctx context.Context, id string, force bool) error {
	return r.membership.request(ctx, &peerv1.ChangeRequest{What: &peerv1.ChangeRequest_Remove{Remove: &peerv1.Remove{Id: id, Force: force}}})
}

// Promote gives a member a vote.
func (r *Replica) Promote(ctx context.Context, id string) error {
	return r.membership.request(ctx, &peerv1.ChangeRequest{What: &peerv1.ChangeRequest_Promote{Promote: id}})
}

// Demote takes a member's vote away. It remains a read replica until it is
// promoted.
func (r *Replica) Demote(ctx context.Context, id string) error {
	return r.membership.request(ctx, &peerv1.ChangeRequest{What: &peerv1.ChangeRequest_Demote{Demote: id}})
}

// TransferLeader transfers leadership to a voter; "" means the most up-to-date one.
// It returns the new leader, "" if that is not known in time.
func (r *Replica) TransferLeader(ctx context.Context, to string) (leader string, err error) {
	term := r.node.raft.CurrentTerm()
	if err := r.membership.request(ctx, &peerv1.ChangeRequest{What: &peerv1.ChangeRequest_Transfer{Transfer: to}}); err != nil {
		return "", err
	}
	return r.membership.successor(ctx, term, to), nil
}

// SetAutopilot replaces the settings of the autopilot.
func (r *Replica) SetAutopilot(ctx context.Context, a Autopilot) error {
	if a.CleanupDeadAfter < 0 || a.MinQuorum < 0 || a.Stabilization < 0 || a.MaxLastContact < 0 {
		return replicaerr.Refuse(ClusterInvalid, "the settings %+v must not be negative", a)
	}
	return r.membership.request(ctx, &peerv1.ChangeRequest{What: &peerv1.ChangeRequest_Autopilot{Autopilot: &peerv1.Autopilot{
		CleanupDeadAfter: int64(a.CleanupDeadAfter), MinQuorum: int64(a.MinQuorum), Stabilization: int64(a.Stabilization),
		MaxTrailing: a.MaxTrailing, MaxLastContact: int64(a.MaxLastContact),
	}}})
}

// Join makes this node, which has no cluster yet, join the cluster of a member at
// one of the addresses. It returns when this node was added.
func (r *Replica) Join(ctx context.Context, addresses []string) error {
	return r.discovery.joinAt(ctx, addresses)
}

// Cluster asks every member for its state. Members that do not answer in time are
// marked as unreachable. It returns ErrClosed or the error of ctx.
func (r *Replica) Cluster(ctx context.Context) (*Cluster, error) {
	c, err := r.survey.cluster(ctx)
	if c == nil {
		return nil, err
	}
	if strangers := r.discovery.strangers.Load(); strangers != nil {
		c.Strangers = *strangers
	}
	return c, err
}

// Drain transfers leadership, and marks the node as not ready. The node serves
// requests until Close. It returns an error if no other member could take over.
func (r *Replica) Drain(ctx context.Context) error {
	r.draining.Store(true)
	if r.node.raft.State() != raft.Leader || r.node.voters() < 2 {
		return nil
	}
	return r.membership.handOverLeadership(ctx)
}
