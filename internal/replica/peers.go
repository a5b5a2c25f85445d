package replica

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	"github.com/pemba-authz/pemba/internal/replica/internal/retention"
	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// peers calls other nodes. Every answer is also evidence: it goes to the timelineWatch and the
// retention, and ask also updates the members' addresses. It has no state.
type peers struct {
	config    *Config
	life      *lifecycle
	local     *localMember
	node      *node
	timelines *timelineWatch
	retention *retention.Policy
}

// ask asks the nodes at the addresses, except this one, for their state, and tells
// them the timeline of this node. silent says why others did not answer.
func (p *peers) ask(ctx context.Context, addresses []string) (all []*peerv1.StateResponse, silent []string) {
	answers := make([]*peerv1.StateResponse, len(addresses))
	errs := make([]error, len(addresses))
	var asked sync.WaitGroup
	for i, address := range addresses {
		asked.Go(func() { answers[i], errs[i] = p.askOne(ctx, address, p.epochBeat()) })
	}
	asked.Wait()
	byID := map[string]*peerv1.StateResponse{}
	for i, s := range answers {
		switch {
		case errs[i] != nil:
			silent = append(silent, errs[i].Error())
		case s.GetId() != string(p.local.id):
			byID[s.GetId()] = s
			if ours := *p.local.timeline.Load(); ours.Cluster != 0 && timeline.Of(s) == ours {
				p.node.link.places.heard(raft.ServerID(s.GetId()), raft.ServerAddress(s.GetAddress()))
			}
		}
	}
	for _, s := range byID {
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b *peerv1.StateResponse) int { return cmp.Compare(a.GetId(), b.GetId()) })
	return all, silent
}

// askOne asks the node at one address. A beat gets the ancestry and standing of this node.
func (p *peers) askOne(ctx context.Context, address string, beat *peerv1.Beat) (*peerv1.StateResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	peer, err := p.config.Network.Peer(address)
	if err != nil {
		return nil, err
	}
	if beat != nil {
		h := p.local.timeline.Load()
		beat = proto.CloneOf(beat) // several calls share it
		beat.Epoch = h.LegacyEpoch()
		beat.History = h.Message()
		beat.Standing = p.timelines.standing()
	}
	answer, err := peer.State(ctx, &peerv1.StateRequest{Beat: beat})
	if err == nil {
		p.noteAnswer(answer)
	}
	return answer, replicaerr.OfCall(err, address, findTimeout)
}

// noteAnswer checks the timeline of a node that has answered.
func (p *peers) noteAnswer(s *peerv1.StateResponse) {
	theirs := timeline.Of(s)
	p.timelines.meet(s.GetId(), timeline.Side{Timeline: theirs, Standing: s.GetStanding()}, p.timelines.arriving())
	if theirs.Cluster != 0 && theirs == *p.local.timeline.Load() {
		p.timelines.noteProgress(s)
		p.retention.Adopt(s.GetId(), retentionOf(s))
	}
}

// epochBeat tells other nodes which timeline this node has. Its term is 0, because
// it says nothing about a leader's progress.
func (p *peers) epochBeat() *peerv1.Beat {
	h := p.local.timeline.Load()
	if h.Cluster == 0 {
		return nil
	}
	return &peerv1.Beat{Leader: string(p.local.id), Cluster: h.Cluster, Epoch: h.Epoch}
}

func (p *peers) askToJoin(ctx context.Context, address string, req *peerv1.JoinRequest) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	peer, err := p.config.Network.Peer(address)
	if err != nil {
		return err
	}
	answer, err := peer.Join(ctx, req)
	if err != nil {
		return replicaerr.OfCall(err, address, joinTimeout)
	}
	return faultError(answer.GetFault())
}

func (p *peers) askPledge(ctx context.Context, s *peerv1.Server, set *peerv1.Founding) error {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	peer, err := p.config.Network.Peer(s.GetAddress())
	if err != nil {
		return err
	}
	answer, err := peer.Pledge(ctx, &peerv1.PledgeRequest{Founding: set, To: s.GetId()})
	if err != nil {
		return replicaerr.OfCall(err, s.GetAddress(), findTimeout)
	}
	if !answer.GetAgreed() {
		return errors.New(answer.GetReason())
	}
	return nil
}
