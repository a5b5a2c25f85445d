package replica

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

const (
	joinTimeout   = 10 * time.Second
	changeTimeout = 5 * time.Second // for an entry that changes the membership
)

// membership changes the members, their votes and their settings, and transfers the leadership.
//
// The leader makes a change only between beginChange and endChange, so each change is validated
// against the result of the previous one. It may survey the members and propose commands meanwhile.
type membership struct {
	logger   *slog.Logger
	life     *lifecycle
	local    *localMember
	node     *node
	peers    *peers
	survey   *survey
	settings func() settings
	propose  func(context.Context, *command) (*applied, error)

	changeLock chan struct{} // a channel, so that waiting for it can end
}

// beginChange waits until no other change is in progress.
func (ms *membership) beginChange(ctx context.Context) error {
	select {
	case ms.changeLock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-ms.life.stop:
		return ErrClosed
	}
}

func (ms *membership) endChange() { <-ms.changeLock }

// request makes the leader carry out a change. It can be called on any member.
func (ms *membership) request(ctx context.Context, req *peerv1.ChangeRequest) error {
	began := time.Now()
	for {
		err := ms.changeOnce(ctx, req)
		var gone *UnavailableError
		if err == nil || !errors.As(err, &gone) || time.Since(began) >= ms.node.leaderPatience() || ms.life.usable() != nil {
			return err
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return err
		case <-ms.life.stop:
			return ErrClosed
		}
	}
}

func (ms *membership) changeOnce(ctx context.Context, req *peerv1.ChangeRequest) error {
	if err := ms.life.usable(); err != nil {
		return err
	}
	if ms.node.established.Load() {
		return ms.change(ctx, req)
	}
	peer, err := ms.node.toLeader()
	if err != nil {
		return err
	}
	answer, err := peer.Change(ctx, req)
	if err != nil {
		return unreachable(ctx, err, false)
	}
	return faultError(answer.GetFault())
}

// change carries out a change on the leader, one at a time.
func (ms *membership) change(ctx context.Context, req *peerv1.ChangeRequest) error {
	if err := ms.beginChange(ctx); err != nil {
		return err
	}
	defer ms.endChange()
	if !ms.node.established.Load() {
		return refusedByLog(raft.ErrNotLeader)
	}
	switch what := req.GetWhat().(type) {
	case *peerv1.ChangeRequest_Remove:
		return ms.remove(ctx, raft.ServerID(what.Remove.GetId()), what.Remove.GetForce())
	case *peerv1.ChangeRequest_Promote:
		return ms.promote(ctx, raft.ServerID(what.Promote))
	case *peerv1.ChangeRequest_Demote:
		return ms.demote(ctx, raft.ServerID(what.Demote))
	case *peerv1.ChangeRequest_Transfer:
		return ms.transfer(ctx, raft.ServerID(what.Transfer))
	case *peerv1.ChangeRequest_Autopilot:
		a := what.Autopilot
		return ms.set(ctx, func(s settings) settings {
			s.autopilot = Autopilot{
				CleanupDeadAfter: time.Duration(a.GetCleanupDeadAfter()), MinQuorum: int(a.GetMinQuorum()),
				Stabilization: time.Duration(a.GetStabilization()), MaxTrailing: a.GetMaxTrailing(), MaxLastContact: time.Duration(a.GetMaxLastContact()),
			}
			return s
		})
	}
	return replicaerr.Refuse(ClusterInvalid, "the leader does not support this change; run the same version on all members")
}

// set replaces the settings. It is called on the leader, between beginChange and
// endChange.
func (ms *membership) set(ctx context.Context, change func(settings) settings) error {
	if ms.local.version() < 2 {
		return replicaerr.Refuse(ClusterState, "the cluster has version %d and does not support settings; upgrade all members first", ms.local.version())
	}
	a, err := ms.propose(ctx, &command{kind: kindSettings, settings: change(ms.settings())})
	if err != nil {
		return err
	}
	return a.refusal
}

func errNoMember(id raft.ServerID) error {
	return replicaerr.Refuse(ClusterNoMember, "the cluster has no member %q; `pemba cluster members` lists them", id)
}

// remove removes a member. If that is the leader, it transfers leadership first.
func (ms *membership) remove(ctx context.Context, id raft.ServerID, force bool) error {
	server, ok := ms.node.server(id)
	switch {
	case !ok && slices.Contains(ms.settings().removed, string(id)):
		return nil
	case !ok:
		return errNoMember(id)
	}
	if err := ms.takeVote(ctx, server, force); err != nil {
		return err
	}
	if ms.local.version() >= 2 {
		if err := ms.set(ctx, func(s settings) settings { return s.remove(string(id)) }); err != nil {
			return err
		}
	}
	return ms.drop(id)
}

// drop removes a member that may come back.
func (ms *membership) drop(id raft.ServerID) error {
	return ms.changed(ms.node.raft.RemoveServer(id, 0, changeTimeout))
}

// changed waits for a change of the membership.
func (ms *membership) changed(f raft.IndexFuture) error {
	err := ms.node.answer(f)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrLeadershipTransferInProgress),
		errors.Is(err, raft.ErrEnqueueTimeout), errors.Is(err, raft.ErrRaftShutdown):
		return refusedByLog(err)
	}
	return replicaerr.Refuse(ClusterState, "the membership was not changed: %v", err)
}
