package coverage

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

// answersOf returns the answers of each fixture's expectations.
func answersOf(t *testing.T, s *Suite) [][]string {
	t.Helper()
	var all [][]string
	for _, f := range s.fixtures {
		var answers []string
		for _, x := range f.expectations {
			answer, err := x.ask(t.Context(), s.engineOf(f, s.engine.Schema))
			answers = append(answers, fmt.Sprint(answer, err))
		}
		all = append(all, answers)
	}
	return all
}

// requireTested fails unless each rule that had a proposal is now tested, and no other verdict is worse.
func requireTested(t *testing.T, before, after *Report, file string) {
	t.Helper()
	for i, rule := range before.Rules {
		now := after.Rules[i].Verdict
		if (rule.Proposal != nil && now != Tested) || (rule.Verdict == Tested && now != Tested) {
			t.Fatalf("%s, and it is %s with %+v in\n%s", rule.Sentence(), now, rule.Proposal, file)
		}
	}
}

// TestPastingIntoValidationFiles pastes some proposals, and then all that remain, whose ids must avoid
// those of the first.
func TestPastingIntoValidationFiles(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	cases := 0
	for range testenv.Size(25, 500) {
		w := enginetest.NewWorld(random.Uint64())
		if w.Unstratified {
			continue
		}
		lines := (&Proposal{}).with(w.Relationships, "").Relationships
		assertions := map[string]string{}
		read := func() *validationfile.ValidationFile {
			parts := validationfile.Parts{Schema: w.Schema, Relationships: strings.Join(lines, "\n")}
			for _, section := range []string{"assertTrue", "assertFalse", "assertCaveated"} {
				parts.Assertions += section + ":\n" + assertions[section]
			}
			s := newSuite("")
			s.ReadParts(parts)
			return s
		}
		bystanders := func() [][]string {
			s := read()
			s.Claims = nil
			for _, q := range w.Questions {
				s.Claims = append(s.Claims, validationfile.Claim{Resource: q.Resource, Permission: q.Relation, Subject: q.Subject, Context: w.Context})
			}
			for _, r := range w.Relationships {
				s.Sets = append(s.Sets, validationfile.SetClaim{Resource: r.Resource, Permission: r.Relation})
			}
			measured, err := OfValidation(s, s.Engine(w.Now), "", "")
			if err != nil {
				t.Fatal(err)
			}
			return answersOf(t, measured)
		}
		if len(read().Errors) > 0 { // a world may violate its constraints
			continue
		}
		want := bystanders()
		s := read()
		first := measure(t, s, s.Engine(w.Now))
		report := first
		for _, share := range []float64{0.5, 1} {
			for _, rule := range report.Rules {
				if p := rule.Proposal; p != nil && random.Float64() < share {
					lines = append(lines, p.Relationships...)
					assertions[p.Section] += p.Text + "\n"
					cases += min(len(p.Relationships), 1)
				}
			}
			s = read()
			s.ValidateConstraints()
			for o, err := range s.Run(t.Context(), s.Engine(w.Now)) {
				if err != nil || o.Failure != "" {
					t.Fatalf("seed %d: %s: %s %v", w.Seed, o.Name, o.Failure, err)
				}
			}
			report = measure(t, s, s.Engine(w.Now))
		}
		requireTested(t, first, report, w.Schema)
		if !slices.EqualFunc(bystanders(), want, slices.Equal) {
			t.Fatalf("seed %d: the proposals change other answers", w.Seed)
		}
	}
	if cases == 0 {
		t.Error("no proposal had relationships")
	}
}

// randomStore returns a store file that ends in its tests, among which are lists.
func randomStore(random *rand.Rand) string {
	text := `model: |
  model
    schema 1.1
  type user
  type team
    relations
      define member: [user, user:*, team#member]
  type doc
    relations
      define parent: [doc]
      define public: [user:*]
      define guest: [user with seats]
      define editor: [user, team#member]
`
	operands := []string{"public", "guest", "editor", "editor from parent"}
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	var lists []string
	for i := range 3 {
		group := fmt.Sprintf("(%s %s %s)", pick(operands...), pick("or", "and", "but not"), pick(operands...))
		name := fmt.Sprint("can", i)
		text += fmt.Sprintf("      define %s: %s %s %s\n", name, pick("[user]", pick(operands...)), pick("or", "and", "but not"), group)
		operands = append(operands, name, name+" from parent")
		lists = append(lists, name+": []")
	}
	return text + `  condition seats(used: uint) {
    used < 10u
  }
tuples:
  - {user: "user:u1", relation: editor, object: "doc:case1_d1"}
tests:
  - {name: lists, list_objects: [{user: "user:u1", type: doc, assertions: {` + strings.Join(lists, ", ") + "}}]}\n"
}

func TestPastingIntoStoreFiles(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	path := filepath.Join(t.TempDir(), "store.fga.yaml")
	read := func(text string) (*Suite, *Report) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := OfStore(path, engine.Engine{Now: time.Now()}, 0)
		if err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		report, err := Measure(t.Context(), []*Suite{s}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		return s, report
	}
	for range testenv.Size(20, 300) {
		text := randomStore(random)
		s, before := read(text)
		for _, rule := range before.Rules {
			if rule.Proposal != nil {
				text += "  " + rule.Proposal.Text + "\n"
			} else if rule.Verdict == Untested {
				t.Fatalf("%s: %s\n%s", rule.Sentence(), rule.Reason, text)
			}
		}
		pasted, after := read(text)
		requireTested(t, before, after, text)
		lists := answersOf(t, s)[0]
		answers := slices.Concat(answersOf(t, pasted)...)
		if !slices.Equal(answers[:len(lists)], lists) {
			t.Fatalf("the proposals change the lists of\n%s", text)
		}
		file, err := fgafile.ReadStore(path)
		if err != nil {
			t.Fatal(err)
		}
		// The fixture without tuples of its own comes first.
		slices.SortStableFunc(file.Tests, func(a, b *fgafile.Test) int { return min(len(a.Tuples), 1) - min(len(b.Tuples), 1) })
		for i, test := range file.Tests[1:] {
			if granted := strings.HasPrefix(answers[len(lists)+i], "allow"); granted != test.Checks[0].GetExpectation() {
				t.Fatalf("the test %q fails in\n%s", test.Name, text)
			}
		}
	}
}

func TestRedundantRules(t *testing.T) {
	const head = `definition user {}
caveat open(hour int) { hour < 9 || hour >= 9 }
definition doc {
	relation owner: user
	relation editor: user
	relation guest: user with open
	permission edit = owner + editor
`
	for _, c := range []struct{ permissions, want string }{
		{"permission view = edit + owner", "redundant grant owner"},
		{"permission view = edit + owner // coverage-exempt: edit includes it", "exempt grant owner"},
		// The exemption must not pass from the redundant rule to the new one.
		{"permission view = edit + owner + guest // coverage-exempt: edit includes it", "could mean `owner`, `guest`"},
		// A cycle through an exclusion leaves the comparison undecided, which is no proof.
		{"relation parent: doc\npermission view = (edit + owner) - parent->view", "tested exclusion edit\nuntested exclusion owner"},
		// It does not matter for view, but an application can check manage.
		{"permission manage = owner\npermission view = edit + manage", "untested grant owner\ntested grant edit\nredundant grant manage"},
	} {
		report := measureParts(t, validationfile.Parts{
			Schema: head + c.permissions + "\n}", Relationships: "doc:a#editor@user:ana", Assertions: "assertTrue: [doc:a#view@user:ana]",
		})
		got := describe(report)
		if !strings.Contains(got, c.want) || !strings.Contains(got, "untested caveat open") || strings.Contains(got, "not needed") {
			t.Errorf("%s:\n%s", c.permissions, got)
		}
	}
}

// A rule of a partial is redundant only if it is in every type.
func TestRedundantInOneType(t *testing.T) {
	report := measureParts(t, validationfile.Parts{Schema: `use partial
definition user {}
partial shared {
	relation owner: user
	permission view = edit + owner
}
definition doc {
	...shared
	permission edit = owner
}
definition folder {
	...shared
	relation edit: user
}`})
	if got := describe(report); report.Count(Redundant) != 0 {
		t.Error(got)
	}
}

func TestCasesKeepConstraints(t *testing.T) {
	s := newSuite("")
	s.ReadParts(validationfile.Parts{Schema: `use constraint
definition user {}
definition doc {
	relation owner: user
	relation viewer: user
	relation banned: user
	constraint has_owner = at_least_one(owner)
	constraint apart = exclusive(viewer, banned)
	permission view = viewer - banned
}`})
	report := measure(t, s, s.Engine(time.Now()))
	for _, rule := range report.Rules {
		if (rule.Text == "banned") != (rule.Reason == onlyViolated) || rule.Verdict != Untested {
			t.Errorf("%s: %s %s %+v", rule.Sentence(), rule.Verdict, rule.Reason, rule.Proposal)
		}
	}
}

// A search that is cut short proves nothing.
func TestCaseTime(t *testing.T) {
	s := newSuite("")
	s.ReadParts(validationfile.Parts{Schema: "definition user {}\ndefinition doc {\nrelation owner: user\nrelation viewer: user\npermission view = viewer + owner\n}"})
	measured, err := OfValidation(s, s.Engine(time.Now()), "", "")
	if err != nil {
		t.Fatal(err)
	}
	report, err := Measure(t.Context(), []*Suite{measured}, Options{CaseTime: time.Nanosecond})
	if err != nil || report.Count(Untested) != 2 || report.Rules[1].Reason != outOfTime {
		t.Errorf("%v\n%s", err, describe(report))
	}
}

func TestNeverDenied(t *testing.T) {
	report := measureParts(t, validationfile.Parts{
		Schema: `definition user {}
definition doc {
	relation owner: user
	relation viewer: user
	permission view = viewer + owner
	permission edit = owner
	permission share = owner
	permission delete = view
}`,
		Relationships: "doc:a#owner@user:ana",
		Assertions:    "assertTrue: [doc:a#view@user:ana]\nassertFalse: [doc:a#edit@user:bo]",
		Expected:      `doc:a#share: ["[user:ana] is <doc:a#owner>"]`,
	})
	var got []string
	for _, p := range report.NeverDenied {
		got = append(got, fmt.Sprint(p.Name, " ", p.At.Line))
	}
	if !slices.Equal(got, []string{"doc#view 5", "doc#delete 8"}) {
		t.Error(got)
	}
}
