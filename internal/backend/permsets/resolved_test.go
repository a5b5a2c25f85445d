package permsets

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

// TestChangesDuringSearch changes bans and groups while the search for resolved sets is under
// way, on both sides of where it stands. A membership before other changes must finish the search, and
// the rows must be those of a new view.
func TestChangesDuringSearch(t *testing.T) {
	testenv.Long(t, "builds large graphs")
	const documents, every = 3*atLeast + 500, 250 // only every so many have bans
	parse := func(format string, args ...any) engine.Relationship {
		r, err := engine.ParseRelationship(fmt.Sprintf(format, args...))
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	for seed := range uint64(6) {
		// Changes are compared in the order of their types, so circles come before documents.
		group, crowded := []string{"group", "circle"}[seed%2], int(seed/2)
		var stored []engine.Relationship
		for d := range documents {
			stored = append(stored, parse("document:%04d#viewer@%s:%d#member", d, group, d%3))
			if d%(2*every) == 0 {
				stored = append(stored, parse("document:%04d#banned@user:0", d))
			}
		}
		f, write, end := followWorld(t, enginetest.World{
			Relationships: slices.Concat(stored, stored), // the first half is written
			Schema: fmt.Sprintf(`definition user {}
				definition %s { relation member: user }
				definition document {
					relation viewer: %[1]s#member
					relation banned: user
					permission view = viewer - banned
				}`, group),
		})
		change := func(op store.Op, format string, args ...any) {
			write(store.Transaction{Updates: updates(op, []engine.Relationship{parse(format, args...)})})
		}
		rows, random := freshRows(t, f), rand.New(rand.NewPCG(seed, 3))
		for step := range 3 {
			for range 3 {
				d, ops := every*random.IntN(documents/every), []store.Op{store.Touch, store.Delete}
				change(ops[random.IntN(2)], "document:%04d#banned@user:0", d)
				change(ops[random.IntN(2)], "document:%04d#viewer@%s:%d#member", d, group, random.IntN(3))
			}
			change(store.Touch, "%s:%d#member@user:0", group, step)
			for n := 0; n < 3 && step >= crowded; n++ {
				change(store.Touch, "%s:%d#member@user:%d-%[2]d", group, n, step)
			}
			next, err := f.Next(t.Context(), time.Minute)
			if err != nil {
				t.Fatal(err)
			}
			if complete := len(f.finder.types) == 0; complete != (step >= crowded || group == "circle") {
				t.Errorf("seed %d, step %d: the search is complete: %v", seed, step, complete)
			}
			if rows.Apply(next.Changes); !reflect.DeepEqual(rows, freshRows(t, f)) {
				t.Fatalf("seed %d, step %d: the rows differ from those of a new view", seed, step)
			}
		}
		end()
	}
}
