package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/diskwatch"
	"github.com/pemba-authz/pemba/internal/replica/internal/raftfix"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

func (b *brake) setLatency(d time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.slow = d
}

// The limits, by the fake clock, allow for several split votes. BenchmarkFaults has the real times.
func TestSlowDisksElect(t *testing.T) {
	for _, c := range []struct {
		latency time.Duration
		all     bool // otherwise only one follower is slow
		within  time.Duration
	}{
		{200 * time.Millisecond, true, 30 * time.Second},
		{200 * time.Millisecond, false, 30 * time.Second},
		{time.Second, true, time.Minute},
		{time.Second, false, time.Minute},
		{3 * time.Second, false, 5 * time.Minute},
	} {
		t.Run(fmt.Sprintf("%v/all=%t", c.latency, c.all), func(t *testing.T) {
			grouped(t, func(t *testing.T, g *group) {
				g.pipes = &pipes{}
				brakes := braked(g)
				old, survivor := g.leader(), g.follower()
				for name, b := range brakes {
					if c.all || name == survivor.config.Name {
						b.setLatency(c.latency)
					}
				}
				propose(t, old, Proposal{Tx: schemaOf(testSchema)})
				brakes[old.config.Name].setLatency(0)
				began := time.Now()
				old.node.link.hangUp()
				g.kill(old)
				for {
					_, err := survivor.Propose(t.Context(), Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
					if took := time.Since(began); took > c.within {
						t.Fatalf("no write within %v, in term %d: %v", took, survivor.node.raft.CurrentTerm(), err)
					}
					if err == nil {
						break
					}
				}
				t.Logf("writes resumed after %v", time.Since(began))
				for _, b := range brakes {
					b.setLatency(0)
				}
			})
		})
	}
}

// Shared storage pauses all disks for longer than a node tolerates alone.
func TestAllDisksPause(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.pipes = &pipes{}
		var logged lockedText
		g.log = slog.New(slog.NewTextHandler(&logged, nil))
		brakes := braked(g)
		leader := g.leader()
		term := leader.node.raft.CurrentTerm()
		propose(t, leader, Proposal{Tx: schemaOf(testSchema)})
		time.Sleep(time.Second) // a follower that lacks an acknowledged write does become stale
		var releases []func()
		for _, b := range brakes {
			releases = append(releases, b.hang())
			defer releases[len(releases)-1]()
		}
		if _, err := leader.Propose(t.Context(), Proposal{Tx: touch(t, "document:a#viewer@user:anne")}); !errors.As(err, new(*UnavailableError)) {
			t.Errorf("a write during the pause: %v", err)
		}
		for range DefaultDiskStallExit/time.Second + 5 {
			time.Sleep(time.Second)
			for name, r := range g.nodes {
				if err := errors.Join(r.Lagging(DefaultMaxStaleness), r.usable()); err != nil {
					t.Fatalf("%s: %v", name, err)
				}
			}
		}
		for _, release := range releases {
			release()
		}
		time.Sleep(time.Second)
		propose(t, g.follower(), Proposal{Tx: touch(t, "document:b#viewer@user:anne")})
		if leader.node.raft.CurrentTerm() != term || strings.Contains(logged.String(), "firewall") {
			t.Errorf("the term went from %d to %d:\n%s", term, leader.node.raft.CurrentTerm(), logged.String())
		}
	})
}

type lockedText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lockedText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lockedText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// A single node can be told to hold an election while it waits for the barrier of the last one.
// Raft must not wait for this package to notice each change of leadership.
func TestRepeatedElectionsOfSingleNode(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		b := &brake{slow: 10 * time.Millisecond}
		r := open(t, Config{InMemory: true, hold: b.hold, Logger: slog.New(slog.DiscardHandler)})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		for range 200 {
			r.node.link.nudge(ctx.Done())
		}
		for r.node.raft.State() != raft.Leader || !r.Leading() {
			if ctx.Err() != nil {
				t.Fatal("raft's main loop is blocked")
			}
			time.Sleep(100 * time.Millisecond)
		}
		b.setLatency(0)
		time.Sleep(time.Second)
		propose(t, r, Proposal{Tx: schemaOf(testSchema)})
	})
}

func TestLargeAppendIsSeveralWrites(t *testing.T) {
	writes := 0
	stored := raft.NewInmemStore()
	logs := &diskwatch.Log{LogStore: stored, Disk: diskwatch.New(func() time.Duration { return 0 }, func() { writes++ })}
	var entries []*raft.Log
	for i := range 9 {
		entries = append(entries, &raft.Log{Index: uint64(i + 1), Data: make([]byte, diskwatch.MaxWrite/4)})
	}
	if err := logs.StoreLogs(entries); err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if err := stored.GetLog(e.Index, new(raft.Log)); err != nil {
			t.Errorf("entry %d: %v", e.Index, err)
		}
	}
	if writes != 3 {
		t.Errorf("%d writes, want 3", writes)
	}
}

func TestSnapshotIsSyncedAsItGrows(t *testing.T) {
	s, err := openSnapshots(&Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	syncs, flushes := 0, 0
	s.disk = diskwatch.New(func() time.Duration { return 0 }, func() { syncs++ })
	s.flushTerm = func() error {
		flushes++
		return nil
	}
	_, transport := raft.NewInmemTransport("")
	k, err := s.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 0, transport)
	if err != nil {
		t.Fatal(err)
	}
	data := make([]byte, 3*diskwatch.MaxWrite+1)
	n, err := k.Write(data)
	if err := errors.Join(err, k.Cancel()); err != nil || n != len(data) || syncs != 3 || flushes != 1 {
		t.Errorf("wrote %d of %d bytes with %d syncs, after %d flushes of the term: %v", n, len(data), syncs, flushes, err)
	}
}

func TestSnapshotThatWaitsForTheStoreIsNoDiskStall(t *testing.T) {
	s, err := openSnapshots(&Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	var now time.Duration
	s.disk = diskwatch.New(func() time.Duration { return now }, func() {})
	s.settle = func(store.Revision) error {
		now += time.Hour
		if what, pending := s.disk.Pending(); pending > 0 {
			t.Errorf("a write to %s is pending for %v", what, pending)
		}
		return nil
	}
	_, transport := raft.NewInmemTransport("")
	k, err := s.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 0, transport)
	if err != nil {
		t.Fatal(err)
	}
	if err := k.Close(); err != nil || now == 0 {
		t.Errorf("closed after %v: %v", now, err)
	}
}

// A member that joins learns the term without voting, so only its first append stores it.
func TestTermIsStoredWithItsEntries(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		c := g.config("n1", 0)
		c.MaxVersion = formatVoteJournal - 1 // the stable store is then current without a restart
		c.minWritable = c.MaxVersion
		leader := g.open(c)
		written := propose(t, leader, Proposal{Tx: schemaOf(testSchema)})
		joined := g.open(g.config("n2", 0, "n1:1"))
		g.until("the new member has the entries", func() bool { return joined.Head() >= written.Revision })

		stored, err := raftfix.ReadVote(joined.node.files.stable)
		if want := leader.node.raft.CurrentTerm(); err != nil || stored.Term != want {
			t.Errorf("the stored term is %d, want %d: %v", stored.Term, want, err)
		}
	})
}
