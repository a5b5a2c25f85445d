package coverage

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

func newSuite(file string) *validationfile.ValidationFile {
	return &validationfile.ValidationFile{File: file, CompileSchema: func(_, text string) (*schema.Schema, error) {
		return schema.Compile(text, schema.Options{Caveats: caveat.New()})
	}}
}

func measure(t testing.TB, s *validationfile.ValidationFile, e engine.Engine) *Report {
	t.Helper()
	if len(s.Errors) > 0 {
		t.Fatal(s.Errors)
	}
	measured, err := OfValidation(s, e, s.File, "")
	if err != nil {
		t.Fatal(err)
	}
	report, err := Measure(t.Context(), []*Suite{measured}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	return report
}

// TestAgainstReference reruns all expectations on each mutant with the reference evaluator.
func TestAgainstReference(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	seen := map[string]int{}
	for range testenv.Size(60, 1000) {
		w := enginetest.NewWorld(random.Uint64())
		if w.Unstratified { // the reference does not say which questions then end with an error
			continue
		}
		original, _ := syntax.Parse(w.Schema)
		s := newSuite("world")
		s.Compile("world", w.Schema, func(line, column int) validationfile.Place { return validationfile.Place{Line: line, Column: column} })
		s.Relationships = w.Relationships
		for _, q := range w.Questions[:min(len(w.Questions), random.IntN(60))] {
			s.Claims = append(s.Claims, validationfile.Claim{Resource: q.Resource, Permission: q.Relation, Subject: q.Subject, Context: w.Context})
		}
		report := measure(t, s, s.Engine(w.Now))
		requireAllOperands(t, original, report)
		for _, rule := range report.Rules {
			seen[fmt.Sprint(rule.Kind, rule.Verdict, rule.Proposal != nil)]++
			if problem := disagreement(t, w, s.Claims, original, rule); problem != "" {
				t.Fatalf("seed %d: %s: %s: %s\n%s", w.Seed, rule.At, rule.Sentence(), problem, w.Schema)
			}
		}
	}
	for _, kind := range kindOrder {
		for _, outcome := range []string{fmt.Sprint(kind, Tested, false), fmt.Sprint(kind, Untested, true)} {
			if seen[outcome] == 0 {
				t.Errorf("no rule was %s", outcome)
			}
		}
	}
	if seen[fmt.Sprint(Grant, Redundant, false)] == 0 {
		t.Error("no rule was redundant")
	}
}

// disagreement returns how the verdict or the proposal of a rule differs from the reference's.
func disagreement(t *testing.T, w enginetest.World, claims []validationfile.Claim, original *syntax.File, rule *Rule) string {
	mutant := mutateText(w.Schema, rule)
	if rule.Verdict == Inconclusive {
		if _, err := schema.CompileTree(mutant, schema.Options{Caveats: caveat.New()}); err == nil {
			return "its mutant compiles"
		}
		return ""
	}
	relationships := w.Relationships
	answers := func(file *syntax.File, context map[string]any) func(validationfile.Claim) enginetest.Outcome {
		reference, err := enginetest.NewReference(file, relationships, context, w.Now)
		if err != nil {
			t.Fatal(err)
		}
		return func(c validationfile.Claim) enginetest.Outcome {
			return reference.Check(c.Resource, c.Permission, c.Subject)
		}
	}
	before := answers(original, w.Context)
	after := answers(mutant, w.Context)
	conditional, _ := enginetest.Answered(engine.Conditional, nil)
	want := Untested
	for _, c := range claims {
		if before(c) != after(c) {
			want = Tested
		}
	}
	if rule.Verdict == Redundant {
		for _, q := range w.Questions {
			c := validationfile.Claim{Resource: q.Resource, Permission: q.Relation, Subject: q.Subject}
			if q.Subject.Relation == "" && before(c) != after(c) && before(c) != conditional && after(c) != conditional {
				return fmt.Sprintf("it is not redundant for %s", q)
			}
		}
		return ""
	}
	if rule.Verdict != want {
		return fmt.Sprintf("it is %s, not %s (%s)", rule.Verdict, want, rule.Reason)
	}
	if p := rule.Proposal; p != nil {
		pasted := newSuite("proposal")
		pasted.ReadParts(validationfile.Parts{Assertions: p.Section + ":\n" + p.Text})
		if len(pasted.Claims) != 1 {
			return fmt.Sprintf("%s cannot be pasted: %v", p.Text, pasted.Errors)
		}
		for _, line := range p.Relationships {
			r, err := engine.ParseRelationship(line)
			if err != nil {
				return err.Error()
			}
			relationships = append(slices.Clip(relationships), r)
		}
		c := pasted.Claims[0]
		expected, _ := enginetest.Answered(c.Want, nil)
		if answers(original, c.Context)(c) != expected || answers(mutant, c.Context)(c) == expected {
			return p.Text + " does not tell the two apart"
		}
	} else if want == Untested {
		before = answers(original, nil)
		after = answers(mutant, nil)
		for _, q := range w.Questions {
			c := validationfile.Claim{Resource: q.Resource, Permission: q.Relation, Subject: q.Subject}
			if q.Subject.Relation == "" && len(w.Relationships) > 0 && before(c) != after(c) && mentions(w, q.Resource) {
				return fmt.Sprintf("there is no proposal, but %s differs", q)
			}
		}
	}
	return ""
}

func mentions(w enginetest.World, o engine.Object) bool {
	return slices.ContainsFunc(w.Relationships, func(r engine.Relationship) bool { return r.Resource == o || r.Subject.Object == o })
}

// mutateText applies the change that a rule's sentence describes. It edits the text, unlike the package.
func mutateText(text string, rule *Rule) *syntax.File {
	before := text[:rule.Start.Offset]
	after := text[rule.End.Offset:]
	quoted := strings.Split(rule.Change, "`")[1]
	switch {
	case rule.Kind == Caveat:
		file, _ := syntax.Parse(text)
		for _, d := range file.Decls {
			if c, ok := d.(*syntax.Caveat); ok && c.Name.Name == rule.Text {
				c.Body = "(" + c.Body + ") || !(" + c.Body + ")" // true, once it has its parameters
			}
		}
		return file
	case strings.Contains(rule.Change, "becomes"):
		text = before + strings.Replace(rule.Text, ".all(", ".any(", 1) + after
	case quoted == "& "+rule.Text:
		text = strings.TrimSuffix(before, "& ") + after
	case quoted == rule.Text+" &":
		text = before + strings.TrimPrefix(after, " &")
	default:
		text = before + "nil" + after
	}
	file, faults := syntax.Parse(text)
	if faults != nil {
		panic(faults)
	}
	return file
}

// requireAllOperands fails unless each name, arrow and "self" of a permission is a rule.
func requireAllOperands(t *testing.T, file *syntax.File, report *Report) {
	rules := map[syntax.Pos]bool{}
	for _, r := range report.Rules {
		rules[r.Start] = rules[r.Start] || !strings.Contains(r.Text, " ")
	}
	var visit func(syntax.Expr)
	visit = func(x syntax.Expr) {
		switch inner := unparen(x).(type) {
		case *syntax.Binary:
			visit(inner.X)
			visit(inner.Y)
		case *syntax.Nil:
		default:
			if !rules[x.Position()] {
				t.Fatalf("%s at %s is no rule", syntax.ExprString(x), x.Position())
			}
		}
	}
	for _, decl := range file.Decls {
		if d, ok := decl.(*syntax.Definition); ok {
			for _, member := range d.Members {
				if p, ok := member.(*syntax.Permission); ok {
					visit(p.Expr)
				}
			}
		}
	}
}
