package effect

import (
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/engine/enginetest"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/schema"
)

func compile(t *testing.T, text string) *schema.Schema {
	t.Helper()
	s, err := schema.Compile(text, schema.Options{Caveats: caveat.New()})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestDirectionsOfOperators(t *testing.T) {
	s := compile(t, `definition user {}
		definition group {
			relation member: user | group#member
		}
		definition document {
			relation viewer: user
			relation staff: user
			relation banned: group#member
			relation pardoned: user
			relation author: user
			relation unused: user
			relation parent: document
			relation part: document
			permission blocked = banned - pardoned
			permission view = (author + parent->viewer) - blocked
			permission approve = (staff & part.all(viewer)) - author
		}`)
	table := Analyze(s)
	for _, c := range []struct {
		definition, relation string
		adding, deleting     Direction
		remote               bool
	}{
		{"document", "view", Widens, Narrows, false},
		{"document", "viewer", Widens, Narrows, true},
		{"document", "staff", Widens, Narrows, false},
		{"document", "unused", Widens, Narrows, false},
		{"document", "parent", Widens, Narrows, false},
		{"document", "pardoned", Widens, Narrows, false},
		{"document", "banned", Narrows, Widens, false},
		{"group", "member", Narrows, Widens, true},
		{"document", "author", Mixed, Mixed, false},
		{"document", "part", Mixed, Mixed, false},
	} {
		r := s.Relation(c.definition, c.relation)
		if d := table.Of[r]; d != c.adding || d.Inverse() != c.deleting || table.Remote[r] != c.remote {
			t.Errorf("adding %d, deleting %d, remote %t; want %+v", d, d.Inverse(), table.Remote[r], c)
		}
	}
}

// TestDirectionsMatchReference evaluates random worlds with and without each relationship.
// Answers may change only in the predicted direction, and on other objects only if it is remote.
func TestDirectionsMatchReference(t *testing.T) {
	var seen Direction
	for seed := range testenv.Size[uint64](40, 300) {
		w := enginetest.NewWorld(seed)
		s := compile(t, w.Schema)
		table := Analyze(s)
		w.Questions = slices.DeleteFunc(w.Questions, func(q enginetest.Question) bool {
			return table.Of[s.Relation(q.Resource.Type, q.Relation)]&Widens == 0 // it is only subtracted
		})
		after, all := referenceAnswers(t, w), w.Relationships
		for i := 0; i < len(all); i += 1 + len(all)/20 {
			added := all[i]
			r := s.Relation(added.Resource.Type, added.Relation)
			w.Relationships = slices.Concat(all[:i], all[i+1:])
			for j, before := range referenceAnswers(t, w) {
				if before == after[j] || max(before, after[j]) > enginetest.Yes {
					continue
				}
				moved := Widens
				if after[j] < before {
					moved = Narrows
				}
				seen |= moved
				if q := w.Questions[j]; table.Of[r]&moved == 0 || q.Resource != added.Resource && !table.Remote[r] {
					t.Fatalf("world %d: adding %s (direction %d, remote %t) changes %s from %s to %s\n%s",
						seed, added, table.Of[r], table.Remote[r], q, before, after[j], w.Schema)
				}
			}
		}
	}
	if seen != Mixed {
		t.Errorf("the worlds exercise only direction %d", seen)
	}
}

func referenceAnswers(t *testing.T, w enginetest.World) (answers []enginetest.Outcome) {
	t.Helper()
	reference, err := w.Reference()
	if err != nil {
		t.Fatal(err)
	}
	for _, q := range w.Questions {
		answers = append(answers, reference.Check(q.Resource, q.Relation, q.Subject))
	}
	return answers
}
