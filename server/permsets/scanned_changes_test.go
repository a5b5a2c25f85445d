package permsets

import (
	"flag"
	"maps"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/enginetest"
	"github.com/pemba-authz/pemba/server/store"
)

var stepWorlds = flag.Uint64("worlds", 25, "random worlds of TestStepsOfManyRevisions")

// TestStepsOfManyRevisions writes and deletes the same few relationships several times
// within each step. The rows that the steps lead to must be those of a new view, which
// remembers nothing.
func TestStepsOfManyRevisions(t *testing.T) {
	changed := 0
	for seed := range *stepWorlds {
		changed += stepThrough(t, enginetest.NewWorld(seed))
	}
	if changed < 2*int(*stepWorlds) {
		t.Errorf("only %d rows changed", changed)
	}
}

func stepThrough(t *testing.T, w enginetest.World) (changed int) {
	f, write, end := followWorld(t, w)
	defer end()
	rows, random := freshRows(t, f), rand.New(rand.NewPCG(w.Seed, 2))
	for range min(8, len(w.Relationships)) {
		few := w.Relationships[random.IntN(len(w.Relationships)):]
		for range 1 + random.IntN(5) {
			op := []store.Op{store.Touch, store.Delete}[random.IntN(2)]
			write(store.Transaction{Updates: updates(op, few[random.IntN(min(2, len(few))):][:1])})
		}
		step, err := f.Next(t.Context(), time.Minute)
		if err != nil {
			t.Fatalf("%v\n%s", err, w)
		}
		rows.Apply(step.Changes)
		changed += step.Changes.Len()
		if want := freshRows(t, f); !reflect.DeepEqual(rows, want) {
			t.Fatalf("the steps lead to %v, want %v\n%s", rows, want, w)
		}
	}
	return changed
}

// freshRows reads all rows at the follower's revision through a view of its own.
func freshRows(t *testing.T, f *Follower) engine.SetRows {
	t.Helper()
	fresh, err := f.source.Follow(t.Context(), f.own, f.View().Token())
	if err != nil {
		t.Fatal(err)
	}
	defer fresh.Close()
	all := engine.NewSetRows()
	for rows, err := range fresh.View().Rows(t.Context(), engine.Object{}) {
		if err != nil {
			t.Fatal(err)
		}
		maps.Copy(all.Members, rows.Members)
		maps.Copy(all.Links, rows.Links)
	}
	return all
}
