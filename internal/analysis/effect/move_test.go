package effect

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/schema"
)

func movable(t *testing.T, view string) *schema.Schema {
	t.Helper()
	s, err := schema.Compile(`definition doc {
		relation old: doc
		relation new: doc
		relation other: doc
		relation sets: doc#old | doc#new
		permission both = old + new
		permission view = `+view+"\n}", schema.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestUnsafeInBatches(t *testing.T) {
	for view, want := range map[string]bool{
		"old": false, "other - old": false, "old - new": false, "other - both": false, "other.all(both)": false, "sets": false,
		"other - (other->old + other->new)": false, "other + old->view + new->view": false, "(old - other) + (new - other)": false,
		"old & new": true, "old->new": true, "other - sets": true, "old.all(other) + new.all(other)": true, "new + old->view": true,
		"other - (old->old + new->new + old->new)": true,
	} {
		if got := UnsafeInBatches(movable(t, view), engine.Renaming{Type: "doc", From: "old", To: "new"}); (len(got) > 0) != want {
			t.Errorf("%s: %q", view, got)
		}
	}
}

func randomRule(random *rand.Rand, depth int) string {
	pick := func(words string) string { all := strings.Fields(words); return all[random.IntN(len(all))] }
	if depth > 0 {
		return "(" + randomRule(random, random.IntN(depth)) + " " + pick("+ + & -") + " " + randomRule(random, depth-1) + ")"
	}
	return strings.NewReplacer("L", pick("old new other"), "R", pick("old new other both sets")).Replace(pick("R R R L->R L.all(R) (old->R+new->R)"))
}

// TestSafeMoves moves one relationship at a time wherever the analysis allows it.
func TestSafeMoves(t *testing.T) {
	docs := []engine.Object{{Type: "doc", ID: "a"}, {Type: "doc", ID: "b"}, {Type: "doc", ID: "c"}}
	for seed := range testenv.Size[uint64](500, 10_000) {
		random := rand.New(rand.NewPCG(seed, 0))
		s, m := movable(t, randomRule(random, random.IntN(3))), engine.Renaming{Type: "doc", From: "old", To: "new", Subjects: seed%3 == 0}
		if slices.Contains(UnsafeInBatches(s, m), "doc#view") {
			continue
		}
		stored := make([]engine.Relationship, 14)
		for i := range stored {
			relation, subject, _ := strings.Cut([]string{"old", "old", "new", "other", "other", "sets old", "sets new"}[random.IntN(7)], " ")
			stored[i] = engine.Relationship{Resource: docs[random.IntN(3)], Relation: relation, Subject: engine.Subject{Object: docs[random.IntN(3)], Relation: subject}}
		}
		allowed := func() (bits int) {
			w := enginetest.World{Schema: s.Source(), Relationships: engine.NewMemory(stored...).All()}
			reference, err := w.Reference()
			if err != nil {
				t.Fatal(err)
			}
			for i := range 9 {
				if reference.Check(docs[i/3], "view", engine.Subject{Object: docs[i%3]}) == enginetest.Yes {
					bits |= 1 << i
				}
			}
			return bits
		}
		stored = engine.NewMemory(stored...).All()
		start, during := allowed(), 0
		for _, i := range random.Perm(len(stored)) {
			if r := &stored[i]; r.Relation == m.From {
				r.Relation = m.To
			} else if m.Subjects && r.Subject.Relation == m.From {
				r.Subject.Relation = m.To
			}
			during |= allowed()
		}
		if during&^(start|allowed()) != 0 {
			t.Fatalf("seed %d: a part of %+v grants access in\n%s", seed, m, s.Source())
		}
	}
}
