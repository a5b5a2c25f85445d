package coverage

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
)

func measureParts(t *testing.T, parts validationfile.Parts) *Report {
	t.Helper()
	s := newSuite("")
	s.ReadParts(parts)
	return measure(t, s, s.Engine(time.Now()))
}

// describe returns a line for each rule and problem.
func describe(r *Report) string {
	var lines []string
	for _, rule := range r.Rules {
		lines = append(lines, fmt.Sprintf("%s %s %s", rule.Verdict, rule.Kind, rule.Text))
	}
	for _, p := range r.Problems {
		lines = append(lines, fmt.Sprintf("%d: %s", p.At.Line, p.Msg))
	}
	return strings.Join(lines, "\n")
}

func TestKinds(t *testing.T) {
	report := measureParts(t, validationfile.Parts{Schema: `definition user {}
definition doc {
	relation reader: user
	relation banned: user
	relation pardoned: user
	relation parent: doc
	permission blocked = banned + nil
	permission view = (reader & parent.all(reader)) - (blocked - pardoned)
}`})
	want := `untested exclusion banned
untested exclusion blocked
untested intersection reader
untested intersection parent.all(reader)
untested intersection parent.all(reader)
untested grant (reader & parent.all(reader))
untested grant pardoned`
	if got := describe(report); got != want || report.Percent() != 0 {
		t.Errorf("%v %%\n%s", report.Percent(), got)
	}
}

// Without "+ owner", the answer depends on a caveat whose value has the wrong type.
func TestErrorsCountNeitherWay(t *testing.T) {
	report := measureParts(t, validationfile.Parts{
		Schema: `definition user {}
caveat early(hour int) { hour < 9 }
definition doc {
	relation reader: user with early
	relation owner: user
	permission view = reader + owner
}`,
		Relationships: "doc:a#owner@user:ana\ndoc:a#reader@user:ana[early]\ndoc:a#reader@user:bo[early]",
		Assertions:    `assertTrue: ['doc:a#view@user:ana with {"hour": "x"}', 'doc:a#view@user:bo with {"hour": 1}']`,
	})
	want := "untested caveat early\ntested grant reader\ninconclusive grant owner"
	if got := describe(report); got != want || report.Percent() != 50 {
		t.Errorf("%v %%\n%s", report.Percent(), got)
	}
	if p := report.Rules[0].Proposal; p.Section != "assertFalse" || !strings.Contains(p.Text, `doc:a#view@user:bo with {"hour":`) {
		t.Errorf("the proposal for the caveat is %+v", p)
	}
}

func TestExemptions(t *testing.T) {
	const head = "definition user {}\ndefinition doc {\nrelation aaa: user\nrelation bbb: user\nrelation ccc: user\n"
	for _, c := range []struct {
		permission string
		exempt     int
		problem    string
	}{
		{"permission view = aaa + bbb // coverage-exempt: never written", 1, ""},
		{"// coverage-exempt: never written\n// More text.\npermission view = aaa +\nbbb", 1, ""},
		{"/** Viewers.\n * coverage-exempt `+ bbb`, `ccc`: never written\n */\npermission view = aaa + bbb + ccc", 2, ""},
		{"permission view = aaa + // coverage-exempt: never written\nbbb", 0, "is not needed"},
		{"permission view = aaa + bbb + ccc // coverage-exempt: never written", 0, "could mean `bbb`, `ccc`"},
		{"permission view = aaa + bbb // coverage-exempt `aaa` `bbb`: never written", 1, "of `aaa` is not needed"},
		{"permission view = aaa + bbb // coverage-exempt `bb`: never written", 0, "the rules beside it are `aaa`, `bbb`"},
		{"permission view = aaa + bbb // coverage-exempt:", 0, "has no reason"},
		{"// coverage-exempt: never written\n\npermission view = aaa + bbb", 0, "not beside a rule"},
	} {
		report := measureParts(t, validationfile.Parts{
			Schema: head + c.permission + "\n}", Relationships: "doc:a#aaa@user:ana", Assertions: "assertTrue: [doc:a#view@user:ana]",
		})
		got := describe(report)
		if report.Count(Exempt) != c.exempt || !strings.Contains(got, c.problem) || (len(report.Problems) == 0) != (c.problem == "") {
			t.Errorf("%s:\n%s", c.permission, got)
		}
	}
}

func TestMeasureEndsWithItsContext(t *testing.T) {
	s := largeSuite(t, 1000)
	measured, err := OfValidation(s, s.Engine(time.Now()), "", "")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	calls := 0
	_, err = Measure(ctx, []*Suite{measured}, Options{Progress: func(int, int) {
		calls++
		cancel()
	}})
	if !errors.Is(err, context.Canceled) || calls != 1 {
		t.Errorf("after %d rules: %v", calls, err)
	}
}

// largeSuite has 300 rules and 2,000 expectations. Each type inherits from a parent, and has
// redundant rules, for which the search for a proposal reads all objects in vain.
func largeSuite(t testing.TB, relationships int) *validationfile.ValidationFile {
	const types = 20
	random := rand.New(rand.NewPCG(1, 0))
	text := "definition user {}\ndefinition team { relation member: user }\n"
	for i := range types {
		text += fmt.Sprintf(`definition type%d {
	relation parent: type%d
	relation owner: user
	relation editor: user | team#member
	relation viewer: user | team#member
	relation banned: user
	relation licensed: user:*
	permission manage = owner + parent->manage
	permission edit = (editor + manage) - banned
	permission view = (viewer + editor + edit + parent->view) - banned
	permission export = edit & view & licensed
	permission share = manage + owner
}
`, i, i/4)
	}
	s := newSuite("large")
	s.Compile("large", text, func(line, column int) validationfile.Place { return validationfile.Place{Line: line, Column: column} })
	objects := relationships / types / 5
	user := func() string { return fmt.Sprint("user:", random.IntN(relationships/10)) }
	team := func() string { return fmt.Sprint("team:", random.IntN(relationships/100)) }
	for len(s.Relationships) < relationships {
		i := random.IntN(types)
		id := random.IntN(objects)
		object := fmt.Sprintf("type%d:%d", i, id)
		lines := []string{
			object + "#owner@" + user(), object + "#editor@" + user(), object + "#viewer@" + user(), object + "#viewer@" + team() + "#member",
			object + "#banned@" + user(), object + "#licensed@user:*", team() + "#member@" + user(),
		}
		if i > 0 {
			lines = append(lines, fmt.Sprintf("%s#parent@type%d:%d", object, i/4, id))
		}
		r, err := engine.ParseRelationship(lines[random.IntN(len(lines))])
		if err != nil {
			t.Fatal(err)
		}
		s.Relationships = append(s.Relationships, r)
	}
	for len(s.Claims) < 2000 {
		r := s.Relationships[random.IntN(relationships)]
		if r.Resource.Type != "team" && r.Subject.Type == "user" && !r.Subject.IsWildcard() {
			permission := []string{"manage", "edit", "view", "export", "share"}[random.IntN(5)]
			s.Claims = append(s.Claims, validationfile.Claim{Resource: r.Resource, Permission: permission, Subject: r.Subject})
		}
	}
	return s
}

func BenchmarkMeasure(b *testing.B) {
	for _, relationships := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(relationships), func(b *testing.B) {
			s := largeSuite(b, relationships)
			var report *Report
			for b.Loop() {
				report = measure(b, s, s.Engine(time.Now()))
			}
			b.ReportMetric(float64(len(report.Rules)), "rules")
			b.ReportMetric(report.Percent(), "%tested")
		})
	}
}
