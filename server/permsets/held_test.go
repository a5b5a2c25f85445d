package permsets

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/enginetest"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

const worlds = 60

// TestHeld follows all that random worlds have while their relationships come and go, and
// demands that rows which answer a check or a lookup say what the engine says: those of the revision
// that is read, and those of the one before.
func TestHeld(t *testing.T) {
	seen := map[engine.State]int{}
	changed, late := 0, 0
	for seed := range uint64(worlds) {
		w := enginetest.NewWorld(seed)
		if seed%3 == 0 {
			w = enginetest.NewFailingWorld(seed)
		}
		c, l := holdWorld(t, w, seen)
		changed, late = changed+c, late+l
	}
	if seen[engine.Yes] < 20*worlds || seen[engine.No] < 20*worlds || changed < 2*worlds || late < 20*worlds {
		t.Errorf("too little was answered: %v, %d of them by rows of an earlier revision, and %d changes", seen, late, changed)
	}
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
		Work: func(context.Context) (func(), error) { return func() {}, nil },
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

func holdWorld(t *testing.T, w enginetest.World, seen map[engine.State]int) (changed, late int) {
	t.Helper()
	f, write, end := followWorld(t, w)
	defer end()
	r, half := f.source.Replica, len(w.Relationships)/2
	held, err := f.View().held(t.Context())
	random := rand.New(rand.NewPCG(w.Seed, 1))
	for i := 0; err == nil; i++ {
		compare(t, w, r, held, seen)
		if i == 4 || half+i == len(w.Relationships) {
			return changed, late
		}
		tx := store.Transaction{Updates: updates(store.Touch, w.Relationships[half+i:half+i+1])}
		if gone := w.Relationships[random.IntN(half+1)]; i%2 == 1 && gone.Key() != tx.Updates[0].Relationship.Key() {
			tx.Updates = append(tx.Updates, updates(store.Delete, []engine.Relationship{gone})...)
		}
		write(tx)
		late += compare(t, w, r, held, seen)
		var step *Step
		if step, err = f.Next(t.Context(), time.Minute); err == nil {
			changed += step.Changes.Len()
			err = held.apply(step)
		}
	}
	return changed, late // some sets have no answer: nothing is answered from rows then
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

// compare asks at the newest revision, and returns how many questions were answered.
func compare(t *testing.T, w enginetest.World, r *replica.Replica, held *heldRows, seen map[engine.State]int) (answered int) {
	t.Helper()
	snap, err := r.SnapshotAt(r.Head())
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()
	e := engine.Engine{Schema: held.schema, Reader: snap, Now: w.Now, Limits: engine.Limits{Depth: depth}}
	for _, q := range w.Questions {
		compareLookups(t, w, &e, &Held{rows: held}, snap, q)
		yes, known := held.check(snap, q.Resource, q.Relation, q.Subject)
		if !known {
			continue
		}
		answer, err := e.Check(t.Context(), q.Resource, q.Relation, q.Subject)
		if err != nil || (answer.State == engine.Yes) != yes || answer.State == engine.Conditional || !answer.Until.IsZero() {
			t.Fatalf("%s: the rows say %t, the engine %+v, %v, in\n%s", q, yes, answer, err, w)
		}
		seen[answer.State]++
		answered++
	}
	return answered
}

// compareLookups compares the two lookups that go with a question. A subject that the rows
// let in must be found by them too, unless there are caveats.
func compareLookups(t *testing.T, w enginetest.World, e *engine.Engine, held *Held, snap *replica.Snapshot, q enginetest.Question) {
	t.Helper()
	ctx := t.Context()
	if known := held.Resources(snap, e.Schema, q.Resource.Type, q.Relation, q.Subject); known != nil {
		if got, want := results(known.Results(ctx, e, "")), results(e.LookupResources(ctx, q.Resource.Type, q.Relation, q.Subject, "")); got != want {
			t.Fatalf("resources of %s: the rows say %s, the engine %s, in\n%s", q, got, want, w)
		}
	} else if yes, _ := held.Check(snap, e.Schema, q.Resource, q.Relation, q.Subject); yes && len(e.Schema.Caveats()) == 0 {
		t.Fatalf("%s: the rows answer the check but not the lookup, in\n%s", q, w)
	}
	if known := held.Subjects(snap, e.Schema, q.Resource, q.Relation, q.Subject.Type); known != nil {
		if got, want := results(known.Results(ctx, e, "")), results(e.LookupSubjects(ctx, q.Resource, q.Relation, q.Subject.Type, "", "")); got != want {
			t.Fatalf("subjects of %s: the rows say %s, the engine %s, in\n%s", q, got, want, w)
		}
	}
}

func results[R any](all iter.Seq2[R, error]) string {
	var text []byte
	for r, err := range all {
		text = fmt.Appendln(text, r, err)
	}
	return string(text)
}

// TestAnswerable: rows answer no check that an expiration or "self" may decide.
func TestAnswerable(t *testing.T) {
	s, err := schema.Compile(`use expiration
		use self
		definition user {
			relation friend: user
			permission profile = friend + self
		}
		definition document {
			relation viewer: user | user with expiration
			relation owner: user
			permission view = viewer + owner
			permission edit = owner - nil
		}`, schema.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, r := range s.Relations() {
		if answerable(r) {
			got = append(got, r.String())
		}
	}
	if want := []string{"document#edit", "document#owner", "user#friend"}; !slices.Equal(slices.Sorted(slices.Values(got)), want) {
		t.Errorf("answerable: %v, want %v", got, want)
	}
}
