package store

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

func ignoreProgress(int64, int64) {}

// loadFirst loads a store in many runs.
func loadFirst(t *testing.T, s *Store, c FirstLoadConfig, all []engine.Relationship) error {
	t.Helper()
	e, sn := engineAt(t, s, 0)
	sn.Close()
	c.Schema = e.Schema
	c.Dir = t.TempDir()
	l := NewFirstLoad(c)
	l.forward.Memory = 1000
	l.reverse.Memory = 1000
	var err error
	for _, r := range all {
		err = cmp.Or(err, l.Add(r))
	}
	if err == nil {
		err = l.Index(t.Context(), ignoreProgress)
	}
	if err == nil {
		err = l.Fill(t.Context(), s, ignoreProgress)
	}
	return errors.Join(err, l.Close())
}

// TestFirstLoad compares the state with that after a transaction. The input repeats itself, and
// its earlier lines lack their traits where the schema allows that.
func TestFirstLoad(t *testing.T) {
	for seed := range uint64(12) {
		w := enginetest.NewWorld(seed)
		config := Config{InMemory: true, memTable: smallMemTable}
		written := open(t, config)
		loaded := open(t, config)
		apply(t, written, &Transaction{Schema: &w.Schema})
		apply(t, loaded, &Transaction{Schema: &w.Schema})
		e, sn := engineAt(t, loaded, 0)
		sn.Close()
		tx := &Transaction{}
		var input []engine.Relationship
		for _, r := range w.Relationships {
			tx.Updates = append(tx.Updates, Update{Op: Create, Relationship: r})
			if engine.Validate(e.Schema, r.Key()) == nil {
				input = append(input, r.Key())
			}
		}
		apply(t, written, tx)
		rng := rand.New(rand.NewPCG(seed, 0))
		count := len(w.Relationships)
		if seed == 0 { // several batches
			count = 2 * firstLoadBatch
		}
		for range count {
			input = append(input, w.Relationships[rng.IntN(len(w.Relationships))])
		}
		if err := loadFirst(t, loaded, FirstLoadConfig{}, append(input, w.Relationships...)); err != nil {
			t.Fatalf("world %d: %v", seed, err)
		}
		got, err := loaded.VerifyWith(t.Context(), VerifyOptions{})
		if err != nil || got.Hash != written.state.hash || !maps.Equal(loaded.state.counts, written.state.counts) {
			t.Errorf("world %d: state hash %s, want %s: %v", seed, got.Hash, written.state.hash, err)
		}
		if err := loadFirst(t, loaded, FirstLoadConfig{}, w.Relationships); err == nil {
			t.Errorf("world %d: a store with relationships was loaded", seed)
		}
		shut(t, written)
		shut(t, loaded)
	}
}

// TestFirstLoadChecksConstraints violates one at the first resource, and at the last.
func TestFirstLoadChecksConstraints(t *testing.T) {
	text := "use constraint\ndefinition user {}\ndefinition doc {\nrelation owner: user\nconstraint one = at_most_one(owner)\n}"
	s := open(t, Config{InMemory: true, memTable: smallMemTable})
	apply(t, s, &Transaction{Schema: &text})
	for _, second := range []string{"doc:a#owner@user:bo", "doc:b#owner@user:bo"} {
		all := []engine.Relationship{parse(t, second), parse(t, "doc:a#owner@user:ana"), parse(t, "doc:b#owner@user:ana")}
		if err := loadFirst(t, s, FirstLoadConfig{}, all); !errors.As(err, new(*ConstraintError)) {
			t.Errorf("%s: %v", second, err)
		}
	}
}

// The loader takes the state hash from Index, so only the comparison of both indexes notices this.
func TestFirstLoadRefusesChangedRuns(t *testing.T) {
	text := "definition user {}\ndefinition doc { relation viewer: user }"
	s := open(t, Config{InMemory: true, memTable: smallMemTable})
	apply(t, s, &Transaction{Schema: &text})
	e, sn := engineAt(t, s, 0)
	sn.Close()
	indexed := func(relationship string) *FirstLoad {
		l := NewFirstLoad(FirstLoadConfig{Dir: t.TempDir(), Schema: e.Schema})
		t.Cleanup(func() { _ = l.Close() }) // the test does not depend on it
		if err := cmp.Or(l.Add(parse(t, relationship)), l.Index(t.Context(), ignoreProgress)); err != nil {
			t.Fatal(err)
		}
		return l
	}
	l := indexed("doc:a#viewer@user:ana")
	l.forward = indexed("doc:a#viewer@user:eve").forward
	if err := l.Fill(t.Context(), s, ignoreProgress); !errors.As(err, new(*DumpError)) || s.state.relationships() != 0 {
		t.Errorf("%v, with %d relationships", err, s.state.relationships())
	}
}

// TestFirstLoadOnFullDisk lets the disk fill at each check in turn.
func TestFirstLoadOnFullDisk(t *testing.T) {
	text := "definition user {}\ndefinition doc { relation viewer: user }"
	s := open(t, Config{InMemory: true, memTable: smallMemTable})
	apply(t, s, &Transaction{Schema: &text})
	var all []engine.Relationship
	for i := range 200 {
		all = append(all, parse(t, fmt.Sprintf("doc:d%d#viewer@user:u%d", i, i)))
	}
	for checks := 0; ; checks++ {
		left := checks
		disk := func(string) (free, total uint64, err error) {
			left--
			if left < 0 {
				return 0, 1 << 40, nil
			}
			return 1 << 40, 1 << 40, nil
		}
		err := loadFirst(t, s, FirstLoadConfig{Store: Config{Disk: disk}}, all)
		if err == nil && checks > 0 && left >= 0 {
			break
		}
		if !errors.As(err, new(*DiskFullError)) || s.state.relationships() != 0 {
			t.Fatalf("full after %d checks: %v, with %d relationships", checks, err, s.state.relationships())
		}
	}
}
