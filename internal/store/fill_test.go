package store

import (
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

// fillWith fills a store with relationships in a random order, in many runs.
func fillWith(t *testing.T, s *Store, all []engine.Relationship) error {
	t.Helper()
	e, sn := engineAt(t, s, 0)
	sn.Close()
	dir := t.TempDir()
	sorted := NewSorted(e.Schema, dir)
	sorted.forward.Memory = 300
	sorted.reverse.Memory = 300
	var err error
	for _, i := range rand.New(rand.NewPCG(1, 8)).Perm(len(all)) {
		err = errors.Join(err, sorted.Add(all[i]))
	}
	err = errors.Join(err, s.Fill(t.Context(), sorted), sorted.Close())
	if left, readErr := os.ReadDir(dir); readErr != nil || len(left) > 0 {
		t.Errorf("files are left: %v, %v", left, readErr)
	}
	return err
}

// TestFill checks that Fill leads to the state that a transaction leads to, beside documents
// and tuples, and that the store opens again.
func TestFill(t *testing.T) {
	for seed := range uint64(12) {
		w := enginetest.NewWorld(seed)
		config := Config{InMemory: true, memTable: smallMemTable}
		written := open(t, config)
		if seed%4 == 0 {
			config.InMemory, config.Dir = false, t.TempDir()
		}
		filled := open(t, config)
		tuple := parse(t, "doc:a#viewer@user:anne")
		space := string(NewNamespace("other"))
		tuple.Resource.Type, tuple.Subject.Type = space+"doc", space+"user"
		for _, s := range []*Store{written, filled} {
			apply(t, s, &Transaction{Schema: &w.Schema})
			apply(t, s, &Transaction{Documents: []DocumentUpdate{{Key: "a", Class: ClassOpen, Value: []byte("1")}}})
			apply(t, s, &Transaction{Tuples: []TupleUpdate{{Op: Create, Relationship: tuple}}})
		}
		tx := &Transaction{}
		for _, r := range w.Relationships {
			tx.Updates = append(tx.Updates, Update{Op: Create, Relationship: r})
		}
		apply(t, written, tx)
		if err := fillWith(t, filled, w.Relationships); err != nil {
			t.Fatalf("world %d: %v", seed, err)
		}
		if !config.InMemory {
			filled = reopen(t, filled, config)
		}
		got, err := filled.VerifyWith(t.Context(), VerifyOptions{})
		if err != nil || got.Hash != written.state.hash || filled.Floor() != filled.Head() {
			t.Errorf("world %d: state hash %s, want %s; floor %d: %v", seed, got.Hash, written.state.hash, filled.Floor(), err)
		}
		shut(t, written)
		shut(t, filled)
	}
}

// TestFillRefuses checks that Fill refuses what a transaction would, and then changes nothing.
func TestFillRefuses(t *testing.T) {
	text := `use constraint
definition user {}
definition doc {
	relation owner: user
	relation viewer: user
	constraint owned = at_least_one(owner)
	constraint one_role = exclusive(owner, viewer)
}`
	s := open(t, Config{InMemory: true, memTable: smallMemTable})
	apply(t, s, &Transaction{Schema: &text})
	before := s.State()
	good := []engine.Relationship{parse(t, "doc:b#owner@user:anne"), parse(t, "doc:d#owner@user:anne")}
	for wrong, want := range map[string]any{
		"doc:b#owner@user:anne":  new(*DuplicateUpdateError),
		"doc:b#viewer@user:anne": new(*ConstraintError),
		"doc:a#viewer@user:anne": new(*ConstraintError),
		"doc:e#viewer@user:anne": new(*ConstraintError),
		"doc:b#editor@user:anne": new(*UpdateError),
	} {
		if err := fillWith(t, s, append(slices.Clone(good), parse(t, wrong))); !errors.As(err, want) || !slices.Equal(s.State(), before) {
			t.Errorf("with %s: %v", wrong, err)
		}
	}
	if err := fillWith(t, s, good[:1]); err != nil {
		t.Fatal(err)
	}
	if err := fillWith(t, s, good[1:]); err == nil {
		t.Error("a store with relationships was filled")
	}
}
