package replica

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/bootstrap"
	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
	"github.com/pemba-authz/pemba/internal/testenv"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

func TestSupersedes(t *testing.T) {
	next := func(i Inspection, supersede bool) timeline.Timeline {
		epoch, l := i.Successor(1, supersede)
		return timeline.Timeline{Cluster: 7, Epoch: epoch, Ancestry: l}
	}
	in := func(h timeline.Timeline, unused bool, rival uint64) Inspection {
		return Inspection{Cluster: 7, Epoch: h.Epoch, Ancestry: h.Ancestry, unused: unused, Rival: rival}
	}
	original := timeline.Timeline{Cluster: 7, Epoch: 1}
	a, b, drill := next(in(original, false, 0), false), next(in(original, false, 0), false), next(Inspection{}, false)
	for name, c := range map[string]struct {
		h    timeline.Timeline
		want []timeline.Timeline
	}{
		"a restore in place":    {a, []timeline.Timeline{original}},
		"repeated before use":   {next(in(a, true, 0), false), []timeline.Timeline{original}},
		"repeated after use":    {next(in(a, false, 0), false), []timeline.Timeline{original, a}},
		"after a conflict":      {next(in(a, false, 2), false), []timeline.Timeline{original, a, b, drill}},
		"a drill":               {drill, nil},
		"a drill over a drill":  {next(in(drill, false, 1), false), []timeline.Timeline{drill}},
		"over a drill of 0.2.0": {next(Inspection{Cluster: 7, Epoch: 2}, false), nil},
		"a promoted drill":      {next(in(drill, false, 0), true), []timeline.Timeline{original, a, b, drill}},
		"on a new disk":         {next(Inspection{}, true), []timeline.Timeline{original}},
	} {
		for _, other := range []timeline.Timeline{original, a, b, drill} {
			if got := c.h.Replaces(other); got != slices.Contains(c.want, other) {
				t.Errorf("%s: supersedes(%+v) = %v", name, other.Ancestry, got)
			}
			if _, err := parseToken(other, encodeToken(c.h, 9)); (err == nil) != (c.h == other) {
				t.Errorf("%s: its token in %v: %v", name, other, err)
			}
		}
		if stops := c.h.LegacyEpoch() > original.Epoch; stops != c.h.Replaces(original) {
			t.Errorf("%s: stops a member of 0.2.0: %v", name, stops)
		}
	}
}

func TestHistoryEncodings(t *testing.T) {
	released := timeline.Timeline{Cluster: 0xe1e446c2a4bba1c2, Epoch: 1}
	const token = "AeHkRsKku6HCASAuLuyk" // issued by 0.2.0
	if rev, err := parseToken(released, token); rev != 32 || err != nil || encodeToken(released, 32) != token {
		t.Errorf("a released token: %d, %v", rev, err)
	}
	envelope := func(h timeline.Timeline) []byte {
		return (&raftTransport{timeline: func() timeline.Timeline { return h }}).wrap(raft.RPCHeader{ID: []byte("a")}, "b").ID
	}
	if got := string(envelope(released)); got != "a\x00\xe1\xe4\x46\xc2\xa4\xbb\xa1\xc2\x00\x00\x00\x00\x00\x00\x00\x01b" {
		t.Errorf("0.2.0 does not understand the envelope %q", got)
	}
	h, rival := timeline.Timeline{Cluster: 7, Epoch: 3, Ancestry: Ancestry{ID: 1 << 63, Supersedes: 2, Parent: 5, Copy: 6}}, timeline.Timeline{Cluster: 7, Epoch: 3, Ancestry: Ancestry{ID: 4, Supersedes: 2, Parent: 5, Copy: 6}}
	empty := &raftTransport{self: "b", timeline: func() timeline.Timeline { return timeline.Timeline{} }}
	for _, from := range []timeline.Timeline{h, rival, h} {
		if _, err := empty.unwrap(envelope(from)); (err == nil) != (from == h) {
			t.Errorf("a message from %v to a new member: %v", from, err)
		}
	}
	for _, c := range []*command{{kind: kindFound, cluster: 7, version: 6, epoch: 3, ancestry: h.Ancestry}, {kind: kindEpoch, epoch: 3, ancestry: h.Ancestry}} {
		data, _ := c.encode()
		if got, err := decodeCommand(data); !reflect.DeepEqual(got, c) {
			t.Errorf("%+v is decoded as %+v, %v", c, got, err)
		}
	}
}

func TestEmptyNodeDoesNotChooseARival(t *testing.T) {
	node := func(id uint64) *peerv1.StateResponse {
		return &peerv1.StateResponse{Cluster: 7, Leader: "x", History: &peerv1.History{Epoch: 2, Id: id, Supersedes: 1}}
	}
	a, old := node(1), &peerv1.StateResponse{Cluster: 7, Epoch: 1, Leader: "y"}
	if got := bootstrap.MemberToAsk([]*peerv1.StateResponse{a, node(2)}); got != nil {
		t.Errorf("of two rivals it asks %v", got)
	}
	if got := bootstrap.MemberToAsk([]*peerv1.StateResponse{old, a}); got != a {
		t.Errorf("it asks %v", got)
	}
}

// threeMembers runs a test on a cluster with a schema.
func threeMembers(t *testing.T, test func(*testing.T, *group, []*Replica)) {
	t.Helper()
	testenv.Long(t, "restarts members many times")
	grouped(t, func(t *testing.T, g *group) {
		all := g.found(3)
		propose(t, all[0], Proposal{Tx: schemaOf(testSchema)})
		g.same()
		test(t, g, all)
	})
}

func (g *group) inConflict(all ...*Replica) {
	g.t.Helper()
	for _, r := range all {
		g.until(r.config.Name+" reports a conflict", func() bool { return r.Status().Conflict })
		if _, err := r.Propose(g.t.Context(), Proposal{Tx: schemaOf(testSchema)}); err == nil || r.Lagging(0) == nil {
			g.t.Errorf("%s still serves", r.config.Name)
		}
	}
}

// keepServing checks that the nodes accept writes after they have asked everyone.
func (g *group) keepServing(all ...*Replica) {
	g.t.Helper()
	pause(g.t.Context(), 40*time.Second)
	for _, r := range all {
		propose(g.t, r, Proposal{Tx: schemaOf(testSchema)})
	}
}

func (g *group) killAll() {
	for _, name := range g.names() {
		g.kill(g.nodes[name])
	}
}

// copyDir replaces the directory of one name by a copy of another.
func (g *group) copyDir(from, to string) {
	g.t.Helper()
	if err := os.RemoveAll(filepath.Join(g.dir, to)); err != nil {
		g.t.Fatal(err)
	}
	if err := os.CopyFS(filepath.Join(g.dir, to), os.DirFS(filepath.Join(g.dir, from))); err != nil {
		g.t.Fatal(err)
	}
}

// restoreCopy does to a new directory what a restore without flags does.
func (g *group) restoreCopy(name string, of Timeline) {
	c := g.config(name, 0)
	c.Network, c.Cluster = nil, of.Cluster
	c.Epoch, c.Ancestry = (&Inspection{}).Successor(of.Epoch, false)
	g.shut(g.open(c))
}

func TestRivalRecoveries(t *testing.T) {
	threeMembers(t, func(t *testing.T, g *group, all []*Replica) {
		g.killAll()
		for _, r := range all {
			g.recovered(r)
		}
		g.shut(g.again(all[1])) // it has served
		first := g.again(all[0])
		joined := g.open(g.config("n4", 0, "n1:1"))
		g.inConflict(g.again(all[2]))
		g.keepServing(first, joined)

		g.inConflict(g.again(all[1]), first, joined)
		g.killAll()
		if first = g.again(first); first.Conflict() == nil {
			t.Error("a restart ends the conflict")
		}
		g.shut(first)
		g.recovered(first)
		loser := g.again(all[1])
		first = g.again(first)
		g.until("the loser is superseded", func() bool { return isClosed(loser.Failed()) })
		g.keepServing(first)
	})
}

func TestDrillYields(t *testing.T) {
	threeMembers(t, func(t *testing.T, g *group, all []*Replica) {
		g.restoreCopy("drill", all[0].Timeline())
		drill := g.open(g.config("drill", 0, "n1:1"))
		if drill.Conflict() == nil {
			t.Error("the drill served before it asked")
		}
		g.shut(drill)
		g.recovered(drill)
		g.ether.isolate("drill:1", true)
		drill = g.again(drill)
		g.keepServing(drill)
		g.ether.heal()
		g.inConflict(drill)
		g.keepServing(all...)
	})
}

// TestCopyAsTheCluster lets a restored copy take the place of a cluster. Neither the old
// members nor a drill may stop it.
func TestCopyAsTheCluster(t *testing.T) {
	threeMembers(t, func(t *testing.T, g *group, all []*Replica) {
		g.killAll()
		g.restoreCopy("new", all[0].Timeline())
		g.copyDir("new", "n1")
		heir := g.again(all[0])
		joined := g.open(g.config("n4", 0, "n1:1"))
		g.until("the new node votes", func() bool { return heir.node.voters() == 2 })
		g.inConflict(g.again(all[1]), g.again(all[2]))
		g.restoreCopy("drill", heir.Timeline())
		g.shut(g.open(g.config("drill", 0)))
		g.inConflict(g.open(g.config("drill", 0, "n1:1")))
		g.keepServing(heir, joined)
	})
}

func TestDuplicateMember(t *testing.T) {
	threeMembers(t, func(t *testing.T, g *group, all []*Replica) {
		g.shut(all[0])
		g.copyDir("n1", "twin")
		all[0] = g.again(all[0])
		g.keepServing(all...)
		twin := g.open(g.config("twin", 0, "n2:1"))
		g.until("the copy stops", func() bool { return isClosed(twin.Failed()) })
		if err := twin.Serving(); !strings.Contains(err.Error(), "already runs at n1:1") {
			t.Error(err)
		}
		g.shut(twin)
		g.keepServing(all...)
	})
}

// TestOutdatedMajority starts two of three members with earlier copies of their directories.
func TestOutdatedMajority(t *testing.T) {
	for _, how := range []string{"beside the third", "before the third", "and they write"} {
		t.Run(how, func(t *testing.T) {
			threeMembers(t, func(t *testing.T, g *group, all []*Replica) {
				g.killAll()
				for i, r := range all {
					g.copyDir(r.config.Name, "old-"+r.config.Name)
					all[i] = g.again(r)
				}
				g.keepServing(all...)
				wrote := propose(t, g.leader(), Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
				g.same()
				g.killAll()
				g.copyDir("old-n2", "n2")
				g.copyDir("old-n3", "n3")
				if how == "beside the third" {
					all[0].config.ElectionTimeout = 10 * time.Second // the others campaign first
					g.keepServing(g.again(all[0]), g.again(all[1]), g.again(all[2]))
					g.same()
					return
				}
				second, third := g.again(all[1]), g.again(all[2])
				if g.leader(); how == "and they write" {
					g.keepServing(second, third)
				}
				first := g.again(all[0])
				g.inConflict(first, second, third)
				if first.Head() < wrote.Revision {
					t.Errorf("the only copy of revision %d is gone", wrote.Revision)
				}
			})
		})
	}
}

func TestDirectoryFromBeforeGrowth(t *testing.T) {
	testenv.Long(t, "restarts members many times")
	grouped(t, func(t *testing.T, g *group) {
		first := g.open(g.config("n1", 0))
		g.shut(first)
		g.copyDir("n1", "old")
		first = g.again(first)
		second, third := g.open(g.config("n2", 0, "n1:1")), g.open(g.config("n3", 0, "n1:1"))
		g.keepServing(first, second, third)
		g.shut(first)
		g.copyDir("old", "n1")
		g.inConflict(g.open(g.config("n1", 0, "n2:1")))
		g.keepServing(second, third)
	})
}
