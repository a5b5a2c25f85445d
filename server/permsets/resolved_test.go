package permsets

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/enginetest"
	"github.com/pemba-authz/pemba/server/store"
)

// TestChangesDuringSearch changes bans and groups while the search for resolved sets is under
// way, on both sides of where it stands. Several memberships at once must finish the search, and the
// rows must be those of a new view.
func TestChangesDuringSearch(t *testing.T) {
	const documents, every = 3*atLeast + 500, 250 // only every so many have bans
	parse := func(format string, args ...any) engine.Relationship {
		r, err := engine.ParseRelationship(fmt.Sprintf(format, args...))
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	var stored []engine.Relationship
	for d := range documents {
		stored = append(stored, parse("document:%04d#viewer@group:%d#member", d, d%3))
		if d%(2*every) == 0 {
			stored = append(stored, parse("document:%04d#banned@user:0", d))
		}
	}
	for seed := range uint64(4) {
		f, write, end := followWorld(t, enginetest.World{
			Relationships: slices.Concat(stored, stored), // the first half is written
			Schema: `definition user {}
				definition group { relation member: user }
				definition document {
					relation viewer: group#member
					relation banned: user
					permission view = viewer - banned
				}`,
		})
		rows, random := freshRows(t, f), rand.New(rand.NewPCG(seed, 3))
		for step := range 3 {
			for range int(seed) { // with seed 0, a single change leaves the search incomplete
				d := every * random.IntN(documents/every)
				for _, r := range []engine.Relationship{parse("document:%04d#banned@user:0", d), parse("document:%04d#viewer@group:%d#member", d, random.IntN(3))} {
					write(store.Transaction{Updates: updates([]store.Op{store.Touch, store.Delete}[random.IntN(2)], []engine.Relationship{r})})
				}
				for group := range 3 {
					write(store.Transaction{Updates: updates(store.Touch, []engine.Relationship{parse("group:%d#member@user:%d-%d", group, step, group)})})
				}
			}
			write(store.Transaction{Updates: updates(store.Touch, []engine.Relationship{parse("group:%d#member@user:0", step)})})
			next, err := f.Next(t.Context(), time.Minute)
			if err != nil {
				t.Fatal(err)
			}
			if complete := len(f.finder.types) == 0; complete != (seed > 0) {
				t.Errorf("seed %d, step %d: the search is complete: %v", seed, step, complete)
			}
			if rows.Apply(next.Changes); !reflect.DeepEqual(rows, freshRows(t, f)) {
				t.Fatalf("seed %d, step %d: the rows differ from those of a new view", seed, step)
			}
		}
		end()
	}
}
