package replica

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"
)

// dropping loses the messages for which lost returns true. Its first call must precede found.
func (g *group) dropping(lost func(from, to string, message any) bool) {
	g.ether.intercept.Store(new(func(from, to string, message any) error {
		if lost != nil && lost(from, to, message) {
			return errors.New("the message was lost")
		}
		return nil
	}))
}

func hasEntries(message any) bool {
	request, ok := message.(*raft.AppendEntriesRequest)
	return ok && len(request.Entries) > 0
}

func isRequest(message any) bool {
	_, response := message.(*raft.AppendEntriesResponse)
	return !response
}

// partialFaults say whether a message from or to the faulty node is lost.
var partialFaults = map[string]func(outgoing bool, message any) bool{
	"inbound":  func(outgoing bool, m any) bool { return !outgoing && isRequest(m) },
	"outbound": func(outgoing bool, m any) bool { return outgoing && isRequest(m) },
	"large calls": func(_ bool, m any) bool {
		call, ok := m.(proto.Message)
		return ok && proto.Size(call) > 1400
	},
}

func (g *group) impair(r *Replica, lost func(outgoing bool, message any) bool) {
	at := r.config.Network.Address()
	g.dropping(func(from, to string, m any) bool { return (from == at || to == at) && lost(from == at, m) })
}

func (g *group) requireServing(except *Replica) {
	g.t.Helper()
	for _, r := range g.nodes {
		if r != except {
			propose(g.t, r, Proposal{Tx: schemaOf(testSchema)})
			if err := errors.Join(r.reads.newest(g.t.Context()), r.Lagging(DefaultMaxStaleness)); err != nil {
				g.t.Fatalf("%s: %v", r.config.Name, err)
			}
		}
	}
}

// TestPartialFaults runs on a fake clock, so its times do not depend on the machine.
func TestPartialFaults(t *testing.T) {
	for name, fault := range partialFaults {
		for role, choose := range map[string]func(*group) *Replica{"leader": (*group).leader, "follower": (*group).follower} {
			t.Run(name+" "+role, func(t *testing.T) {
				grouped(t, func(t *testing.T, g *group) {
					g.dropping(nil)
					g.found(3)
					leader, victim := g.leader(), choose(g)
					g.impair(victim, fault)
					pause(t.Context(), 12*time.Second)
					g.requireServing(victim)
					if victim.Lagging(time.Hour) == nil || (g.leader() == leader) == (victim == leader) {
						t.Fatalf("%s leads, and the faulty %s says %v", g.leader().config.Name, victim.config.Name, victim.Lagging(time.Hour))
					}
					term := g.leader().node.raft.CurrentTerm()
					pause(t.Context(), 30*time.Second)
					if c := g.leader().survey.askMembers(t.Context(), nil); c.FailureTolerance != 0 || g.leader().node.raft.CurrentTerm() != term || victim.progress.ineligible() == nil {
						t.Errorf("after term %d: %+v", term, c)
					}
					g.dropping(nil)
					g.until("the node is ready again", func() bool { return victim.Lagging(time.Second) == nil && victim.progress.ineligible() == nil })
				})
			})
		}
	}
}

func TestProbeOutlastsLeader(t *testing.T) {
	for _, delay := range []time.Duration{800 * time.Millisecond, 4 * time.Second} {
		grouped(t, func(t *testing.T, g *group) {
			g.dropping(nil)
			g.found(3)
			pause(t.Context(), 10*time.Second)
			p := prober{progress: g.follower().progress, probed: g.leader().node.raft.CurrentTerm(), failing: 1}
			g.impair(g.leader(), func(_ bool, m any) bool {
				if _, call := m.(proto.Message); call {
					pause(t.Context(), delay)
				}
				return true
			})
			if err := p.probe(); err != nil {
				t.Errorf("after %v, a healthy follower reports: %v", delay, err)
			}
			g.dropping(nil)
		})
	}
}

// TestLateStepDown has a leader step down after its followers have blamed themselves.
func TestLateStepDown(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.dropping(nil)
		g.found(3)
		victim, other := g.leader(), g.follower()
		victim.progress.mu.Lock()
		victim.progress.stepDowns = 2
		victim.progress.mu.Unlock()
		g.impair(victim, partialFaults["inbound"])
		g.until("the follower is ineligible", func() bool { return other.progress.ineligible() != nil })
		g.until("the leader steps down", func() bool { return victim.progress.ineligible() != nil })
		pause(t.Context(), 4*time.Second)
		if err := other.progress.ineligible(); err != nil {
			t.Errorf("a healthy follower cannot be elected: %v", err)
		}
	})
}

func TestLeaderThatCannotCommit(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.dropping(nil)
		g.found(3)
		victim := g.leader()
		g.impair(victim, func(outgoing bool, m any) bool { return outgoing && hasEntries(m) })
		victim.node.raft.Barrier(0)
		pause(t.Context(), 14*time.Second)
		if g.leader() == victim {
			t.Fatal("it still leads")
		}
		g.requireServing(nil)
	})
}

func TestLeaderStaysWithoutSuccessors(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.dropping(nil)
		g.found(3)
		g.kill(g.follower())
		victim, other := g.leader(), g.follower()
		term := victim.node.raft.CurrentTerm()
		g.impair(victim, partialFaults["inbound"])
		pause(t.Context(), 30*time.Second)
		if g.requireServing(other); victim.node.raft.CurrentTerm() != term {
			t.Error("there was an election")
		}
	})
}

func TestReadyWithoutQuorumOrStalenessLimit(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		all := g.found(3)
		for _, r := range all {
			g.kill(r)
		}
		all[0].config.MaxStaleness = -1
		r := g.again(all[0])
		if r.Lagging(-1) == nil {
			t.Error("it is ready before it has tried to catch up")
		}
		g.until("it is ready", func() bool { return r.Lagging(-1) == nil })
	})
}
