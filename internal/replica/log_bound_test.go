package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/raftfix"
	"github.com/pemba-authz/pemba/internal/store"
)

const smallLog = 256 << 10

// foundWith founds a cluster of three with a changed configuration, and writes the schema.
func (g *group) foundWith(change func(*Config)) {
	for _, name := range []string{"n1", "n2", "n3"} {
		c := g.config(name, 3, "n1:1", "n2:1", "n3:1")
		c.Store.MemoryLimit = 1 // it opens faster
		change(&c)
		g.open(c)
	}
	propose(g.t, g.leader(), Proposal{Tx: schemaOf(testSchema)})
}

// overfill writes twice as much as a small log holds.
func overfill(t *testing.T, r *Replica) {
	for range 32 {
		var texts []string
		for i := range 16 {
			texts = append(texts, fmt.Sprintf("document:%d%s#viewer@user:anne", i, strings.Repeat("d", 1000)))
		}
		propose(t, r, Proposal{Tx: touch(t, texts...)})
		pause(t.Context(), 10*time.Millisecond)
	}
}

func TestLogIsBoundedOnEveryMember(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.foundWith(func(c *Config) { c.MaxLogBytes = smallLog })
		leader, lagging := g.leader(), g.follower()
		g.kill(lagging)
		overfill(t, leader)
		pause(t.Context(), 20*time.Second)
		for name, r := range g.nodes {
			if s := r.Status(); s.LogBytes > smallLog || s.LogBytes < smallLog/4 || s.Snapshot == 0 || s.SnapshotDumps > 0 {
				t.Errorf("%s: %d bytes of log, snapshot at %d, %d dumps for a member that is down", name, s.LogBytes, s.Snapshot, s.SnapshotDumps)
			}
		}

		// The log is overfilled again while the member stores the snapshot.
		c := g.config(lagging.config.Name, 3, lagging.config.Join...)
		var held atomic.Bool
		resume := make(chan struct{})
		c.hold = func() {
			if leader.dumps.Load() > 0 && !held.Swap(true) {
				<-resume
			}
		}
		back := g.open(c)
		g.until("the snapshot arrives", held.Load)
		overfill(t, leader)
		close(resume)
		g.same()
		if n := back.Status().SnapshotInstalls; n != 1 {
			t.Errorf("%d snapshots were installed, want 1", n)
		}
		g.until("the leader truncates again", func() bool { return leader.Status().LogBytes <= smallLog })
	})
}

func TestLogFileShrinks(t *testing.T) {
	c := &Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler), MaxLogBytes: smallLog, unsynced: true}
	f, err := openFiles(c)
	if err != nil {
		t.Fatal(err)
	}
	err = f.logs.StoreLogs([]*raft.Log{{Index: 1, Data: make([]byte, 17<<20)}, {Index: 2, Data: []byte("kept")}})
	if err := errors.Join(err, f.stable.SetUint64([]byte(raftfix.KeyVoteTerm), 7), f.logs.DeleteRange(1, 1), f.close()); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if f, err = openFiles(c); err != nil {
			t.Fatal(err)
		}
		var e raft.Log
		vote, err := f.stable.GetUint64([]byte(raftfix.KeyVoteTerm))
		if err := errors.Join(err, f.logs.GetLog(2, &e), f.close()); err != nil || vote != 7 || string(e.Data) != "kept" {
			t.Errorf("vote %d, entry %q, %v", vote, e.Data, err)
		}
	}
	if info, err := os.Stat(filepath.Join(c.Dir, raftDir, logFile)); err != nil || info.Size() > 1<<20 {
		t.Errorf("the file did not shrink: %v", err)
	}
}

func TestLogCreationInterrupted(t *testing.T) {
	c := Config{Dir: t.TempDir(), Store: store.Config{MinFree: 1}}
	s, err := store.OpenAt(store.Config{Dir: c.Dir, MinFree: 1}, func() ([]byte, error) { return nil, nil })
	if err != nil {
		t.Fatal(err)
	}
	tear := func() error { return os.WriteFile(filepath.Join(c.Dir, raftDir, logFile), make([]byte, 8192), 0o600) }
	if err := errors.Join(s.Close(), os.Mkdir(filepath.Join(c.Dir, raftDir), 0o700), tear()); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(open(t, c).Close(), tear()); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(t.Context(), c); !errors.As(err, new(*DamagedLogError)) {
		t.Errorf("the same file in a node that has run: %v", err)
	}
}
