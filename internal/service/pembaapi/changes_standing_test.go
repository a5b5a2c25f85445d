package pembaapi_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// overlaps writes mistakes about Eve's relations to one document.
type overlaps struct {
	*servertest.Stepper
	id string
}

// write takes relations, of which a "-" deletes, or "clear" for a delete by filter.
func (o overlaps) write(command string) *pembav1.UndoSelection {
	if command == "clear" {
		o.Require(deleteWithDigest(o.Context(), o.Stepper, &v1.RelationshipFilter{ResourceType: "document", OptionalResourceId: o.id}, ""))
		return o.last()
	}
	var lines []string
	for word := range strings.FieldsSeq(command) {
		relation, deletes := strings.CutPrefix(word, "-")
		line := fmt.Sprintf("document:%s#%s@user:eve", o.id, relation)
		if deletes {
			line = "-" + line
		}
		lines = append(lines, line)
	}
	return o.apply(lines...)
}

func (o overlaps) apply(lines ...string) *pembav1.UndoSelection {
	o.Require(writeBulk(o.Context(), o.Stepper, &pembav1.WriteBulkOptions{}, lines...))
	return o.last()
}

func (o overlaps) last() *pembav1.UndoSelection {
	return &pembav1.UndoSelection{Revisions: []*pembav1.RevisionRange{{First: uint64(o.Replica.Head())}}, IncludeLeavers: true}
}

func (o overlaps) undo(selections ...*pembav1.UndoSelection) {
	o.Helper()
	for _, s := range selections {
		o.Require(runUndo(o.Context(), o.Stepper, s))
	}
}

func (o overlaps) expect(want string) {
	o.Helper()
	var got []string
	for r := range readState(o.Stepper, o.Replica.Head()) {
		got = append(got, r.Relation)
	}
	slices.Sort(got)
	if strings.Join(got, " ") != want {
		o.Fatalf("Eve has the relations %s, want [%s]", got, want)
	}
}

func (o overlaps) relations() map[string]bool {
	has := map[string]bool{}
	for r := range readState(o.Stepper, o.Replica.Head()) {
		has[r.Relation] = true
	}
	return has
}

func (o overlaps) expectLines(want ...string) {
	o.Helper()
	slices.Sort(want)
	if got := readState(o.Stepper, o.Replica.Head()).lines(); !slices.Equal(got, want) {
		o.Fatalf("the relationships are %s, want %s", got, want)
	}
}

func startOverlaps(t *testing.T) overlaps {
	s := startWithDeleteLimit(t, 100, nil)
	s.WriteSchema(confirmedSchema)
	return overlaps{s, "a"}
}

func onlyRelation(s *pembav1.UndoSelection, relation string) *pembav1.UndoSelection {
	return &pembav1.UndoSelection{Revisions: s.Revisions, Filter: &v1.RelationshipFilter{ResourceType: "document", OptionalRelation: relation}}
}

func TestStandingUndo(t *testing.T) {
	for name, run := range map[string]func(o overlaps){
		"keeps a filter from restoring a grant without its ban": func(o overlaps) {
			o.write("viewer banned")
			first := o.write("-banned")
			second := onlyRelation(o.write("clear"), "viewer")
			o.undo(first, second)
			o.expect("")
			o.undo(unsafePartOf(o.Stepper, second).GetSafeSelection())
			o.expect("banned viewer")
		},
		"keeps a ban that denies nothing yet, unless it is selected too": func(o overlaps) {
			o.write("banned")
			first := o.write("-banned")
			second := o.write("banned")
			o.undo(first)
			standing := o.last()
			second.Revisions[0].Last = standing.Revisions[0].First // a range does not select it
			o.undo(second)
			o.expect("banned")
			o.undo(&pembav1.UndoSelection{Revisions: slices.Concat(second.Revisions, standing.Revisions)})
			o.expect("")
		},
		"keeps what a later deployment has repaired": func(o overlaps) {
			o.deploy(anaViewsA)
			o.undo(o.deploy(boViewsA), o.deploy(anaViewsA))
			o.expectLines(anaViewsA)
		},
		"is superseded only by an undo of all its revisions": func(o overlaps) {
			o.write("viewer")
			first := o.write("-viewer")
			second := o.write("viewer")
			third := o.write("reader")
			both := func(a, b *pembav1.UndoSelection) *pembav1.UndoSelection {
				return &pembav1.UndoSelection{Revisions: slices.Concat(a.Revisions, b.Revisions)}
			}
			o.undo(both(second, third), both(first, second))
			o.expect("")
			o.undo(both(first, both(second, third)))
			o.expect("viewer")
		},
		"is continued by the next undo": func(o overlaps) {
			o.write("viewer banned")
			o.undo(o.write("-banned"), onlyRelation(o.write("clear"), ""), o.write("banned"))
			o.expect("banned viewer")
		},
		"withholds a mistaken grant that had replaced nobody": func(o overlaps) {
			first := o.write("viewer")
			o.Require(writeBulk(o.Context(), o.Stepper, &pembav1.WriteBulkOptions{}, "-"+eveViews, lateViewer))
			o.undo(first, o.last())
			o.expect("")
		},
		"covers its revision for an earlier undo": func(o overlaps) {
			o.write("viewer reader banned")
			first := o.write("-viewer -banned")
			second := o.write("-reader -banned")
			o.write("-reader")
			o.undo(second, first)
			o.expect("banned viewer")
		},
		"follows a complete undo": func(o overlaps) {
			first := o.write("viewer")
			second := o.write("viewer banned")
			o.undo(o.write("-viewer"), first, second)
			o.expect("banned viewer")
		},
		"applies only to its filter": func(o overlaps) {
			first := o.write("viewer reader")
			o.undo(onlyRelation(first, "reader"), o.write("clear"))
			o.expect("viewer")
		},
		"is not widened by a suggestion": func(o overlaps) {
			o.write("viewer reader banned")
			first := o.write("-banned -reader")
			second := onlyRelation(o.write("clear"), "viewer")
			o.undo(onlyRelation(first, "banned"))
			if unsafe := unsafePartOf(o.Stepper, second); unsafe == nil || unsafe.SafeSelection != nil {
				o.Errorf("the undo is reported as %v, want unsafe without a suggestion", unsafe)
			}
		},
		"lends its filter to a suggestion": func(o overlaps) {
			const boReads = "document:a#reader@user:bo"
			o.Write(boReads)
			first := o.apply(eveViews, "-"+boReads) // a replacement, whose undo is not inherited
			second := o.apply(eveViews, "-"+boReads, eveIsBanned)
			first.Filter = &v1.RelationshipFilter{ResourceType: "document", OptionalResourceId: o.id}
			second.Filter = first.Filter
			o.undo(first)
			o.undo(unsafePartOf(o.Stepper, second).GetSafeSelection())
			o.expectLines(boReads)
		},
		"ends when it is undone": func(o overlaps) {
			first := o.write("viewer reader")
			second := o.write("-viewer")
			o.undo(first)
			o.undo(o.last(), second)
			o.expect("reader viewer")
		},
		"yields to a later decision": func(o overlaps) {
			o.write("viewer banned")
			first := o.write("-banned")
			second := o.write("clear")
			o.undo(first)
			o.write("-banned")
			o.undo(second)
			o.expect("viewer")
		},
		"is recorded once": func(o overlaps) {
			first := o.write("viewer reader")
			o.write("viewer")
			head := o.Replica.Head()
			o.undo(first, first)
			if n := o.Replica.Head() - head; n != 2 {
				o.Errorf("two runs wrote %d revisions, want the record and one delete", n)
			}
		},
		"can be undone": func(o overlaps) {
			first := o.write("viewer reader")
			o.write("reader")
			o.undo(first)
			written := o.last()
			o.write("reader")
			o.undo(first, written) // the repetition is recorded after the write
			o.expect("reader viewer")
		},
	} {
		t.Run(name, func(t *testing.T) { run(startOverlaps(t)) })
	}
}

func TestStandingUndoOfAScopedKeySparesOtherTeams(t *testing.T) {
	const root, team = 0, 1
	callers, withKeys := servertest.TeamKeys(t, "", "types=group,user")
	s := startWithDeleteLimit(t, 100, withKeys)
	_, err := s.Schemas.WriteSchema(callers[root], &v1.WriteSchemaRequest{Schema: confirmedSchema + "\ndefinition group { relation member: user }"})
	s.Require(err)
	o := overlaps{s, "a"}
	write := func(caller int, line string) *pembav1.UndoSelection {
		s.Require(writeBulk(callers[caller], s, &pembav1.WriteBulkOptions{}, line))
		return o.last()
	}
	teamMistake := write(team, "group:g#member@user:eve")
	teamMistake.Revisions[0].Last = write(root, eveViews).Revisions[0].First
	write(team, "-group:g#member@user:eve")
	mistake := write(root, "-"+eveViews)
	s.Require(runUndo(callers[team], s, teamMistake))
	s.Require(runUndo(callers[root], s, mistake))
	o.expect("viewer")
}

// relationsAfter is the reference for overlaps.write.
func relationsAfter(commands []string) map[string]bool {
	has := map[string]bool{}
	for word := range strings.FieldsSeq(strings.Join(commands, " ")) {
		switch relation, deletes := strings.CutPrefix(word, "-"); {
		case word == "clear":
			clear(has)
		case deletes:
			delete(has, relation)
		default:
			has[relation] = true
		}
	}
	return has
}

// No undo may give access that Eve would lack if the mistakes undone so far had never been made.
// After the last one, a ban from before the mistakes must be back. The undo of all then restores everything.
func TestMistakesAreUndoneInAnyOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	draw := func() string {
		var words []string
		for _, relation := range []string{"viewer", "reader", "banned"} {
			if choice := random.IntN(3); choice < 2 {
				words = append(words, strings.Repeat("-", choice)+relation)
			}
		}
		if len(words) == 0 || random.IntN(5) == 0 {
			return "clear"
		}
		return strings.Join(words, " ")
	}
	o := startOverlaps(t)
	gains := 0
	for i := range testenv.Size(200, 2000) {
		o.id = fmt.Sprint(i)
		history := []string{draw()}
		o.write(history[0])
		var mistakes []*pembav1.UndoSelection
		for len(mistakes) < 3 {
			command := draw()
			if next := append(history, command); !maps.Equal(relationsAfter(history), relationsAfter(next)) {
				history = next
				mistakes = append(mistakes, o.write(command))
			}
		}
		remaining := slices.Clone(history)
		order := random.Perm(len(mistakes))
		for _, m := range order {
			before := o.MayView("document:"+o.id, "user:eve")
			o.undo(mistakes[m])
			remaining[m+1] = ""
			if before || !o.MayView("document:"+o.id, "user:eve") {
				continue
			}
			gains++
			if has := relationsAfter(remaining); has["banned"] || len(has) == 0 {
				t.Errorf("after %q, the undos in the order %v let Eve in at mistake %d", history, order, m)
			}
		}
		if relationsAfter(remaining)["banned"] && !o.relations()["banned"] {
			t.Errorf("after %q, the undos in the order %v leave Eve's ban missing", history, order)
		}
		o.undo(&pembav1.UndoSelection{Revisions: slices.Concat(mistakes[0].Revisions, mistakes[1].Revisions, mistakes[2].Revisions)})
		if got := o.relations(); !maps.Equal(got, relationsAfter(remaining)) {
			t.Errorf("after %q and undos in the order %v, the undo of all leaves %v", history, order, got)
		}
		o.write("clear")
	}
	if gains == 0 {
		t.Error("no undo restored access")
	}
}
