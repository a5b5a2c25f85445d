package property

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

var (
	caveats = caveat.New()
	now     = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
)

func one[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func compile(t testing.TB, text string) *schema.Schema {
	t.Helper()
	s, err := schema.Compile(text, schema.Options{Caveats: caveats})
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return s
}

// drawSchema adds constraints to a random schema.
func drawSchema(t *testing.T, r *rand.Rand) *schema.Schema {
	s := compile(t, enginetest.NewWorld(r.Uint64()).Schema)
	text := "use constraint\n" + s.Canonical()
	for _, typ := range s.Types() {
		lasting := slices.DeleteFunc(slices.Clone(typ.Members), func(r *schema.Relation) bool {
			return r.IsPermission() || slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Expiration })
		})
		if len(lasting) < 2 || r.IntN(3) > 0 {
			continue
		}
		pair := r.Perm(len(lasting))
		first := lasting[pair[0]].Name
		call := one(r, "at_most_one("+first+")", "exclusive("+first+", "+lasting[pair[1]].Name+")")
		head := "definition " + typ.Name + " {"
		text = strings.Replace(text, head, head+"\nconstraint drawn = "+call+"\n", 1)
	}
	return compile(t, text)
}

// drawn is a random statement. Its meaning is in permissions that the test writes itself, and that
// only the reference evaluator reads.
type drawn struct {
	text      string
	typ       string
	assumed   bool
	anonymous bool
	subject   string   // "" for all types
	only      []string // the relations of at_most_one
	violation string   // the permission that must be empty
	general   bool     // it stands outside all definitions, and excepts the other types
}

type drawer struct {
	*rand.Rand
	schema *schema.Schema
	extra  map[string][]string // members for the reference, by type
	count  int
}

func (d *drawer) declare(t *schema.Type, name, expression string) {
	line := fmt.Sprintf("permission %s = %s", name, expression)
	if !slices.Contains(d.extra[t.Name], line) {
		d.extra[t.Name] = append(d.extra[t.Name], line)
	}
}

func (d *drawer) newName() string {
	d.count++
	return fmt.Sprint("extra", d.count)
}

// links returns the relations that an arrow may follow.
func links(t *schema.Type) (all []*schema.Relation) {
	for _, r := range t.Members {
		isPlain := !slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Wildcard || a.Relation != nil })
		if !r.IsPermission() && isPlain && len(r.Allowed[0].Type.Members) > 0 {
			all = append(all, r)
		}
	}
	return all
}

// operand returns one expression as a statement and as a permission would write it.
func (d *drawer) operand(t *schema.Type, depth int) (stated, plain string) {
	switch kind := d.IntN(7); {
	case kind < 2 && depth > 0:
		op := one(d.Rand, "+", "&", "-")
		x, plainX := d.operand(t, depth-1)
		y, plainY := d.operand(t, depth-1)
		return fmt.Sprintf("(%s %s %s)", x, op, y), fmt.Sprintf("(%s %s %s)", plainX, op, plainY)
	case kind == 2 && links(t) != nil:
		return d.repetition(t)
	case kind < 5 && links(t) != nil:
		return d.arrow(t)
	}
	name := one(d.Rand, t.Members...).Name
	return name, name
}

func (d *drawer) arrow(t *schema.Type) (stated, plain string) {
	left := one(d.Rand, links(t)...)
	target := left.Allowed[0].Type
	format := one(d.Rand, "%s->%s", "%s->%s", "%s.all(%s)")
	if links(target) == nil || d.IntN(2) == 0 {
		text := fmt.Sprintf(format, left.Name, one(d.Rand, target.Members...).Name)
		return text, text
	}
	middle := one(d.Rand, links(target)...)
	last := one(d.Rand, middle.Allowed[0].Type.Members...).Name
	name := d.newName()
	for _, a := range left.Allowed {
		r := a.Type.Relation(middle.Name)
		if r != nil && slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Type.Relation(last) != nil }) {
			d.declare(a.Type, name, middle.Name+"->"+last)
		}
	}
	return fmt.Sprintf(format, left.Name, middle.Name+"->"+last), fmt.Sprintf(format, left.Name, name)
}

// repetition is a recursive permission on every type for the reference.
func (d *drawer) repetition(t *schema.Type) (stated, plain string) {
	link := one(d.Rand, links(t)...)
	last := one(d.Rand, link.Allowed[0].Type.Members...).Name
	name := d.newName()
	for _, typ := range d.schema.Types() {
		operands := []string{"nil"}
		if typ.Relation(last) != nil {
			operands = append(operands, last)
		}
		r := typ.Relation(link.Name)
		if r != nil && !r.IsPermission() && !slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Wildcard }) {
			operands = append(operands, link.Name+"->"+name)
		}
		d.declare(typ, name, strings.Join(operands, " + "))
	}
	return fmt.Sprintf("(%s)*->%s", link.Name, last), name
}

// paired returns a statement about write_* and read_* on one type, which it adds to the schema.
func (d *drawer) paired(t *testing.T, typ *schema.Type) drawn {
	s := drawn{typ: typ.Name, violation: d.newName(), general: true}
	var members, except []string
	violations := []string{"nil"}
	for _, stem := range []string{"one", "two", "three"} {
		write := one(d.Rand, typ.Members...).Name
		read := one(d.Rand, write, write, one(d.Rand, typ.Members...).Name)
		members = append(members, fmt.Sprintf("permission write_%[1]s = %[2]s\npermission read_%[1]s = %[3]s\n", stem, write, read))
		if d.IntN(3) == 0 {
			except = append(except, typ.Name+"#write_"+stem)
		} else {
			violations = append(violations, fmt.Sprintf("(write_%[1]s - read_%[1]s)", stem))
		}
	}
	// The same names on a type that is excepted, and for which the statement is false.
	text := d.schema.Canonical() + "\ndefinition excepted {\nrelation any: excepted\npermission write_one = any\npermission read_one = nil\n}"
	head := "definition " + typ.Name + " {"
	d.schema = compile(t, strings.Replace(text, head, head+"\n"+strings.Join(members, ""), 1))
	s.text = fmt.Sprintf("property %s = implies(write_*, read_*) except %s", s.violation, strings.Join(append(except, one(d.Rand, "excepted", "excepted#write_one")), ", "))
	d.declare(typ, s.violation, strings.Join(violations, " + "))
	return s
}

func (d *drawer) statement(t *schema.Type, assumed bool) drawn {
	s := drawn{typ: t.Name, assumed: assumed, violation: d.newName()}
	head := "property " + s.violation
	if assumed {
		head = "assume " + s.violation
	}
	if assumed && links(t) != nil && d.IntN(2) == 0 {
		s.only = slices.Compact([]string{one(d.Rand, links(t)...).Name, one(d.Rand, links(t)...).Name})
		s.text = fmt.Sprintf("%s = at_most_one(%s)", head, strings.Join(s.only, ", "))
		return s
	}
	if d.IntN(4) == 0 {
		s.subject = one(d.Rand, d.schema.Types()...).Name
		head += ": " + s.subject
	}
	x, plainX := d.operand(t, 2)
	y, plainY := d.operand(t, 1)
	switch kind := d.IntN(5); {
	case kind == 0 && !assumed:
		s.anonymous = true
		s.text = fmt.Sprintf("%s = private(%s)", head, x)
		d.declare(t, s.violation, plainX)
	case kind == 1:
		s.text = fmt.Sprintf("%s = exclusive(%s, %s)", head, x, y)
		d.declare(t, s.violation, plainX+" & "+plainY)
	default:
		s.text = fmt.Sprintf("%s = implies(%s, %s)", head, x, y)
		d.declare(t, s.violation, plainX+" - "+plainY)
	}
	return s
}

// statements mixes in the rules whose truth depends on the premises.
func (d *drawer) statements() (all []drawn) {
	types := slices.DeleteFunc(slices.Clone(d.schema.Types()), func(t *schema.Type) bool { return len(t.Members) == 0 })
	for range d.IntN(3) {
		assumption := d.statement(one(d.Rand, types...), true)
		all = append(all, assumption, d.consequence(assumption))
	}
	for _, t := range types {
		for _, c := range t.Constraints {
			if c.Kind == schema.Exclusive {
				s := drawn{typ: t.Name, violation: d.newName()}
				s.text = fmt.Sprintf("property %s = exclusive(%s, %s)", s.violation, c.Relations[0].Name, c.Relations[1].Name)
				d.declare(t, s.violation, c.Relations[0].Name+" & "+c.Relations[1].Name)
				all = append(all, s)
			}
		}
	}
	for range 12 {
		all = append(all, d.statement(one(d.Rand, types...), false))
	}
	return all
}

// consequence returns a property that resembles an assumption, but may concern more.
func (d *drawer) consequence(assumption drawn) drawn {
	t := d.schema.Type(assumption.typ)
	s := drawn{typ: t.Name, violation: d.newName()}
	if assumption.only == nil {
		_, call, _ := strings.Cut(assumption.text, " = ")
		s.text = fmt.Sprintf("property %s = %s", s.violation, call)
		d.declare(t, s.violation, assumption.violation)
		return s
	}
	left := one(d.Rand, links(t)...)
	name := one(d.Rand, left.Allowed[0].Type.Members...).Name
	if len(assumption.only) > 1 {
		other := one(d.Rand, links(t)...)
		x := left.Name + "->" + name
		y := other.Name + "->" + one(d.Rand, other.Allowed[0].Type.Members...).Name
		member := one(d.Rand, t.Members...).Name
		y = one(d.Rand, y, member, "("+member+" - "+y+")") // neither a third relation nor an absent link is a rival
		s.text = fmt.Sprintf("property %s = exclusive(%s, %s)", s.violation, x, y)
		d.declare(t, s.violation, x+" & "+y)
		return s
	}
	s.text = fmt.Sprintf("property %s = implies(%[2]s->%[3]s, %[2]s.all(%[3]s))", s.violation, left.Name, name)
	d.declare(t, s.violation, fmt.Sprintf("%[1]s->%[2]s - %[1]s.all(%[2]s)", left.Name, name))
	return s
}

// tree returns the schema with the reference's permissions.
func (d *drawer) tree(t *testing.T) *syntax.File {
	text := d.schema.Canonical()
	for name, lines := range d.extra {
		head := "definition " + name + " {"
		text = strings.Replace(text, head, head+"\n"+strings.Join(lines, "\n")+"\n", 1)
	}
	tree, faults := syntax.Parse(text)
	if faults != nil {
		t.Fatalf("%v\n%s", faults, text)
	}
	return tree
}

var ids = []string{"1", "2"}

// drawWorld returns relationships among two objects of each type, so cycles are common.
func drawWorld(r *rand.Rand, s *schema.Schema) (all []engine.Relationship) {
	density := r.Float64() * r.Float64()
	taken := map[engine.Relationship]bool{}
	for _, relation := range slices.Concat(s.Relations(), s.Relations()) {
		for _, a := range relation.Allowed {
			rel := engine.Relationship{Resource: engine.Object{Type: relation.Type.Name, ID: one(r, ids...)}, Relation: relation.Name}
			rel.Subject.Object = engine.Object{Type: a.Type.Name, ID: one(r, ids...)}
			if a.Relation != nil {
				rel.Subject.Relation = a.Relation.Name
			}
			if a.Wildcard {
				rel.Subject.ID = engine.Wildcard
			}
			rel.Trait = drawTrait(r, a)
			if r.Float64() < density && !taken[rel.Key()] {
				taken[rel.Key()] = true
				all = append(all, rel)
			}
		}
	}
	return all
}

func drawTrait(r *rand.Rand, a *schema.Allowed) *engine.Trait {
	if a.Caveat == nil && !a.Expiration {
		return nil
	}
	trait := &engine.Trait{}
	if a.Expiration {
		trait.Expires = now.Add(one(r, -time.Hour, time.Hour, time.Hour))
	}
	if a.Caveat != nil {
		trait.Caveat = a.Caveat.Name
		trait.Context = map[string]any{}
		for _, p := range a.Caveat.Params {
			trait.Context[p.Name] = map[string]any{"int": json.Number(fmt.Sprint(r.IntN(4))), "bool": r.IntN(2) == 0, "string": one(r, "red", "blue")}[p.Type.Name]
		}
	}
	return trait
}

// world is some relationships, as the reference sees them.
type world struct {
	relationships []engine.Relationship
	objects       []engine.Object // including a stranger of each type
	check         func(engine.Object, string, engine.Subject) enginetest.Outcome
}

const strangerID = "nobody"

func newWorld(t *testing.T, s *schema.Schema, tree *syntax.File, relationships []engine.Relationship) *world {
	reference, err := enginetest.NewReference(tree, relationships, nil, now)
	if err != nil {
		t.Fatal(err)
	}
	w := &world{relationships: relationships, check: reference.Check}
	for _, typ := range s.Types() {
		w.objects = append(w.objects, engine.Object{Type: typ.Name, ID: strangerID})
	}
	for _, r := range relationships {
		for _, o := range []engine.Object{r.Resource, r.Subject.Object} {
			if o.ID != engine.Wildcard && !slices.Contains(w.objects, o) {
				w.objects = append(w.objects, o)
			}
		}
	}
	return w
}

// violation describes where a statement is false or has no answer, or returns "".
func (w *world) violation(s drawn) string {
	counts := map[engine.Object]int{}
	for _, r := range w.relationships {
		if r.Resource.Type == s.typ && slices.Contains(s.only, r.Relation) && r.Trait.Alive(now) {
			counts[r.Resource]++
			if counts[r.Resource] > 1 {
				return r.Resource.String()
			}
		}
	}
	for _, o := range w.objects {
		for _, subject := range w.objects {
			concerned := (s.subject == "" || subject.Type == s.subject) && (!s.anonymous || (subject.ID == strangerID && subject != o))
			if s.only == nil && o.Type == s.typ && concerned && w.check(o, s.violation, engine.Subject{Object: subject}) != enginetest.No {
				return fmt.Sprint(subject, " on ", o)
			}
		}
	}
	return ""
}

func (w *world) satisfies(all []drawn) bool {
	return !slices.ContainsFunc(all, func(s drawn) bool { return s.assumed && w.violation(s) != "" })
}

// checkNeeds proves each property again, with only the assumptions that its proof names.
func checkNeeds(t *testing.T, m *Model, results []*Result) {
	for _, r := range results {
		if r.Verdict != Proved {
			continue
		}
		again := &Model{Schema: m.Schema, Statements: []schema.Statement{r.Statement}}
		for _, s := range m.Statements {
			if slices.Contains(r.assumptions, wordingOf(s)) {
				again.Statements = append(again.Statements, s)
			}
		}
		if err := again.Check(t.Context()); err != nil {
			t.Fatalf("%s, but then: %v\nstatements: %v\n%s", r.Message(), err, m.Statements, m.Schema.Canonical())
		}
	}
}

// TestAgainstReference requires that no small world contradicts a proof, and that the reference
// confirms every refutation.
func TestAgainstReference(t *testing.T) {
	r := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	counts := map[Verdict]int{}
	for range testenv.Size(120, 3000) {
		d := &drawer{Rand: r, schema: drawSchema(t, r), extra: map[string][]string{}}
		all := d.statements()
		all = append(all, d.paired(t, d.schema.Type(one(r, all...).typ)))
		m := &Model{Schema: d.schema}
		for _, s := range all {
			if s.general {
				s.typ = ""
			}
			m.Statements = append(m.Statements, schema.Statement{Type: s.typ, Text: s.text})
		}
		results, err := m.Prove(t.Context(), true)
		if err != nil {
			t.Fatal(err)
		}
		checkNeeds(t, m, results)
		tree := d.tree(t)
		fail := func(s drawn, w *world, problem string) {
			t.Fatalf("%s: %s: %s\nworld: %v\nstatements: %v\n%s", s.typ, s.text, problem, w.relationships, m.Statements, d.schema.Canonical())
		}
		var proved []drawn
		for i, result := range results {
			counts[result.Verdict]++
			if result.Verdict == Proved || strings.Contains(result.reason, "vacuous") {
				proved = append(proved, all[i])
			}
			all[i].assumed = result.Verdict == Assumed
		}
		// An assumption about self can be false for every object, whatever the example holds.
		satisfiable := newWorld(t, d.schema, tree, nil).satisfies(all)
		for i, result := range results {
			if result.Verdict != Refuted {
				continue
			}
			w := newWorld(t, d.schema, tree, result.Example.Relationships)
			if w.check(result.Example.Resource, all[i].violation, engine.Subject{Object: result.Example.Subject}) != enginetest.Yes || (satisfiable && !w.satisfies(all)) {
				fail(all[i], w, "the reference does not confirm: "+result.Message())
			}
		}
		for range 25 {
			w := newWorld(t, d.schema, tree, drawWorld(r, d.schema))
			if !w.satisfies(all) || len(engine.NewMemory(w.relationships...).Violations(d.schema)) > 0 {
				continue
			}
			for _, s := range proved {
				if where := w.violation(s); where != "" {
					fail(s, w, "it is proved, but false for "+where)
				}
			}
		}
	}
	t.Logf("verdicts: %v", counts)
	if counts[Proved] < counts[Undecided] || counts[Refuted] == 0 {
		t.Errorf("too few statements were decided: %v", counts)
	}
}
