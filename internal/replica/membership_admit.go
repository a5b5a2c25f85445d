package replica

import (
	"context"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// admit adds a node that asks to join, or changes the address of a member.
func (ms *membership) admit(ctx context.Context, req *peerv1.JoinRequest) error {
	if err := ms.life.usable(); err != nil {
		return err
	}
	if !ms.node.established.Load() {
		peer, err := ms.node.toLeader()
		if err != nil || req.GetPassedOn() {
			return errNoLeader(err)
		}
		req.PassedOn = true
		answer, err := peer.Join(ctx, req)
		if err != nil {
			return unreachable(ctx, err, false)
		}
		return faultError(answer.GetFault())
	}
	if err := ms.beginChange(ctx); err != nil {
		return err
	}
	defer ms.endChange()
	return ms.add(ctx, req)
}

func (ms *membership) add(ctx context.Context, req *peerv1.JoinRequest) error {
	id := raft.ServerID(req.GetServer().GetId())
	address := raft.ServerAddress(req.GetServer().GetAddress())
	ours := *ms.local.timeline.Load()
	theirs := timeline.Of(req)
	version := ms.local.version()
	switch {
	case id == "" || address == "":
		return replicaerr.Refuse(ClusterInvalid, "a joining node must have an id and an address")
	case theirs.Cluster != 0 && theirs != ours:
		ms.life.fence.StopIfSuperseded(theirs)
		return otherTimeline(theirs, ours)
	case int(req.GetMaxFormat()) < version || int(req.GetMinFormat()) > version:
		return replicaerr.Refuse(ClusterState, "the cluster has version %d, but the node supports %d to %d: run a compatible version of pemba", version, req.GetMinFormat(), req.GetMaxFormat())
	case slices.Contains(ms.settings().removed, string(id)):
		return replicaerr.Refuse(ClusterRemoved, "the node was removed from the cluster; move its data directory aside to let it join again")
	}
	known, ok := ms.node.server(id)
	if ok && known.Address == address {
		return nil
	}
	there, err := ms.peers.askOne(ctx, string(address), nil)
	if err != nil || there.GetId() != string(id) {
		return replicaerr.Refuse(ClusterInvalid, "the leader cannot reach the node at %s, its advertised address; advertise one that the other members can reach", address)
	}
	if err := ms.freeAddress(id, address, theirs.Cluster == 0); err != nil {
		return err
	}
	ms.logger.Info("adding a member or updating its address", "member", id, "address", address)
	if ok && known.Suffrage == raft.Voter {
		return ms.changed(ms.node.raft.AddVoter(id, address, 0, changeTimeout))
	}
	return ms.changed(ms.node.raft.AddNonvoter(id, address, 0, changeTimeout))
}

// freeAddress takes an address from its previous member, so that another one can
// have it. If the new member is a fresh node, it has replaced the machine or disk
// of the previous one, which is removed, unless that has answered from another
// address. Members that come back with their data may have exchanged addresses.
// Then the previous member stays, and will report its new address.
func (ms *membership) freeAddress(id raft.ServerID, address raft.ServerAddress, fresh bool) error {
	for _, s := range ms.node.servers() {
		if s.Address != address || s.ID == id {
			continue
		}
		if fresh && s.ID != ms.local.id && ms.node.link.places.of(s.ID, address) == address {
			return ms.drop(s.ID)
		}
		if s.Suffrage == raft.Voter {
			return ms.changed(ms.node.raft.AddVoter(s.ID, nowhereOf(s.ID), 0, changeTimeout))
		}
		return ms.changed(ms.node.raft.AddNonvoter(s.ID, nowhereOf(s.ID), 0, changeTimeout))
	}
	return nil
}
