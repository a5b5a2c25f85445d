package replica

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/store"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// standalone starts nodes as a package does.
func (g *group) standalone(names ...string) {
	for _, name := range names {
		g.open(g.config(name, 0))
	}
}

// reconfigure restarts a node as one of three. The others have time to notice its absence.
func (g *group) reconfigure(name string, expect int) *Replica {
	g.t.Helper()
	if r := g.nodes[name]; r != nil {
		g.shut(r)
	}
	pause(g.t.Context(), 2*findTimeout)
	return g.open(g.config(name, expect, "n1:1", "n2:1", "n3:1"))
}

// united waits until all nodes are voters of one cluster, and returns its id.
func (g *group) united() uint64 {
	g.t.Helper()
	g.until("all nodes vote in one cluster", func() bool {
		for _, r := range g.nodes {
			if r.Serving() != nil || r.node.voters() != len(g.nodes) {
				return false
			}
		}
		return true
	})
	g.same()
	return g.leader().timeline.Load().Cluster
}

func TestResetOneAtATime(t *testing.T) {
	for _, expect := range []int{3, 0} {
		for _, written := range []string{"none", "n1", "n2", "n3"} {
			t.Run(fmt.Sprintf("expect %d, data on %s", expect, written), func(t *testing.T) {
				grouped(t, func(t *testing.T, g *group) {
					g.standalone("n1", "n2", "n3")
					var want uint64
					if r := g.nodes[written]; r != nil {
						propose(t, r, Proposal{Tx: schemaOf(testSchema)})
						want = r.timeline.Load().Cluster
					}
					for _, name := range g.names() {
						g.reconfigure(name, expect)
					}
					if got := g.united(); want != 0 && got != want {
						t.Errorf("the cluster is %x, but the data was in %x", got, want)
					}
				})
			})
		}
	}
}

func TestResetAllStopped(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		names := []string{"n1", "n2", "n3"}
		for _, name := range names {
			r := g.open(g.config(name, 0))
			session := store.DocumentUpdate{Key: "portal/session/a", Class: store.ClassSealed, Value: []byte("{}")}
			propose(t, r, Proposal{Tx: store.Transaction{Documents: []store.DocumentUpdate{session}}})
			propose(t, r, Proposal{Tx: store.Transaction{Floor: r.Head()}})
			if err := r.node.raft.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
			g.kill(r)
		}
		for _, name := range names {
			g.reconfigure(name, 3)
		}
		g.united()
	})
}

func TestResetTwoWithData(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.standalone("n1", "n2", "n3")
		for _, name := range []string{"n1", "n2"} {
			propose(t, g.nodes[name], Proposal{Tx: schemaOf(testSchema)})
			g.reconfigure(name, 3)
		}
		empty := g.reconfigure("n3", 3)
		g.until("the empty node names the split", func() bool { return strings.Contains(fmt.Sprint(empty.Serving()), "different clusters") })
		for _, name := range []string{"n1", "n2"} {
			propose(t, g.nodes[name], Proposal{Tx: touch(t, "document:plan#viewer@user:anne")})
		}
		g.shut(g.nodes["n2"])
		if err := os.RemoveAll(filepath.Join(g.dir, "n2")); err != nil {
			t.Fatal(err)
		}
		g.reconfigure("n2", 3)
		g.united()
	})
}

func TestResetSparesUsedNodes(t *testing.T) {
	document := func(value []byte) store.Transaction {
		return store.Transaction{Documents: []store.DocumentUpdate{{Key: "a", Class: store.ClassSealed, Value: value}}}
	}
	for name, use := range map[string]func(*group, *Replica) error{
		"only history": func(g *group, r *Replica) error {
			propose(g.t, r, Proposal{Tx: document([]byte("1"))})
			propose(g.t, r, Proposal{Tx: document(nil)})
			return nil
		},
		"schema from a key named portal": func(g *group, r *Replica) error {
			tx := schemaOf(testSchema)
			tx.Actor = "portal"
			propose(g.t, r, Proposal{Tx: tx})
			return nil
		},
		"truncated log": func(g *group, r *Replica) error {
			propose(g.t, r, Proposal{Tx: schemaOf(testSchema)})
			propose(g.t, r, Proposal{})
			if err := r.node.raft.Snapshot().Error(); err != nil {
				return err
			}
			return r.node.files.logs.DeleteRange(1, uint64(r.Head())-1)
		},
		"unapplied write": func(g *group, r *Replica) error {
			data, err := (&command{kind: kindTransaction, tx: document([]byte("1"))}).encode()
			if err != nil {
				return err
			}
			return r.node.files.logs.StoreLog(&raft.Log{Index: r.node.raft.LastIndex() + 1, Term: r.node.raft.CurrentTerm(), Data: data})
		},
		"settings": func(g *group, r *Replica) error {
			return r.SetAutopilot(g.t.Context(), Autopilot{CleanupDeadAfter: time.Hour})
		},
		"shrunk": func(g *group, r *Replica) error {
			other := g.open(g.config("n2", 0, "n1:1"))
			g.until("it is a member", func() bool { return other.Serving() == nil })
			g.shut(other)
			return r.membership.drop(other.id)
		},
		"recovered": func(g *group, r *Replica) error {
			g.shut(r)
			g.recovered(r)
			return nil
		},
		"awaited by another node": func(g *group, r *Replica) error {
			other := g.open(g.config("n2", 0, "n3:1"))
			return other.discovery.pledge.Store(&peerv1.Founding{Cluster: r.timeline.Load().Cluster})
		},
	} {
		t.Run(name, func(t *testing.T) {
			grouped(t, func(t *testing.T, g *group) {
				before := g.open(g.config("n1", 0))
				if err := use(g, before); err != nil {
					t.Fatal(err)
				}
				if after := g.reconfigure("n1", 3); after.id != before.id || after.Serving() != nil {
					t.Errorf("node %s restarted as %s: %v", before.id, after.id, after.Serving())
				}
			})
		})
	}
}

// TestResetSparesLastCluster grows an unwritten node without Expect.
func TestResetSparesLastCluster(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.standalone("n1")
		g.reconfigure("n1", 0)
		g.reconfigure("n2", 0)
		g.united()
	})
}

// TestResetInterrupted stops a reset after each of its steps.
func TestResetInterrupted(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		old := g.open(g.config("old", 0))
		check(old.node.raft.Snapshot().Error())
		g.shut(old)
		check(os.WriteFile(filepath.Join(old.config.Dir, "db.backup"), nil, 0o600))
		for done := 0; ; done++ {
			c := g.config(fmt.Sprint("copy", done), 3, "n2:1", "n3:1")
			check(os.CopyFS(c.Dir, os.DirFS(old.config.Dir)))
			check(os.Rename(filepath.Join(c.Dir, formatFile), filepath.Join(c.Dir, resettingFile)))
			steps, err := resetSteps(c.Dir)
			check(err)
			for _, step := range steps[:done] {
				check(step())
			}
			entries, err := os.ReadDir(c.Dir)
			check(err)
			r := g.open(c)
			if r.id == old.id || r.Head() != 0 || !r.node.files.fresh {
				t.Errorf("after %d steps, node %s has revision %d", done, r.id, r.Head())
			}
			g.shut(r)
			if done < len(steps) {
				continue
			}
			want := []string{formatFile, "LOCK", "db.backup", raftDir}
			if !slices.EqualFunc(entries, want, func(e os.DirEntry, name string) bool { return e.Name() == name }) {
				t.Errorf("the reset left %v, want %v", entries, want)
			}
			return
		}
	})
}

// TestResetIgnoresStrayMarker copies a store into a directory whose reset was interrupted.
func TestResetIgnoresStrayMarker(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		before := g.open(g.config("n1", 0))
		propose(t, before, Proposal{Tx: schemaOf(testSchema)})
		if err := os.WriteFile(filepath.Join(before.config.Dir, resettingFile), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if g.reconfigure("n1", 3).id != before.id {
			t.Error("the node was reset")
		}
	})
}
