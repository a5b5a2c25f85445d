package replica

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
	"github.com/pemba-authz/pemba/internal/testenv"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// recovered recovers a stopped member, so that it is the only one of its cluster.
func (g *group) recovered(r *Replica) {
	g.t.Helper()
	c := r.config
	c.Network, c.Join, c.Expect = nil, nil, 0
	if err := Recover(g.t.Context(), c, RecoverPlan{Cluster: r.timeline.Load().Cluster, Node: string(r.id)}); err != nil {
		g.t.Fatal(err)
	}
}

// over checks that a member stops because there is a newer history, and that it
// does not serve after a restart either.
func (g *group) over(r *Replica) {
	g.t.Helper()
	g.until(r.config.Name+" stops", func() bool { return r.Serving() != nil })
	<-r.Failed()
	if err := r.Serving(); !strings.Contains(err.Error(), "the cluster was recovered without this node") {
		g.t.Errorf("%s stopped because %v", r.config.Name, err)
	}
	if _, err := r.Propose(g.t.Context(), Proposal{Tx: touch(g.t, "document:late#viewer@user:anne")}); err == nil {
		g.t.Errorf("%s writes on", r.config.Name)
	}
	g.shut(r)
	c := r.config
	c.Join = nil // the address is not needed after the restart
	c.Network = g.ether.join(c.Network.Address())
	if again, err := Open(g.t.Context(), c); err == nil {
		g.nodes[c.Name] = again
		g.t.Errorf("%s is served again", r.config.Name)
	} else if !strings.Contains(err.Error(), "run `pemba cluster recover --supersede` on it") {
		g.t.Errorf("%s is not served again because %v", r.config.Name, err)
	}
}

// TestLeftBehind recovers one of three members while the other two have a leader.
// These must stop as soon as they can learn about the recovery, regardless of the
// order of the starts and of who knows which address.
func TestLeftBehind(t *testing.T) {
	testenv.Long(t, "simulates a long history")
	for _, how := range []string{"started before it", "started after it", "cut off from it", "not named by it"} {
		t.Run(how, func(t *testing.T) {
			grouped(t, func(t *testing.T, g *group) {
				all := g.found(3)
				propose(t, all[0], Proposal{Tx: schemaOf(testSchema)})
				for _, r := range all {
					g.kill(r)
				}
				// Without it, a member that finds the others at its first start yields to them.
				all[0].config.Supersede = how == "started before it" || how == "not named by it"
				g.recovered(all[0])
				open := func() {
					all[1], all[2] = g.again(all[1]), g.again(all[2])
					g.until("the others serve", func() bool { return all[1].Serving() == nil && all[2].Serving() == nil })
					propose(t, all[1], Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
				}
				apart := func(closed bool) {
					for _, other := range []string{"n2:1", "n3:1"} {
						g.ether.cut("n1:1", other, closed)
						g.ether.cut(other, "n1:1", closed)
					}
				}
				apart(how == "started after it" || how == "cut off from it")
				if how == "not named by it" {
					all[0].config.Join = nil // the recovered member remembers the others
				}
				if how == "started after it" {
					all[0] = g.again(all[0])
				}
				open()
				if how != "started after it" {
					all[0] = g.again(all[0])
				}
				if how == "cut off from it" {
					pause(t.Context(), time.Minute)
					if all[1].Serving() != nil || all[2].Serving() != nil {
						t.Error("they know what nobody can have told them")
					}
				}
				apart(false)
				g.over(all[1])
				g.over(all[2])
				propose(t, all[0], Proposal{Tx: touch(t, "document:b#viewer@user:anne")})
			})
		})
	}
}

// TestHeed informs a member about a newer history in every possible way. The token
// of a client must not be enough.
func TestHeed(t *testing.T) {
	ways := map[string]func(context.Context, *Replica, timeline.Timeline) error{
		"a question": func(ctx context.Context, r *Replica, h timeline.Timeline) error {
			_, err := service{r: r}.State(ctx, &peerv1.StateRequest{Beat: &peerv1.Beat{Leader: "x", Cluster: h.Cluster, Epoch: h.Epoch}})
			return err
		},
		"a write": func(ctx context.Context, r *Replica, h timeline.Timeline) error {
			_, err := service{r: r}.Propose(ctx, &peerv1.ProposeRequest{Cluster: h.Cluster, Epoch: h.Epoch})
			return err
		},
		"a read": func(ctx context.Context, r *Replica, h timeline.Timeline) error {
			_, err := service{r: r}.ReadIndex(ctx, &peerv1.ReadIndexRequest{Cluster: h.Cluster, Epoch: h.Epoch})
			return err
		},
		"a node that joins": func(ctx context.Context, r *Replica, h timeline.Timeline) error {
			_, err := service{r: r}.Join(ctx, &peerv1.JoinRequest{
				Server: &peerv1.Server{Id: "x", Address: "x:1"}, MinFormat: minFormat, MaxFormat: maxFormat, Cluster: h.Cluster, Epoch: h.Epoch,
			})
			return err
		},
		"a message of the log": func(_ context.Context, r *Replica, h timeline.Timeline) error {
			sender := &raftTransport{timeline: func() timeline.Timeline { return h }}
			_, err := r.node.link.unwrap(sender.wrap(raft.RPCHeader{ID: []byte("x")}, "somebody else").ID)
			if err == nil {
				return fmt.Errorf("it was taken")
			}
			return nil
		},
	}
	for way, tell := range ways {
		t.Run(way, func(t *testing.T) {
			grouped(t, func(t *testing.T, g *group) {
				r := g.open(g.config("n1", 0))
				propose(t, r, Proposal{Tx: schemaOf(testSchema)})
				ours := *r.timeline.Load()
				for _, other := range []timeline.Timeline{ours, {Cluster: ours.Cluster + 1, Epoch: 9}, {Cluster: ours.Cluster}, {}} {
					if err := tell(t.Context(), r, other); err != nil && way != "a message of the log" {
						t.Fatal(err)
					}
					if err := r.Serving(); err != nil {
						t.Fatalf("it stopped for %+v: %v", other, err)
					}
				}
				newer := timeline.Timeline{Cluster: ours.Cluster, Epoch: ours.Epoch + 3}
				if _, err := r.ParseToken(encodeToken(newer, 1)); err == nil {
					t.Error("the token of another history is taken")
				}
				pause(t.Context(), time.Minute)
				if err := r.Serving(); err != nil {
					t.Fatalf("it stopped for a token: %v", err)
				}
				if err := tell(t.Context(), r, newer); err != nil {
					t.Fatal(err)
				}
				g.over(r)
				g.recovered(r)
				again := g.again(r)
				if h := *again.timeline.Load(); h.Epoch <= newer.Epoch {
					t.Errorf("a recovery begins history %d, and there was %d", h.Epoch, newer.Epoch)
				}
			})
		})
	}
}

// TestStrangersShown checks that both sides of a recovery list the other one.
func TestStrangersShown(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		all := g.found(3)
		for _, r := range all {
			g.kill(r)
		}
		g.recovered(all[0])
		older := g.again(all[1])
		newer := g.again(all[0])
		<-older.Failed()
		shows := func(r *Replica, id raft.ServerID, epoch uint64) func() bool {
			return func() bool {
				c, err := r.Cluster(t.Context())
				return err == nil && len(c.Strangers) == 1 && c.Strangers[0].ID == string(id) && c.Strangers[0].Epoch == epoch
			}
		}
		g.until("the newer side shows the older", shows(newer, older.id, 1))
		g.until("the older side shows the newer", shows(older, newer.id, 2))
		g.shut(older)
		if err := os.RemoveAll(filepath.Join(older.config.Dir)); err != nil {
			t.Fatal(err)
		}
		older = g.again(older)
		g.until("it has joined, and nobody is a stranger", func() bool {
			c, err := newer.Cluster(t.Context())
			return err == nil && len(c.Strangers) == 0 && older.Serving() == nil
		})
	})
}

// TestMoveAll restarts all members at new addresses at the same time. They must
// find each other with --join, even if some keep or swap their addresses, or if
// another cluster now uses one.
func TestMoveAll(t *testing.T) {
	testenv.Long(t, "simulates a long history")
	for name, to := range map[string][]string{
		"all are new":             {"m1:1", "m2:1", "m3:1"},
		"one stays":               {"n1:1", "m2:1", "m3:1"},
		"turned round":            {"n2:1", "n3:1", "n1:1"},
		"two exchanged, one new":  {"n2:1", "n1:1", "m3:1"},
		"one has a former's":      {"m1:1", "n1:1", "m3:1"},
		"another cluster has one": {"m1:1", "m2:1", "m3:1"},
	} {
		t.Run(name, func(t *testing.T) {
			grouped(t, func(t *testing.T, g *group) {
				all := g.found(3)
				propose(t, all[0], Proposal{Tx: schemaOf(testSchema)})
				for _, r := range all {
					g.kill(r)
				}
				if name == "another cluster has one" {
					c := g.config("stranger", 1)
					c.Network = g.ether.join("n1:1")
					propose(t, g.open(c), Proposal{Tx: schemaOf(testSchema)})
				}
				for i, r := range all {
					c := r.config
					c.Network, c.Join = g.ether.join(to[i]), []string{to[(i+1)%3], "n1:1"} // each knows the new address of one other member
					all[i] = g.open(c)
				}
				g.until("all serve at their new addresses", func() bool {
					for i, r := range all {
						if r.Lagging(5*time.Second) != nil {
							return false
						}
						for _, other := range all {
							if s, ok := other.node.server(r.id); !ok || s.Suffrage != raft.Voter || string(s.Address) != to[i] {
								return false
							}
						}
					}
					return true
				})
				propose(t, all[2], Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
			})
		})
	}
}

// TestRecoverCopy recovers a copy of a member's directory as a new cluster. Running
// next to the original, it must not stop any member.
func TestRecoverCopy(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		all := g.found(3)
		propose(t, all[0], Proposal{Tx: schemaOf(testSchema)})
		wrote := propose(t, all[0], Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
		g.same()
		gone := g.follower()
		g.kill(gone)
		c := gone.config
		c.Network, c.Join, c.Expect, c.Cluster = nil, nil, 0, 7
		if err := Recover(t.Context(), c, RecoverPlan{Cluster: gone.timeline.Load().Cluster, Node: string(gone.id)}); err != nil {
			t.Fatal(err)
		}
		copied := g.again(gone)
		pause(t.Context(), time.Minute)
		if h := *copied.timeline.Load(); h != (timeline.Timeline{Cluster: 7, Epoch: 1}) || copied.Head() < wrote.Revision {
			t.Errorf("the copy has history %+v and head %d; %d was written", h, copied.Head(), wrote.Revision)
		}
		for _, r := range g.nodes {
			if err := r.Serving(); err != nil {
				t.Errorf("%s: %v", r.config.Name, err)
			}
		}
		g.shut(copied)
	})
}
