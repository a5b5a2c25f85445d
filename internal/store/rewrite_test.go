package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// churned returns a store with one relationship, and 3,000 deleted ones below the floor.
func churned(t *testing.T, c Config) *Store {
	s, text := openAt(t, c, nil), testSchema
	apply(t, s, &Transaction{Schema: &text})
	apply(t, s, large(t, 3000))
	apply(t, s, &Transaction{Deletes: []FilterDelete{{Filter: Filter{ResourceType: "document"}}}})
	apply(t, s, large(t, 1))
	apply(t, s, &Transaction{Floor: s.Head()})
	return s
}

func TestCompactRemovesGarbage(t *testing.T) {
	for _, c := range []Config{{Dir: t.TempDir()}, {InMemory: true}} {
		c.MinFree, c.memTable = 1, smallMemTable
		s := churned(t, c)
		must(t, s.Compact(t.Context()))
		if g, err := s.Garbage(t.Context()); err != nil || !g.Worthwhile() {
			t.Errorf("versions that a replay of the log needs are gone: %+v, %v", g, err)
		}
		must(t, s.Settle(s.Head()))
		must(t, s.Compact(t.Context()))
		if g, err := s.Garbage(t.Context()); err != nil || g.Bytes != 0 || g.Versions > 10 || count(t, s) != 1 {
			t.Errorf("after the compaction: %+v, %v", g, err)
		}
		shut(t, s)
	}
}

// TestCompactCrash opens what a crash at each step leaves, with writes between the steps.
func TestCompactCrash(t *testing.T) {
	c := Config{Dir: t.TempDir(), MinFree: 1, memTable: smallMemTable}
	s := churned(t, c)
	must(t, s.Settle(s.Head()))
	states := map[string][]byte{}
	s.step = func(step string) {
		switch step {
		case "removed":
			return
		case "copied", "caught up":
			apply(t, s, large(t, 5+len(states)))
		}
		dir := t.TempDir()
		must(t, os.CopyFS(dir, os.DirFS(c.Dir)))
		states[dir] = bytes.Clone(s.state.encode())
	}
	must(t, s.Compact(t.Context()))
	shut(t, s)
	if len(states) != 4 {
		t.Fatalf("%d steps, want 4", len(states))
	}
	for dir, state := range states {
		c.Dir = dir
		s := openAt(t, c, state)
		if names, err := s.dir.databases(); err != nil || len(names) != 1 {
			t.Errorf("databases %v, %v", names, err)
		}
		shut(t, s)
	}
}

// TestCompactBesideWrites compares all retained history with a store that is never compacted.
func TestCompactBesideWrites(t *testing.T) {
	seed := testenv.Seed(t)
	history := func(compact bool) []byte {
		s, text := open(t, Config{Dir: t.TempDir(), MinFree: 1, memTable: smallMemTable}), testSchema
		apply(t, s, &Transaction{Schema: &text})
		random := rand.New(rand.NewPCG(seed, 0))
		var compacting sync.WaitGroup
		for i := range 400 {
			if i%50 != 49 { // which would load a dump
				must(t, disturb(s, random, i))
			} else if compact {
				compacting.Wait()
				compacting.Go(func() {
					if err := errors.Join(s.Compact(t.Context()), s.Verify(t.Context(), nil)); err != nil {
						t.Error(err)
					}
				})
			}
		}
		compacting.Wait()
		var dump bytes.Buffer
		must(t, s.Dump(t.Context(), s.Head(), &dump))
		return dump.Bytes()
	}
	if !bytes.Equal(history(true), history(false)) {
		t.Error("the compactions changed the history")
	}
}

func TestCompactKeepsRevocations(t *testing.T) {
	s := churned(t, Config{Dir: t.TempDir(), MinFree: 1, memTable: smallMemTable})
	const text = "document:d0#viewer@user:anne"
	found := func(sn *Snapshot) bool {
		r := parse(t, text)
		_, ok, err := sn.Find(r.Resource, r.Relation, r.Subject)
		must(t, err)
		return ok
	}
	before := snapshot(t, s, 0)
	s.step = func(step string) {
		if step == "caught up" && found(before) {
			apply(t, s, &Transaction{Updates: updates(t, Delete, text)})
		}
	}
	must(t, s.Compact(t.Context()))
	if got := fmt.Sprint(found(before), found(snapshot(t, s, before.rev)), found(snapshot(t, s, 0))); got != "true true false" {
		t.Errorf("found by the open snapshot, at its revision, at the head: %s", got)
	}
}

func TestCompactFails(t *testing.T) {
	s := tabled(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	s.step = func(string) { cancel() }
	if err := s.Compact(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
	p := places(t, s, "u007")[0]
	rot(t, p.name, p.at, 1)
	if err := s.Compact(t.Context()); !errors.As(err, new(*CorruptError)) {
		t.Errorf("with a damaged table: %v", err)
	}
	rot(t, p.name, p.at, 1)
	if names, err := s.dir.databases(); err != nil || len(names) != 1 {
		t.Errorf("databases %v, %v", names, err)
	}
	apply(t, s, large(t, 1))
	must(t, s.Verify(t.Context(), nil))
}

func TestUnreclaimed(t *testing.T) {
	c := Config{Dir: t.TempDir(), MinFree: 1, memTable: smallMemTable}
	s := churned(t, c)
	must(t, s.Settle(s.Head()))
	s = reopen(t, s, c)
	if g := s.Unreclaimed(); g.Bytes == 0 || g.TotalBytes == 0 {
		t.Errorf("after a restart with garbage: %+v", g)
	}
	must(t, s.Settle(s.Head()))
	must(t, s.Compact(t.Context()))
	s = reopen(t, s, c)
	if g := s.Unreclaimed(); g.Bytes != 0 {
		t.Errorf("after a compaction and a restart: %+v", g)
	}
	state, dump := dumpOf(t, s)
	member := open(t, Config{InMemory: true, memTable: smallMemTable})
	must(t, member.Load(t.Context(), state, bytes.NewReader(dump)))
	if g := member.Unreclaimed(); g.Bytes != 0 || member.Base() != s.Head() {
		t.Errorf("after a load: %+v, base %d", g, member.Base())
	}
}
