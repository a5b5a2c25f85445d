package permsets

import (
	"context"
	"flag"
	"log/slog"
	"maps"
	"math/rand/v2"
	"reflect"
	"regexp"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

var stepWorlds = flag.Uint64("worlds", 25, "random worlds of TestStepsOfManyRevisions")

// TestStepsOfManyRevisions writes and deletes the same few relationships several times
// within each step, and sets permissions to nil and back. The rows that the steps lead to
// must be those of a new view.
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
	rows := freshRows(t, f)
	random := rand.New(rand.NewPCG(w.Seed, 2))
	for range min(8, len(w.Relationships)) {
		few := w.Relationships[random.IntN(len(w.Relationships)):]
		for range 1 + random.IntN(5) {
			op := []store.Op{store.Touch, store.Delete}[random.IntN(2)]
			write(store.Transaction{Updates: updates(op, few[random.IntN(min(2, len(few))):][:1])})
		}
		for range random.IntN(5) - 2 {
			write(store.Transaction{Schema: new(drawSchema(w.Schema, random))})
		}
		step, err := f.Next(t.Context(), time.Minute)
		if err != nil {
			t.Fatalf("%v\n%s", err, w)
		}
		if step.Rebuild != "" {
			rows = freshRows(t, f)
		}
		rows.Apply(step.Changes)
		changed += step.Changes.Len()
		if want := freshRows(t, f); !reflect.DeepEqual(rows, want) {
			t.Fatalf("the steps lead to %v, want %v\n%s", rows, want, w)
		}
	}
	return changed
}

var permissionLine = regexp.MustCompile(`(?m)^(\s*permission [^=]+=).*$`)

// drawSchema returns a schema with none, some or all of its permissions set to nil.
func drawSchema(text string, random *rand.Rand) string {
	share := random.IntN(4)
	return permissionLine.ReplaceAllStringFunc(text, func(line string) string {
		if random.IntN(3) < share {
			return permissionLine.ReplaceAllString(line, "$1 nil")
		}
		return line
	})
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

// followWorld starts a node with the first half of a world's relationships, and follows all
// of its permissions.
func followWorld(t *testing.T, w enginetest.World) (f *Follower, write func(store.Transaction), end func()) {
	t.Helper()
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, Store: store.Config{CacheBytes: 16 << 20}, Logger: slog.New(slog.DiscardHandler), Now: func() time.Time { return w.Now }})
	if err != nil {
		t.Fatal(err)
	}
	write = func(tx store.Transaction) {
		t.Helper()
		if _, err := r.Propose(t.Context(), replica.Proposal{Tx: tx}); err != nil {
			t.Fatalf("%v\n%s", err, w)
		}
	}
	write(store.Transaction{Schema: &w.Schema})
	write(store.Transaction{Updates: updates(store.Touch, w.Relationships[:len(w.Relationships)/2])})
	s := &Source{
		Replica: r, Now: func() time.Time { return time.Time{} },
		DerivedSets: (*replica.Snapshot).AllowsDerivedSets,
		Work:        func(context.Context) (func(), error) { return func() {}, nil },
	}
	f, err = s.Follow(t.Context(), everything(t, r), "")
	if err != nil {
		t.Fatalf("%v\n%s", err, w)
	}
	return f, write, func() {
		f.Close()
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}
}

func updates(op store.Op, all []engine.Relationship) (out []store.Update) {
	for _, r := range all {
		if op == store.Delete {
			r = r.Key()
		}
		out = append(out, store.Update{Op: op, Relationship: r})
	}
	return out
}

// everything returns all that can be followed.
func everything(t *testing.T, r *replica.Replica) (list List) {
	t.Helper()
	snap, err := r.SnapshotAt(r.Head())
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()
	s, err := snap.Schema()
	if err != nil {
		t.Fatal(err)
	}
	for _, relation := range s.Relations() {
		for _, subject := range s.Types() {
			p := Permission{ResourceType: relation.Type.Name, Permission: relation.Name, SubjectType: subject.Name, Wildcards: true}
			if (List{p}).Check(s) == nil {
				list = append(list, p)
			}
		}
	}
	return list.Sorted()
}
