package witness

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

var caveats = caveat.New()

func one[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// editor makes random edits to a syntax tree, many of which change nothing or little.
type editor struct {
	*rand.Rand
	file  *syntax.File
	names []string // of relations and permissions in any definition
}

func (e *editor) name() syntax.Ident { return syntax.Ident{Name: one(e.Rand, e.names...)} }

func (e *editor) leaf() syntax.Expr {
	arrow := &syntax.Arrow{Left: syntax.Ident{Name: one(e.Rand, "parent", "home")}, Op: one(e.Rand, syntax.ArrowPlain, syntax.ArrowAll), Right: e.name()}
	return one[syntax.Expr](e.Rand, &syntax.Name{Ident: e.name()}, &syntax.Name{Ident: e.name()}, arrow, arrow, &syntax.Self{})
}

func join(x syntax.Expr, op byte, y syntax.Expr) syntax.Expr {
	return &syntax.Paren{X: &syntax.Binary{X: &syntax.Paren{X: x}, Op: op, Y: &syntax.Paren{X: y}}}
}

func (e *editor) expr(x syntax.Expr) syntax.Expr {
	switch x := x.(type) {
	case *syntax.Paren:
		return &syntax.Paren{X: e.expr(x.X)}
	case *syntax.Binary:
		return one(e.Rand, join(e.expr(x.X), x.Op, x.Y), join(x.X, x.Op, e.expr(x.Y)), join(x.Y, x.Op, x.X), join(x.X, one[byte](e.Rand, '+', '&', '-'), x.Y))
	case *syntax.Arrow:
		if e.IntN(2) == 0 {
			other := &syntax.Arrow{Left: x.Left, Op: one(e.Rand, syntax.ArrowPlain, syntax.ArrowAll), Right: x.Right}
			return one[syntax.Expr](e.Rand, other, join(x, one[byte](e.Rand, '+', '&'), other))
		}
	}
	y := e.leaf()
	return one(e.Rand, y, join(x, one[byte](e.Rand, '+', '&', '-'), y), join(x, '+', join(x, '&', y)), join(join(x, '-', y), '+', join(x, '&', y)))
}

func (e *editor) allowed(r *syntax.Relation) {
	a := *one(e.Rand, r.Allowed...)
	switch e.IntN(5) {
	case 0:
		a.Wildcard = !a.Wildcard
	case 1:
		a.Caveat = one(e.Rand, nil, &syntax.Ident{Name: "cond0"})
	case 2:
		a.Expiration = !a.Expiration
	case 3:
		a.Relation = one(e.Rand, nil, new(e.name()))
	case 4:
		r.Allowed = r.Allowed[min(1, len(r.Allowed)-1):]
		return
	}
	r.Allowed = append(r.Allowed[e.IntN(2):], &a)
}

func (e *editor) edit() {
	switch d := one(e.Rand, e.file.Decls...).(type) {
	case *syntax.Caveat:
		if e.IntN(25) == 0 {
			d.Body = "!(" + d.Body + ")"
		}
	case *syntax.Definition:
		if len(d.Members) == 0 {
			return
		}
		i := e.IntN(len(d.Members))
		switch m := d.Members[i].(type) {
		case *syntax.Relation:
			e.allowed(m)
		case *syntax.Permission:
			m.Expr = e.expr(m.Expr)
		}
		if e.IntN(10) == 0 {
			d.Members = slices.Delete(d.Members, i, i+1)
		}
	}
}

// side is a schema for the search and for the reference.
type side struct {
	text     string
	tree     *syntax.File
	compiled *schema.Schema
}

func newSide(text string) (*side, error) {
	tree, faults := syntax.Parse(text)
	if faults != nil {
		return nil, faults
	}
	compiled, err := schema.Compile(text, schema.Options{Caveats: caveats})
	return &side{text, tree, compiled}, err
}

func drawPair(t *testing.T, r *rand.Rand) (before, after *side) {
	before, err := newSide(enginetest.NewWorld(r.Uint64()).Schema)
	if err != nil {
		t.Fatal(err)
	}
	e := &editor{Rand: r}
	for _, set := range before.compiled.Relations() {
		e.names = append(e.names, set.Name)
	}
	for {
		e.file, _ = syntax.Parse(before.text)
		for range 1 + r.IntN(2) {
			e.edit()
		}
		after, err = newSide(enginetest.Print(e.file))
		if err != nil || after.compiled.Canonical() == before.compiled.Canonical() {
			continue
		}
		if r.IntN(2) == 0 {
			return after, before
		}
		return before, after
	}
}

// drawWorld returns relationships of both schemas among two objects of each type, so cycles are common.
func drawWorld(r *rand.Rand, sides ...*side) []engine.Relationship {
	density := r.Float64() * r.Float64()
	var all []engine.Relationship
	taken := map[engine.Relationship]bool{}
	for range 2 {
		for _, relation := range one(r, sides...).compiled.Relations() {
			for _, a := range relation.Allowed {
				k := kindOf(a)
				rel := engine.Relationship{
					Resource: engine.Object{Type: relation.Type.Name, ID: one(r, "1", "2")}, Relation: relation.Name,
					Subject: engine.Subject{Object: engine.Object{Type: k.typ, ID: one(r, "1", "2")}, Relation: k.relation},
				}
				if k.wildcard {
					rel.Subject.ID = engine.Wildcard
				}
				if k.caveat != "" || k.expires {
					rel.Trait = drawTrait(r, a)
				}
				if r.Float64() < density && !taken[rel.Key()] {
					taken[rel.Key()] = true
					all = append(all, rel)
				}
			}
		}
	}
	return all
}

func drawTrait(r *rand.Rand, a *schema.Allowed) *engine.Trait {
	trait := &engine.Trait{}
	if a.Expiration {
		trait.Expires = exampleTime.Add(one(r, -time.Hour, time.Hour, time.Hour))
	}
	if a.Caveat != nil {
		trait.Caveat = a.Caveat.Name
		trait.Context = map[string]any{}
		for _, p := range a.Caveat.Params {
			trait.Context[p.Name] = map[string]any{
				"int": json.Number(fmt.Sprint(r.IntN(4))), "bool": r.IntN(2) == 0, "string": one(r, "red", "blue"),
			}[p.Type.Name]
		}
	}
	return trait
}

// reference returns the reference's answers on the relationships that the schema allows.
func (s *side) reference(t *testing.T, all []engine.Relationship) func(engine.Object, string, engine.Subject) enginetest.Outcome {
	allowed := slices.DeleteFunc(slices.Clone(all), func(r engine.Relationship) bool { return engine.Validate(s.compiled, r) != nil })
	reference, err := enginetest.NewReference(s.tree, allowed, nil, exampleTime)
	if err != nil {
		t.Fatal(err)
	}
	return reference.Check
}

// TestAgainstReference requires that the reference confirms every example, and contradicts no proof.
func TestAgainstReference(t *testing.T) {
	r := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	counts := map[string]int{}
	for range testenv.Size(400, 6000) {
		before, after := drawPair(t, r)
		c := New(before.compiled, after.compiled, false)
		report, err := c.Report(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		fail := func(format string, args ...any) {
			t.Fatalf("%s\nbefore:\n%s\nafter:\n%s", fmt.Sprintf(format, args...), before.text, after.text)
		}
		attributed := map[string]bool{}
		for _, effect := range report.Effects {
			for _, x := range effect.Examples {
				attributed[fmt.Sprint(effect.Direction, Set{x.Resource.Type, x.Permission})] = true
				if fault := refute(t, x, before, after); fault != "" {
					fail("%s", fault)
				}
			}
		}
		for _, p := range report.Permissions {
			for d, f := range p.Findings {
				if (f.Example != nil) != attributed[fmt.Sprint(d, p.Set)] {
					fail("the difference of %s has no edit", p.Set)
				}
				switch {
				case !c.earlier.affected[p.Set]:
				case f.Example != nil:
					counts["example"]++
				case f.Undecided != "":
					counts[f.Undecided]++
				default:
					counts["proof"]++
				}
			}
		}
		for range 30 {
			world := drawWorld(r, before, after)
			if fault := contradict(report, c.subjects, before.reference(t, world), after.reference(t, world)); fault != "" {
				fail("%s in %v", fault, world)
			}
		}
	}
	t.Log(counts)
	if counts["proof"] < counts["example"]/2 || counts["example"] < counts["proof"]/10 {
		t.Errorf("one verdict is hardly tested: %v", counts)
	}
}

func refute(t *testing.T, x *Example, before, after *side) string {
	var world []engine.Relationship
	for _, r := range x.Relationships {
		world = append(world, r.Relationship)
	}
	was := before.reference(t, world)(x.Resource, x.Permission, x.Subject)
	is := after.reference(t, world)(x.Resource, x.Permission, x.Subject)
	if was.String() != x.Before.String() || is.String() != x.After.String() || was == is {
		return fmt.Sprintf("the example %+v has the answers %s and %s", x, was, is)
	}
	return ""
}

// contradict looks for a difference that the report has excluded.
func contradict(report *Report, subjects []Set, before, after func(engine.Object, string, engine.Subject) enginetest.Outcome) string {
	for _, p := range report.Permissions {
		for _, kind := range subjects {
			for _, id := range []string{"1", "2"} {
				resource := engine.Object{Type: p.Type, ID: id}
				subject := engine.Subject{Object: engine.Object{Type: kind.Type, ID: "1"}, Relation: kind.Name}
				was := before(resource, p.Name, subject) == enginetest.Yes
				is := after(resource, p.Name, subject) == enginetest.Yes
				f := p.Findings[Gain]
				if was {
					f = p.Findings[Loss]
				}
				if was != is && f.Example == nil && f.Undecided == "" {
					return fmt.Sprintf("%s#%s@%s was %t and is %t", resource, p.Name, subject, was, is)
				}
			}
		}
	}
	return ""
}
