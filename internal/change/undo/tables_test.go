package undo_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
	"github.com/pemba-authz/pemba/internal/change/undo"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
)

func (w *world) snapshot() *store.Snapshot {
	snap, err := w.store.Snapshot(0)
	w.must(err)
	w.Cleanup(snap.Close)
	return snap
}

func (w *world) planSince(first store.Revision) *undo.Plan {
	plan, err := w.plan(undo.Selection{Ranges: []undo.Range{{First: first, Last: w.store.Head()}}})
	w.must(err)
	return plan
}

// viewer has a caveat with a context of some size, unless that is 0.
func viewer(op store.Op, doc, user, contextSize int) store.Update {
	r := engine.Relationship{Resource: engine.Object{Type: "doc", ID: fmt.Sprint(doc)}, Relation: "viewer"}
	r.Subject.Object = engine.Object{Type: "user", ID: fmt.Sprint(user)}
	if contextSize > 0 && op != store.Delete {
		r.Trait = &engine.Trait{Caveat: "level", Context: map[string]any{"note": strings.Repeat("n", contextSize)}}
	}
	return store.Update{Op: op, Relationship: r}
}

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // also empties the pools
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestPlanMemoryIsBounded(t *testing.T) {
	for count, contextSize := range map[int]int{10_000: 0, 100: 13_000} {
		w := newWorld(t)
		w.scratch.Memory = 64 << 10
		var tx store.Transaction
		for i := range count {
			tx.Updates = append(tx.Updates, viewer(store.Touch, 0, i, contextSize))
		}
		w.apply(tx)
		mistake := w.write("all")
		plan := w.planSince(mistake.First)
		if counts, _ := plan.Summary(0); counts[undo.Restored] != uint64(count) {
			t.Fatalf("got %v, want %d restored", counts, count)
		}
		// Several plans make the store's background work negligible.
		const plans = 8
		before := liveHeap()
		for range plans {
			w.planSince(mistake.First) // open until the test ends
		}
		if each := (liveHeap() - before) / plans; each > 1<<20 {
			t.Errorf("a plan of %d relationships holds %d bytes", count, each)
		}
	}
}

// The index that finds the leaver's relationships cannot be written, so the conflict stays unknown.
func TestFailedFileWritesNothing(t *testing.T) {
	w := newWorld(t)
	var full error
	w.scratch.CheckSpace = func() error { return full }
	w.write("X")
	plan := w.planSince(w.write("-X").First)
	updates := slices.Collect(plan.Updates())
	w.write("leaver")
	full = errors.New("the disk is full")
	if _, err := plan.Write(t.Context(), w, updates); !errors.Is(err, full) || len(w.export()) > 0 {
		t.Errorf("got %v and %v, want the failure and no write", err, w.export())
	}
}

func (w *world) readAll(read func(after string) ([]engine.Entry, bool, error)) (all []engine.Entry) {
	for after := ""; ; after = all[len(all)-1].ID {
		page, more, err := read(after)
		w.must(err)
		all = append(all, page...)
		if !more {
			return all
		}
	}
}

func TestProposalEqualsEarlierState(t *testing.T) {
	const ids = 1500
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	for _, touched := range [][2]float64{{1, 0}, {0, 1}, {0.8, 0.5}} {
		w := newWorld(t)
		w.scratch.Memory = 16 << 10
		var states [2]*store.Snapshot
		for side, share := range touched {
			var tx store.Transaction
			for i := 1; i < ids; i++ {
				op := store.Delete
				if random.Float64() < share {
					op = store.Touch
				}
				size := random.IntN(3) * 300
				tx.Updates = append(tx.Updates, viewer(op, 0, i, size), viewer(op, i, 0, 0))
			}
			w.apply(tx)
			states[side] = w.snapshot()
		}
		c := accessdiff.Comparison{After: engine.Engine{Reader: states[1]}}
		w.planSince(w.store.Head()).Propose(&c)
		hub := viewer(store.Touch, 0, 0, 0).Relationship
		contents := func(r engine.Reader) []any {
			all := []any{
				w.readAll(func(after string) ([]engine.Entry, bool, error) {
					return r.Subjects(hub.Resource, "viewer", "user", "", after)
				}),
				w.readAll(func(after string) ([]engine.Entry, bool, error) {
					return r.Resources(hub.Subject, "doc", "viewer", after)
				}),
			}
			for i := range 100 {
				trait, stored, err := r.Find(hub.Resource, "viewer", viewer(store.Touch, 0, i, 0).Relationship.Subject)
				all = append(all, trait, stored, err)
			}
			return all
		}
		if !reflect.DeepEqual(contents(c.After.Reader), contents(states[0])) {
			t.Errorf("%v: the proposed state differs from the earlier one", touched)
		}
		for _, asSubject := range []bool{false, true} {
			got, err := c.Indexes[0].IDs(map[bool]string{false: "doc", true: "user"}[asSubject], asSubject, "", 3)
			if err != nil || touched[0] == 1 && !slices.Equal(got, []string{"0", "1", "10"}) {
				t.Errorf("got the ids %v and %v", got, err)
			}
		}
	}
}

// Validation in batches must agree with one dry run of all updates.
func TestValidateDividesResources(t *testing.T) {
	const text = `use constraint
	definition user {}
	definition doc {
		relation admin: user
		relation owner: user
		relation viewer: user
		%s
	}`
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	for _, constraint := range []string{"at_least_one(owner)", "at_most_one(owner)", "exclusive(admin, viewer)"} {
		w := newWorld(t)
		w.apply(store.Transaction{Schema: new(fmt.Sprintf(text, "constraint rule = "+constraint))})
		change := func() {
			for {
				var tx store.Transaction
				for _, i := range random.Perm(12)[:6] {
					u := viewer([]store.Op{store.Touch, store.Delete}[random.IntN(2)], i%2, i/2%2, 0)
					u.Relationship.Relation = []string{"admin", "owner", "viewer"}[i/4]
					tx.Updates = append(tx.Updates, u)
				}
				before := w.export()
				if w.Write(t.Context(), tx) == nil && !slices.Equal(before, w.export()) {
					return
				}
			}
		}
		refused := 0
		for round := 0; round < 100 || refused < 3; round++ {
			change()
			mistake := w.store.Head()
			change()
			plan, err := w.plan(undo.Selection{Ranges: []undo.Range{{First: mistake, Last: mistake}}})
			w.must(err)
			snap := w.snapshot()
			dryRun := func(updates []store.Update) error {
				_, err := snap.Validate(t.Context(), store.Transaction{Updates: updates})
				return err
			}
			want := dryRun(slices.Collect(plan.Updates()))
			if want != nil {
				refused++
			}
			for _, maxBytes := range []int{1, 1100} {
				if got := plan.Validate(snap, maxBytes, dryRun); fmt.Sprint(got) != fmt.Sprint(want) {
					t.Fatalf("%s: got %v, want %v", constraint, got, want)
				}
			}
			plan.Close()
		}
	}
}

// A request between two selected ranges is no conflict for what only the second one changed.
func TestRequestsBeforeTheChange(t *testing.T) {
	for _, between := range []string{"X", "leaver; X"} {
		w := newWorld(t)
		first := w.write("Y")
		w.write(between)
		plan, err := w.plan(undo.Selection{Ranges: []undo.Range{first, w.write("-X")}})
		w.must(err)
		if counts := w.run(plan); counts[undo.Restored] != 1 {
			t.Errorf("%s: got %v, want one restored", between, counts)
		}
	}
}
