package undo_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/change/undo"
	"github.com/pemba-authz/pemba/internal/store"
)

var ana = engine.Object{Type: "user", ID: "ana"}

func TestLeavers(t *testing.T) {
	for _, c := range []struct{ name, before, mistake, later, lost string }{
		{"lost a membership", "X Y M", "-X -Y", "-M", "M"},
		{"the last loss is named", "X R M", "-X", "-M; -R", "R"},
		{"its ban would be lifted", "M", "B", "-M", "M"},
		{"lost nothing", "X Y M", "-X", "-Y", ""},
		{"lost it before the mistake", "X M; -M", "-X", "", ""},
		{"lost it in the mistake", "X M", "-X; -M", "", ""},
		{"lost it in the rest of the same delete", "X R", "page", "page", ""},
		{"regained it", "X M", "-X", "-M; M", ""},
		{"lost only a ban", "X B", "-X", "-B", ""},
		{"it expired", "R XE", "-R", "~X", ""},
		{"it had expired", "R XE", "-R", "-X", ""},
		{"gets only a ban back", "B M", "-B", "-M", ""},
		{"only loses a mistaken membership", "R", "M", "-R", ""},
		{"is skipped anyway", "X M", "-X", "leaver", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			w.write(c.before)
			mistake := w.write(c.mistake)
			w.now = w.now.Add(time.Hour)
			later := w.write(c.later)
			plan, err := w.plan(undo.Selection{Ranges: []undo.Range{mistake}})
			w.must(err)
			want := ""
			if c.lost != "" {
				want = fmt.Sprint(ana, " 1 ", expand(c.lost), " ", later.Last)
			}
			for _, when := range []string{"planned", "written"} {
				count, leavers := plan.Leavers(10)
				got := ""
				for _, l := range leavers {
					got += fmt.Sprint(l.Subject, " ", l.Updates, " ", l.Relationship, " ", l.By.Revision)
				}
				if got != want || count != len(leavers) {
					t.Errorf("%s: got %d, %q; want %q", when, count, got, want)
				}
				w.run(plan)
			}
		})
	}
}

func TestLeaversAreLimited(t *testing.T) {
	w := newWorld(t)
	w.write("X Y M group:g#member@user:bo")
	mistake := w.write("all")
	w.write("-M -group:g#member@user:bo")
	plan, err := w.plan(undo.Selection{Ranges: []undo.Range{mistake}})
	w.must(err)
	if count, first := plan.Leavers(1); count != 2 || len(first) != 1 || first[0].Subject != ana {
		t.Errorf("got %d and %v, want 2 and ana", count, first)
	}
}

func TestMoveIsNoLoss(t *testing.T) {
	w := newWorld(t)
	w.write("X M")
	mistake := w.write("-M")
	w.apply(store.Transaction{Moves: []store.Move{{Type: "doc", From: "viewer", To: "reader"}}, MoveLimit: 10, Metadata: map[string]any{"pemba-move": "doc#viewer=reader"}})
	plan, err := w.plan(undo.Selection{Ranges: []undo.Range{mistake}})
	w.must(err)
	if count, leavers := plan.Leavers(1); count != 0 || !slices.Contains(w.export(), expand("R")) {
		t.Errorf("got the leavers %v after the move to %v", leavers, w.export())
	}
}

func TestExcludedSubjects(t *testing.T) {
	group := engine.Object{Type: "group", ID: "g"}
	for _, c := range []struct {
		name, before, mistake, want string
		subject                     engine.Object
		excluded, conflicted        uint64
	}{
		{"its grant stays deleted", "X Y", "all", "Y", ana, 1, 0},
		{"its ban is restored", "B X Y", "all", "B Y", ana, 1, 0},
		{"its mistaken ban stays", "X", "B", "B X", ana, 1, 0},
		{"its mistaken grant is deleted", "", "X", "", ana, 0, 0},
		{"its mistaken membership is deleted", "H", "M", "H", ana, 0, 0},
		{"its usersets count", "G Y", "all", "Y", group, 1, 0},
		{"it is no longer in a banned group", "H M W Y", "-M -W -Y", "H", ana, 0, 3},
		{"a membership that may be a ban is reported", "H M", "-M", "H", ana, 0, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			w.write(c.before)
			other := engine.Object{Type: "user", ID: "zoe"}
			selection := undo.Selection{Ranges: []undo.Range{w.write(c.mistake)}, Excluded: []engine.Object{other, c.subject}}
			for round := range 2 {
				plan, err := w.plan(selection)
				w.must(err)
				counts := w.run(plan)
				if got := strings.Join(w.export(), " "); got != expand(c.want) || counts[undo.Excluded] != c.excluded || counts[undo.Conflicted] != c.conflicted {
					t.Errorf("round %d: got %q and %v, want %q", round, got, counts, expand(c.want))
				}
				if got := plan.Unaffected(); !slices.Contains(got, other) || slices.Contains(got, c.subject) != (c.excluded+c.conflicted == 0) {
					t.Errorf("round %d: %v are unaffected", round, got)
				}
			}
		})
	}
}

func TestExcludedTypeMustExist(t *testing.T) {
	w := newWorld(t)
	_, err := w.plan(undo.Selection{Ranges: []undo.Range{w.write("X")}, Excluded: []engine.Object{{Type: "usr", ID: "ana"}}})
	if !errors.As(err, new(*undo.RefusedError)) {
		t.Errorf("got %v, want a refusal", err)
	}
}

// The mistake extended a grant. Its removal after the plan turns the revert into a restore.
func TestExclusionFollowsRemoval(t *testing.T) {
	w := newWorld(t)
	w.write("XE")
	mistake := w.write("X[expiration:3000-03-03T00:00:00Z]")
	plan, err := w.plan(undo.Selection{Ranges: []undo.Range{mistake}, Excluded: []engine.Object{ana}})
	w.must(err)
	correct := w.now
	w.now = w.now.AddDate(1000, 0, 0) // the leader's clock is wrong
	w.write("~X")
	w.now = correct
	if counts := w.run(plan); counts[undo.Excluded] != 1 {
		t.Errorf("got %v and %v, want the grant to be excluded", counts, w.export())
	}
}
