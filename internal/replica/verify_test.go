package replica

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// flipped flips a bit in the forward key of a relationship in the tables of a
// member.
func flipped(t *testing.T, r *Replica, user string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(r.config.Dir, "db*", "*.sst"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		at := strings.LastIndex(string(data), "viewer\x00user\x00\x00"+user)
		if at < 0 {
			continue
		}
		at += len("viewer\x00user\x00\x00") + len(user) - 1
		f, err := os.OpenFile(name, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		_, err = f.WriteAt([]byte{data[at] ^ 1}, int64(at))
		if err := errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
		return
	}
	t.Fatalf("no table of %s has %s", r.config.Name, user)
}

// silent checks that a member refuses all reads, and that the others know why.
func (g *group) silent(r *Replica, leader *Replica) {
	g.t.Helper()
	for _, c := range []Consistency{{}, {Mode: FullyConsistent}} {
		if sn, err := r.Snapshot(g.t.Context(), c); err == nil {
			sn.Close()
			g.t.Errorf("%+v: a damaged member answers", c)
		}
	}
	if sn, err := r.SnapshotAt(r.Head()); err == nil {
		sn.Close()
		g.t.Error("a damaged member answers at a revision")
	}
	if _, err := r.Propose(g.t.Context(), Proposal{Tx: touch(g.t, "document:x#viewer@user:x")}); err == nil {
		g.t.Error("a damaged member takes writes")
	}
	if err := r.dump(&strings.Builder{}, r.Head()); err == nil {
		g.t.Error("a damaged member sends what it stores to others")
	}
	if r.Serving() == nil || r.Lagging(time.Hour) == nil {
		g.t.Error("a damaged member is ready")
	}
	c, err := leader.Cluster(g.t.Context())
	if err != nil {
		g.t.Fatal(err)
	}
	for _, m := range c.Members {
		if m.ID == string(r.id) && (m.Healthy || !m.Stopped || !strings.Contains(m.Reason, "damaged")) {
			g.t.Errorf("the others think that it is well: %+v", m)
		}
	}
}

// replace replaces a member by an empty one, as the runbook describes.
func (g *group) replace(r *Replica) {
	g.t.Helper()
	g.kill(r)
	if err := g.leader().Remove(g.t.Context(), string(r.id), false); err != nil {
		g.t.Fatal(err)
	}
	if err := os.RemoveAll(r.config.Dir); err != nil {
		g.t.Fatal(err)
	}
	fresh := g.open(g.config(r.config.Name, 0, g.leader().config.Network.Address()))
	g.until("the new member votes and serves", func() bool {
		return fresh.Serving() == nil && fresh.Lagging(5*time.Second) == nil && g.leader().node.voters() == 3
	})
	g.same()
}

// TestDamagedLeader flips a bit in the tables of the leader. It must hand over and
// refuse reads, while the others continue. Everything must work after it is
// replaced.
func TestDamagedLeader(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		all := g.found(3)
		propose(t, all[0], Proposal{Tx: schemaOf(testSchema)})
		for i := range 20 {
			propose(t, all[0], Proposal{Tx: touch(t, fmt.Sprintf("document:%d#viewer@user:alice%d", i, i))})
		}
		first := g.leader()
		g.shut(first) // which writes the tables
		first = g.again(first)
		g.until("it follows", func() bool { return first.Lagging(5*time.Second) == nil })
		if _, err := g.leader().TransferLeader(t.Context(), string(first.id)); err != nil {
			t.Fatal(err)
		}
		g.until("it leads", func() bool { return first.node.established.Load() })

		flipped(t, first, "alice8")
		if err := first.StartVerification(); err != nil {
			t.Fatal(err)
		}
		g.until("the damage is found", func() bool { return first.Damaged() != nil })
		if first.node.established.Load() {
			t.Error("it still leads")
		}
		leader := g.leader()
		g.silent(first, leader)
		if strings.Contains(first.Damaged().Error(), "alice") {
			t.Errorf("callers are told what is stored: %v", first.Damaged())
		}
		propose(t, leader, Proposal{Tx: touch(t, "document:after#viewer@user:anne")})
		if err := first.StartVerification(); err == nil && !first.Verification().Running {
			t.Error("a damaged member verifies what it has in memory")
		}
		g.replace(first)
	})
}

// TestDamagedAfterStart restarts a damaged member. It must refuse reads until a
// verification has found no damage.
func TestDamagedAfterStart(t *testing.T) {
	dir := t.TempDir()
	r := open(t, Config{Dir: dir, unsynced: true, Store: store.Config{MinFree: 1}})
	propose(t, r, Proposal{Tx: schemaOf(testSchema)})
	propose(t, r, Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
	r.verifier.Quarantine("a test", false)
	if r.Serving() == nil {
		t.Error("it serves")
	}
	shut(t, r)
	r = open(t, Config{Dir: dir, unsynced: true, Store: store.Config{MinFree: 1}})
	if err := r.Verify(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	if !readable(t, r, "document:a#viewer@user:anne") {
		t.Error("what was written is not there")
	}
	if v := r.Verification(); v.Finished.IsZero() || v.Relationships != 1 || v.Revision != r.Head() || v.Damage != "" {
		t.Errorf("%+v", v)
	}
	shut(t, r)
	if err := os.WriteFile(r.config.markerPath(), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	v := newReplica(r.config)
	if err := v.damage.Load(); err != nil || v.Damaged() == nil {
		t.Errorf("a file that cannot be read is believed: %v", err)
	}
}

// TestOutvoted makes one member apply an entry that no other member has. Its data
// are consistent in themselves, so only the comparison with the others can show the
// damage.
func TestOutvoted(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		all := g.found(3)
		propose(t, all[0], Proposal{Tx: schemaOf(testSchema)})
		odd, leader := g.follower(), g.leader()
		barrier := leader.node.raft.Barrier(0) // an entry that writes nothing
		if err := barrier.Error(); err != nil {
			t.Fatal(err)
		}
		at := store.Revision(leader.node.raft.LastIndex())
		g.until("it has the entry", func() bool { return odd.node.raft.AppliedIndex() >= uint64(at) })
		tx := touch(t, "document:secret#viewer@user:mallory")
		if _, err := odd.store.Apply(at, &tx); err != nil {
			t.Fatal(err)
		}
		propose(t, leader, Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
		g.until("it has the write", func() bool { return odd.Head() == leader.Head() })
		for _, r := range all {
			if err := r.StartVerification(); err != nil {
				t.Fatal(err)
			}
		}
		g.until("it is found", func() bool { return odd.Damaged() != nil })
		for _, r := range all {
			g.until("all have looked", func() bool { return !r.Verification().Finished.IsZero() && !r.Verification().Running })
			if r != odd && r.Damaged() != nil {
				t.Errorf("%s is condemned as well: %v", r.config.Name, r.Damaged())
			}
		}
		g.silent(odd, leader)
		g.shut(odd)
		odd = g.again(odd)
		if odd.Damaged() == nil {
			t.Error("it serves again")
		}
		g.replace(odd)
	})
}
