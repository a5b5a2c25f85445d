package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// Each voter probes the leader on the connection that forwarded requests use. If most probes fail,
// the leader steps down. If a voter's probes fail for longer than that takes, the fault is its own.

// probePadding exceeds a jumbo frame, so that a probe fails if large packets are lost.
var probePadding = make([]byte, 9<<10)

// prober is the state of the last probe. It belongs to one goroutine.
type prober struct {
	*progress
	attempt int           // selects the voter that is asked while there is no leader
	probed  uint64        // the term of the leader that was probed; 0 for none
	failing time.Duration // since when; 0 after a success
	suspect error         // why the leader was unreachable, until another voter answers
}

func (p *progress) keepProbing() {
	tick := time.NewTicker(p.config.progressTimeout() / 6)
	defer tick.Stop()
	for last := (prober{progress: p}); ; last.attempt++ {
		select {
		case <-tick.C:
			p.setIsolated(last.probe())
		case <-p.life.servingStopped:
			return
		}
	}
}

// probe returns an error if the other members have a leader that this node cannot use.
func (p *prober) probe() error {
	leader, address := p.node.leader()
	others := slices.DeleteFunc(slices.Clone(p.node.servers()), func(s raft.Server) bool { return s.ID == p.local.id || s.Suffrage != raft.Voter })
	if self, ok := p.node.server(p.local.id); (ok && self.Suffrage != raft.Voter) || leader == string(p.local.id) || len(others) == 0 {
		p.failing = 0
		return nil
	}
	began := p.runTime.Now()
	term := p.node.raft.CurrentTerm()
	if leader == "" {
		other := others[p.attempt%len(others)]
		address = p.node.addressOf(other)
		term = 0
	}
	if term != p.probed {
		p.probed = term
		p.failing = 0
	}
	answer, err := p.send(address, leader != "" && p.failing == 0)
	if err == nil && p.suspect != nil { // this node's calls work, so it may succeed that leader
		p.clearFault(p.suspect)
		p.suspect = nil
	}
	if answer.GetSlowLeader() {
		p.node.diskTester.Start() // later probes tell the leader whether this node could replace it
	}
	current, _ := p.node.leader()
	switch {
	case current != leader: // the result is obsolete
		p.failing = 0
		return nil
	case p.disk.Stall() != nil: // raft cannot follow a leader without the disk, so the network is not to blame
		p.failing = 0
		return nil
	case leader != "" && err == nil:
		p.failing = 0
		p.reachedLeader()
		return nil
	case leader != "" && p.node.leaderless() > p.config.ElectionTimeout: // it is being replaced
		return nil
	case leader != "":
		err = fmt.Errorf("this node cannot exchange large messages with the leader: %w", replicaerr.OfCall(err, address, 0))
	case answer.GetHasLeader():
		err = fmt.Errorf("the member at %s has a leader, which cannot reach this node", address)
	default: // the cluster may have lost its quorum, so the staleness limit decides
		p.failing = 0
		return nil
	}
	if p.failing == 0 {
		p.failing = began
	}
	if p.runTime.Now()-p.failing < p.config.progressTimeout()*7/4 && p.ineligible() == nil {
		return nil
	}
	if leader != "" {
		p.suspect = err
	}
	return err
}

func (p *prober) send(address string, connected bool) (*peerv1.ProbeResponse, error) {
	peer, err := p.config.Network.Peer(address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(p.life.ctx, p.config.progressTimeout()/2)
	defer cancel()
	return peer.Probe(ctx, &peerv1.ProbeRequest{Id: string(p.local.id), Connected: connected, SlowDisk: p.disk.SlowerThan(p.config.slowDisk()), Padding: probePadding})
}

// answerProbe records what a voter reports, and tells it whether there is a leader.
func (p *progress) answerProbe(req *peerv1.ProbeRequest) *peerv1.ProbeResponse {
	sender, member := p.node.server(raft.ServerID(req.GetId()))
	if member {
		p.noteVoter(sender.ID, func(v *voterProgress, now time.Duration) {
			if req.GetConnected() {
				v.probed = now
			}
			if req.GetSlowDisk() {
				v.slowDisk = now
			}
		})
	}
	leader, _ := p.node.leader()
	return &peerv1.ProbeResponse{
		HasLeader:  member && leader != "" && leader != req.GetId(),
		SlowLeader: leader == string(p.local.id) && p.disk.SlowerThan(p.config.slowDisk()),
		Padding:    probePadding,
	}
}

func (p *progress) reachedLeader() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = nil
	if p.fresh.Age() < p.config.progressTimeout() {
		p.stepDowns = 0
	}
}

func (p *progress) clearFault(fault error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if errors.Is(p.fault, fault) {
		p.fault = nil
	}
}

func (p *progress) setIsolated(err error) {
	p.mu.Lock()
	began := err != nil && p.isolated == nil
	p.isolated = err
	if err != nil {
		p.fault = err
		p.faultUntil = p.runTime.Now() + 2*p.config.progressTimeout()
	}
	p.mu.Unlock()
	if began {
		p.config.Logger.Error("the node is not ready: check its firewall and MTU", "reason", err)
	}
}

// disconnected returns why a node that runs cannot keep its data at most maxAge old, or nil.
func (p *progress) disconnected(maxAge time.Duration) error {
	p.mu.Lock()
	isolated := p.isolated
	p.mu.Unlock()
	if isolated != nil {
		return &UnavailableError{Msg: isolated.Error(), RetryAfter: time.Second}
	}
	if age := p.fresh.Age(); maxAge > 0 && age > maxAge {
		return &UnavailableError{Msg: tooOld(age, maxAge), RetryAfter: time.Second}
	}
	return nil
}
