package replica

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/diskwatch"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// errDiskHangs is the error for callers that wait for the log when the disk starts
// to hang.
var errDiskHangs = errors.New("this node's disk is stalled")

// DiskStalled returns an error if a write to the disk has taken too long. Close would wait for that
// write. It never blocks.
func (r *Replica) DiskStalled() error { return r.disk.Err() }

// DiskHangs is DiskStalled for readiness: it returns nil while the other voters cannot work without
// this node. It never blocks.
func (r *Replica) DiskHangs() error {
	if stall := r.DiskStalled(); stall == nil || r.node.alone() {
		return stall
	}
	return r.node.stalls.Withdrawn()
}

// stuck returns an error if this node leads but cannot write, because its disk
// hangs.
func (r *Replica) stuck() error {
	if !r.node.established.Load() {
		return nil
	}
	return r.DiskStalled()
}

func (r *Replica) newStallHandler(members func() []raft.Server) *diskwatch.StallHandler {
	c := &r.config
	return &diskwatch.StallHandler{
		Disk: r.disk, Self: r.id, Members: members, Test: r.testVoter, Logger: c.Logger, Exit: r.fail,
		Exits:   c.DiskStallExit > 0,
		Grace:   c.DiskStallExit - c.DiskStall,
		Timeout: max(c.DiskStall, c.progressTimeout()),
	}
}

// testVoter implements diskwatch.StallHandler.Test.
func (r *Replica) testVoter(ctx context.Context, voter raft.Server) (leader raft.ServerID, passed bool) {
	peer, err := r.config.Network.Peer(r.node.addressOf(voter))
	if err != nil {
		return "", false
	}
	state, err := peer.State(ctx, &peerv1.StateRequest{TestDisk: true})
	if err != nil || state.GetId() != string(voter.ID) || state.GetDiskStallMs() > 0 {
		return "", false
	}
	return raft.ServerID(state.GetLeader()), state.GetDiskTested()
}
