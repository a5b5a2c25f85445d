package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/store"
)

// flipIn flips a bit at the start of each occurrence of a text in a member's files.
func flipIn(t *testing.T, r *Replica, pattern, text string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(r.config.Dir, pattern))
	flips := 0
	for _, name := range names {
		data, readErr := os.ReadFile(name)
		f, openErr := os.OpenFile(name, os.O_WRONLY, 0)
		err = errors.Join(err, readErr, openErr)
		for at := range data {
			if bytes.HasPrefix(data[at:], []byte(text)) {
				_, writeErr := f.WriteAt([]byte{data[at] ^ 1}, int64(at))
				err = errors.Join(err, writeErr)
				flips++
			}
		}
		err = errors.Join(err, f.Close())
	}
	if err != nil || flips == 0 {
		t.Fatalf("%d flips of %q in %s: %v", flips, text, pattern, err)
	}
}

// leftBehind returns a leader with tables, and a stopped member that lacks its last entries. If
// they are truncated, that member needs a snapshot.
func (g *group) leftBehind(truncated bool) (leader, late *Replica) {
	if truncated {
		g.keep = 5
	}
	g.foundWith(func(*Config) {})
	late = g.follower()
	g.shut(late)
	leader = g.leader()
	for i := range 20 {
		propose(g.t, leader, Proposal{Tx: touch(g.t, fmt.Sprintf("document:%d#viewer@user:alice%d", i, i))})
	}
	var last raft.Future
	for range 600 { // more than the log caches
		last = leader.node.raft.Barrier(0)
	}
	if err := errors.Join(last.Error(), leader.node.snapshot(), leader.store.Compact(g.t.Context())); err != nil {
		g.t.Fatal(err)
	}
	g.until("only the copy is left", func() bool {
		_, err := os.Stat(filepath.Join(leader.config.Dir, "db"))
		return err != nil
	})
	return leader, late
}

// verified runs a verification as `pemba node verify` does.
func (g *group) verified(r *Replica) Verification {
	g.t.Helper()
	before := r.Verification().Passes
	if err := r.StartVerification(); err != nil {
		g.t.Fatal(err)
	}
	g.until("it has verified", func() bool { return r.Verification().Passes > before })
	return r.Verification()
}

func damageEntry(t *testing.T, r *Replica) { flipIn(t, r, "raft/log.db", "alice8") }
func damageTable(t *testing.T, r *Replica) { flipped(t, r, "alice8") }

func damageSnapshot(t *testing.T, r *Replica) {
	flipIn(t, r, "raft/snapshots/*/state.bin", string([]byte{frameMark, 0}))
}

func damageDescription(t *testing.T, r *Replica) { flipIn(t, r, "raft/snapshots/*/meta.json", "{") }

func TestLeaderFindsItsDamage(t *testing.T) {
	var catchUp func(*group, *Replica)
	verify := func(g *group, r *Replica) { g.verified(r) }
	compact := func(g *group, r *Replica) {
		if err := r.StartCompaction(); err != nil {
			g.t.Fatal(err)
		}
		g.until("the compaction fails", func() bool { return r.Compaction().Error != "" })
	}
	for _, test := range []struct {
		name      string
		truncated bool
		damage    func(*testing.T, *Replica)
		find      func(*group, *Replica)
		says      string
	}{
		{"entry for a follower", false, damageEntry, catchUp, "the log"},
		{"entry in a verification", false, damageEntry, verify, "the log"},
		{"snapshot for a follower", true, damageSnapshot, catchUp, "raft snapshot"},
		{"snapshot in a verification", false, damageSnapshot, verify, "raft snapshot"},
		{"description of a snapshot", true, damageDescription, catchUp, "raft snapshot"},
		{"table in a dump", true, damageTable, catchUp, "checksum"},
		{"table in a compaction", false, damageTable, compact, "checksum"},
	} {
		t.Run(test.name, func(t *testing.T) {
			grouped(t, func(t *testing.T, g *group) {
				damaged, late := g.leftBehind(test.truncated)
				head := damaged.Head()
				test.damage(t, damaged)
				if test.find != nil {
					test.find(g, damaged)
				} else {
					late = g.again(late)
				}
				g.until("the damage is found", func() bool { return damaged.Damaged() != nil })
				if got := damaged.Verification().Damage; !strings.Contains(got, test.says) {
					t.Errorf("the damage is %q, want %q", got, test.says)
				}
				g.until("another member leads", func() bool { return g.leader() != damaged })
				g.silent(damaged, g.leader())
				if g.nodes[late.config.Name] == nil {
					late = g.again(late)
				}
				g.until("the follower has caught up", func() bool { return late.Head() >= head && late.Serving() == nil })
				answers(t, late)
			})
		})
	}
}

func TestRestartKeepsMarkOfDamagedLog(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		r, late := g.leftBehind(false)
		damageEntry(t, r)
		g.again(late)
		g.until("the damage is found", func() bool { return r.Damaged() != nil })
		for _, repaired := range []bool{false, true} {
			g.kill(r)
			if repaired {
				flipIn(t, r, "raft/log.db", "`lice8")
			}
			r = g.again(r)
			g.until("it has verified", func() bool { return r.Verification().Passes > 0 })
			if err := r.Damaged(); (err == nil) != repaired {
				t.Errorf("repaired %t: %v", repaired, err)
			}
		}
	})
}

func TestVerificationKeepsNewerMark(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		r := g.found(1)[0]
		propose(t, r, Proposal{Tx: schemaOf(testSchema)})
		meanwhile := func(context.Context, int64) error {
			r.damage.Mark("found by a backup")
			return nil
		}
		if _, err := r.verifier.Verify(t.Context(), store.VerifyOptions{Rest: meanwhile}); err != nil || r.Damaged() == nil {
			t.Errorf("it serves again: %v", err)
		}
	})
}

// Taking the only node out of service for an entry that nobody will read would be an outage.
func TestSoleMemberVerifiesOnlyNeededEntries(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		r := g.found(1)[0]
		propose(t, r, Proposal{Tx: schemaOf(testSchema)})
		for _, needed := range []bool{false, true} {
			propose(t, r, Proposal{Tx: touch(t, "document:a#viewer@user:alice8")})
			if !needed {
				if err := r.node.snapshot(); err != nil {
					t.Fatal(err)
				}
			}
			damageEntry(t, r)
			if v := g.verified(r); (v.Damage != "") != needed {
				t.Errorf("needed %t: %+v", needed, v)
			}
		}
	})
}

// breakingNetwork cuts snapshots off while breaks is positive.
type breakingNetwork struct {
	Network
	breaks *atomic.Int32
}

func (n breakingNetwork) Transport() raft.Transport {
	t := n.Network.Transport()
	return breakingTransport{t, t.(raft.WithPreVote), t.(raft.WithClose), n.breaks}
}

type breakingTransport struct {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
	breaks *atomic.Int32
}

func (t breakingTransport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if left := t.breaks.Add(-1); left >= 0 {
		data = io.LimitReader(data, args.Size*int64(left)/4)
	}
	return t.Transport.InstallSnapshot(id, to, args, resp, data)
}

func TestInterruptionsAreNoDamage(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		var log sharedLog
		var breaks atomic.Int32
		var free atomic.Uint64
		free.Store(1 << 30)
		g.keep = 5
		g.foundWith(func(c *Config) {
			c.Logger = slog.New(slog.NewTextHandler(&log, nil))
			c.Network = breakingNetwork{c.Network, &breaks}
			c.Store.MinFree = 1 << 20
			c.Store.Disk = func(string) (uint64, uint64, error) { return free.Load(), 1 << 30, nil }
		})
		leader := g.leader()
		late := g.follower()
		g.kill(late)
		overfill(t, leader)
		if err := leader.node.snapshot(); err != nil {
			t.Fatal(err)
		}

		free.Store(2 << 20) // too little for a dump
		breaks.Store(4)
		late = g.again(late)
		g.until("a dump fails", func() bool { return strings.Contains(log.String(), "enlarge the volume") })
		free.Store(1 << 30)
		g.until("the follower has caught up", func() bool { return late.Head() >= leader.Head() })
		if breaks.Load() >= 0 {
			t.Error("no transfer followed the broken ones")
		}

		for _, name := range g.names() {
			propose(t, g.leader(), Proposal{Tx: touch(t, "document:a#viewer@user:"+name)})
			r := g.nodes[name]
			if err := errors.Join(r.StartVerification(), r.StartCompaction()); err != nil {
				t.Fatal(err)
			}
			g.kill(r)
			g.verified(g.again(r))
		}
		g.same()
		if text := log.String(); strings.Contains(text, "it no longer serves requests") {
			t.Errorf("a false alarm:\n%s", text)
		}
	})
}
