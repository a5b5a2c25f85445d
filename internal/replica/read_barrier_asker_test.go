package replica

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/store"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// followers returns the members other than the leader.
func (g *group) followers() []*Replica {
	leader := g.leader()
	var others []*Replica
	for _, name := range g.names() {
		if g.nodes[name] != leader {
			others = append(others, g.nodes[name])
		}
	}
	return others
}

// depose elects a successor without the leader and the members that stay with it, and has the
// successor acknowledge a write. The old leader has not noticed yet when depose returns.
func (g *group) depose(leader, successor *Replica, staying ...*Replica) store.Revision {
	g.t.Helper()
	minority := append(staying, leader)
	for _, inside := range minority {
		for _, outside := range g.nodes {
			if !slices.Contains(minority, outside) {
				g.ether.cut(inside.config.Network.Address(), outside.config.Network.Address(), true)
				g.ether.cut(outside.config.Network.Address(), inside.config.Network.Address(), true)
			}
		}
	}
	successor.node.link.nudge(nil)
	g.until("the successor leads", successor.node.established.Load)
	written := propose(g.t, successor, Proposal{Tx: schemaOf(testSchema)})
	if _, err := leader.node.lead(); err != nil {
		g.t.Fatalf("the old leader has stepped down too soon: %v", err)
	}
	return written.Revision
}

// readIndexRequest returns what a member would send now.
func readIndexRequest(r *Replica) *peerv1.ReadIndexRequest {
	h := r.timeline.Load()
	return &peerv1.ReadIndexRequest{
		Cluster: h.Cluster, Epoch: h.LegacyEpoch(), History: h.Message(),
		Member: string(r.id), Term: r.node.raft.CurrentTerm(),
	}
}

// confirms reports whether a leader returns a read index.
func confirms(t *testing.T, leader *Replica, request *peerv1.ReadIndexRequest) bool {
	t.Helper()
	response, err := service{r: leader}.ReadIndex(t.Context(), request)
	if err != nil {
		t.Fatal(err)
	}
	return response.GetFault() == nil
}

// TestDeposedLeaderConfirmsNoRead: each asker is still in the old leader's term, or claims to be.
func TestDeposedLeaderConfirmsNoRead(t *testing.T) {
	// change turns the fourth of four voters into something else.
	formerVoter := func(change func(*Replica, context.Context, raft.ServerID) error) func(*testing.T, *group) {
		return func(t *testing.T, g *group) {
			g.found(4)
			leader := g.leader()
			followers := g.followers()
			former := followers[2]
			request := readIndexRequest(former)
			if err := change(leader, t.Context(), former.id); err != nil {
				t.Fatal(err)
			}
			pause(t.Context(), 10*time.Millisecond) // the successor learns of the change
			g.depose(leader, followers[0], former)
			if confirms(t, leader, request) {
				t.Error("the read was confirmed")
			}
		}
	}
	remove := func(r *Replica, ctx context.Context, id raft.ServerID) error {
		return r.node.raft.RemoveServer(id, 0, changeTimeout).Error()
	}
	demote := func(r *Replica, ctx context.Context, id raft.ServerID) error { return r.membership.demote(ctx, id) }
	for name, test := range map[string]func(*testing.T, *group){
		"a demoted member": formerVoter(demote),
		"a removed member": formerVoter(remove),
		"a read replica": func(t *testing.T, g *group) {
			g.found(3)
			successor := g.follower()
			c := g.config("replica", 0, "n1:1")
			c.NonVoter = true
			replica := g.open(c)
			g.until("the replica has joined", func() bool { return replica.Lagging(time.Second) == nil })
			g.depose(g.leader(), successor, replica)
			if rev, err := replica.reads.askIndex(t.Context(), allVisible); err == nil {
				t.Errorf("the read was confirmed at revision %d", rev)
			}
		},
		// The follower would also respond to a heartbeat, but must count only once.
		"one follower of five voters": func(t *testing.T, g *group) {
			g.found(5)
			followers := g.followers()
			g.depose(g.leader(), followers[0], followers[1])
			if rev, err := followers[1].reads.askIndex(t.Context(), allVisible); err == nil {
				t.Errorf("the read was confirmed at revision %d", rev)
			}
		},
	} {
		t.Run(name, func(t *testing.T) { grouped(t, test) })
	}
}

// TestAskerMustMatch varies one field of a request that the leader can confirm only with its asker.
func TestAskerMustMatch(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader := g.leader()
		follower := g.follower()
		g.ether.isolate(leader.config.Network.Address(), true)
		for name, change := range map[string]func(*peerv1.ReadIndexRequest){
			"an earlier term":    func(r *peerv1.ReadIndexRequest) { r.Term-- },
			"a later term":       func(r *peerv1.ReadIndexRequest) { r.Term++ },
			"the leader itself":  func(r *peerv1.ReadIndexRequest) { r.Member = string(leader.id) },
			"an unknown member":  func(r *peerv1.ReadIndexRequest) { r.Member = "unknown" },
			"no timeline":        func(r *peerv1.ReadIndexRequest) { r.Cluster = 0 },
			"another cluster":    func(r *peerv1.ReadIndexRequest) { r.Cluster++ },
			"a request of 0.9.0": func(r *peerv1.ReadIndexRequest) { r.Member, r.Term = "", 0 },
		} {
			request := readIndexRequest(follower)
			change(request)
			if confirms(t, leader, request) {
				t.Errorf("%s: the read was confirmed", name)
			}
		}
		if !confirms(t, leader, readIndexRequest(follower)) {
			t.Error("the leader and the asker are a majority, but the read was not confirmed")
		}
	})
}

// TestAskerCountsOnlyForItsRequest delays a follower's request until the leader is deposed. It is
// still valid for the reads that began before it, but not for those that arrive with it.
func TestAskerCountsOnlyForItsRequest(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader := g.leader()
		followers := g.followers()
		delayed := readIndexRequest(followers[0])
		g.depose(leader, followers[1])
		var running sync.WaitGroup
		defer running.Wait()
		for range 10 {
			running.Go(func() {
				if rev, err := leader.reads.askIndex(t.Context(), allVisible); err == nil {
					t.Errorf("the leader's own read was confirmed at revision %d", rev)
				}
			})
			running.Go(func() {
				if !confirms(t, leader, delayed) {
					t.Error("the delayed request was not confirmed")
				}
			})
		}
	})
}

// staleAddress is a network on which calls reach the member at another address, once that is set.
type staleAddress struct {
	Network
	to atomic.Pointer[string]
}

func (n *staleAddress) Peer(address string) (peerv1.PeerServiceClient, error) {
	if to := n.to.Load(); to != nil {
		address = *to
	}
	return n.Network.Peer(address)
}

// TestAskerReadsItsTermLate has a follower ask the deposed leader, after it has voted for the
// successor. Its earlier request is still on the way when the read begins, so a term that it had read
// for that one, or at any other time before the read, would confirm the old leader.
func TestAskerReadsItsTermLate(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader := g.leader()
		followers := g.followers()
		g.shut(followers[0])
		c := followers[0].config
		network := &staleAddress{Network: g.ether.join(c.Network.Address())}
		c.Network = network
		follower := g.open(c)
		g.until("the follower has caught up", func() bool { return follower.Lagging(time.Second) == nil })

		release := make(chan struct{})
		g.dropping(func(_, _ string, message any) bool {
			if _, ok := message.(*peerv1.ReadIndexRequest); ok {
				<-release
			}
			return false
		})
		follower.reads.readRequests.Join()
		synctest.Wait()
		follower.reads.readRequests.Join() // the next batch exists before the election
		written := g.depose(leader, followers[1])

		// The follower's calls reach the old leader again, but no heartbeat does.
		g.dropping(func(from, to string, message any) bool {
			_, isRead := message.(*peerv1.ReadIndexRequest)
			old := leader.config.Network.Address()
			return !isRead && (from == old || to == old)
		})
		g.ether.heal()
		network.to.Store(new(leader.config.Network.Address()))
		read := follower.reads.readRequests.Join()
		close(release)
		if rev, err := read.Wait(t.Context()); err == nil {
			t.Errorf("a read was confirmed at revision %d, after revision %d was acknowledged", rev, written)
		}
		network.to.Store(nil)
		g.dropping(nil)
	})
}
