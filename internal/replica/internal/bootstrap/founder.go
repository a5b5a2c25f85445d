package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// Founder is a node's part in founding a cluster.
type Founder struct {
	Self   *peerv1.Server
	Expect int // the number of founders
	Pledge *Pledge
	Hold   *Hold
	Logger *slog.Logger

	HasCluster func() bool
	AskPledge  func(ctx context.Context, of *peerv1.Server, set *peerv1.Founding) error
	StartLog   func(ctx context.Context, founders []raft.Server) error
}

// Step founds a cluster with the other nodes, if it is this node's turn. It returns what the node
// is waiting for, or "".
func (f *Founder) Step(ctx context.Context, others []*peerv1.StateResponse) string {
	if reason := f.Hold.Reason(); reason != "" {
		return reason
	}
	if own := f.Pledge.Current(); own != nil {
		if own.GetFounder() == f.Self.GetId() {
			return f.found(ctx, own)
		}
		return pledgeText(own)
	}
	if !f.Self.GetVoter() {
		return "a non-voter cannot bootstrap a cluster; the node is waiting to join one"
	}
	founders := []*peerv1.Server{f.Self}
	abstaining := ""
	for _, o := range others {
		if o.GetPledge() != nil || len(o.GetServers()) > 0 { // otherwise there could be two clusters
			return fmt.Sprintf("the node is waiting for the cluster that %s is joining", o.GetAddress())
		}
		if o.GetExpect() == uint32(f.Expect) && !o.GetNonVoter() {
			founders = append(founders, &peerv1.Server{Id: o.GetId(), Address: o.GetAddress(), Voter: true})
		} else if !o.GetNonVoter() {
			abstaining = fmt.Sprintf("; %s is running but does not participate, see its status", o.GetAddress())
		}
	}
	if missing := f.Expect - len(founders); missing > 0 {
		return fmt.Sprintf("the node is waiting for %d more of the %d nodes required to bootstrap the cluster%s", missing, f.Expect, abstaining)
	}
	slices.SortFunc(founders, func(a, b *peerv1.Server) int { return cmp.Compare(a.GetId(), b.GetId()) })
	founders = founders[:f.Expect]
	if founders[0].GetId() != f.Self.GetId() {
		return fmt.Sprintf("the node is waiting for %s to bootstrap the cluster", founders[0].GetAddress())
	}
	set := &peerv1.Founding{Founder: f.Self.GetId(), Servers: founders}
	if err := f.Pledge.Store(set); err != nil {
		return err.Error()
	}
	return f.found(ctx, set)
}

// found asks the founders for their pledges, and starts the log once it has
// all of them.
func (f *Founder) found(ctx context.Context, set *peerv1.Founding) string {
	for _, s := range set.GetServers() {
		if s.GetId() == f.Self.GetId() {
			continue
		}
		if err := f.AskPledge(ctx, s, set); err != nil {
			return fmt.Sprintf("the node is waiting for %s to agree to bootstrap the cluster: %v", s.GetAddress(), err)
		}
	}
	var servers []raft.Server
	for _, s := range set.GetServers() {
		servers = append(servers, raft.Server{ID: raft.ServerID(s.GetId()), Address: raft.ServerAddress(s.GetAddress())})
	}
	err := f.StartLog(ctx, servers)
	if err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
		return fmt.Sprintf("the log could not be initialized: %v", err)
	}
	f.Logger.Info("the cluster was bootstrapped", "founders", len(servers))
	return ""
}

// Answer answers the request of a founder for a pledge.
func (f *Founder) Answer(to string, set *peerv1.Founding) *peerv1.PledgeResponse {
	no := func(format string, args ...any) *peerv1.PledgeResponse {
		return &peerv1.PledgeResponse{Reason: fmt.Sprintf(format, args...), Other: f.Pledge.Current()}
	}
	switch {
	case to != f.Self.GetId() || !slices.ContainsFunc(set.GetServers(), func(s *peerv1.Server) bool { return proto.Equal(s, f.Self) }):
		return no("this node (%s at %s) is not one of the initial members", f.Self.GetId(), f.Self.GetAddress())
	case f.HasCluster():
		return no("this node already belongs to a cluster")
	case len(set.GetServers()) != f.Expect:
		return no("this node expects %d initial members, not %d", f.Expect, len(set.GetServers()))
	}
	if err := f.Pledge.Store(set); err != nil {
		return no("%v", err)
	}
	return &peerv1.PledgeResponse{Agreed: true}
}
