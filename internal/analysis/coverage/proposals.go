package coverage

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// A mutant differs from its schema only if a changed permission does on some object. So the search
// lists the subjects of those permissions in both, and confirms each difference with two checks.

// maxContexts is the number of a file's own contexts that are tried for a conditional answer.
const maxContexts = 16

// propose sets Proposal or Reason, or finds the rule Redundant. mutants has the mutant of each use.
func (r *sharedRule) propose(ctx context.Context, mutants []*schema.Schema, cases *caseMaker) {
	var isUsed, hasTestFile bool
	var undecided string
	for i, use := range r.uses {
		isUsed = isUsed || len(use.mutation.changed) > 0
		for _, f := range use.run.fixtures {
			if f.format.propose == nil {
				continue
			}
			hasTestFile = true
			s := &search{run: use.run, fixture: f, mutant: use.run.engineOf(f, mutants[i])}
			r.Proposal = s.find(ctx, use.mutation)
			if r.Proposal != nil {
				return
			}
			undecided = cmp.Or(undecided, s.undecided)
		}
	}
	switch {
	case !hasTestFile:
		r.Reason = NoTestFile
	case !isUsed:
		r.Reason = "nothing in the schema uses it"
	default:
		cases.propose(ctx, r, mutants)
		if r.Reason != "" {
			r.Reason = cmp.Or(undecided, r.Reason)
		}
	}
}

// search looks for a question that a mutant answers differently on one fixture.
type search struct {
	*run
	fixture *fixture
	mutant  engine.Engine
	added   []engine.Relationship // those of the fixture, if it is a new case

	// conditional is the first difference with a conditional answer. A definite one is clearer.
	conditional *Proposal

	// undecided describes such a difference if the format cannot express it.
	undecided string
}

// subjectKind is a type, or a userset of it.
type subjectKind struct{ typeName, relation string }

// holders has the answers of the subjects that a lookup names, by id.
type holders map[string]engine.State

type holdersKey struct {
	fixture *fixture
	of      engine.Subject
	kind    subjectKind
}

func (s *search) find(ctx context.Context, m *mutation) *Proposal {
	sets := s.setsToCompare(m)
	for _, usersets := range []bool{false, true} { // applications rarely check usersets
		for _, set := range sets {
			if s.kinds[set] == nil {
				s.kinds[set] = subjectKinds(s.engine.Schema, set)
			}
			for _, kind := range s.kinds[set] {
				if (kind.relation != "") != usersets {
					continue
				}
				for _, id := range s.fixture.objects[set.Type.Name] {
					resource := engine.Object{Type: set.Type.Name, ID: id}
					if p := s.compare(ctx, resource, set.Name, kind); p != nil || ctx.Err() != nil {
						return p
					}
				}
			}
		}
		if s.conditional != nil {
			break
		}
	}
	return s.conditional
}

// setsToCompare prefers, for a caveat, the permissions of the same object to its relation.
func (s *search) setsToCompare(m *mutation) []*schema.Relation {
	affected := s.affectedBy(m)
	if m.permission != nil {
		return m.changed
	}
	sets := slices.DeleteFunc(slices.Clone(affected), func(r *schema.Relation) bool {
		return !r.IsPermission() || !slices.ContainsFunc(m.changed, func(c *schema.Relation) bool { return c.Type == r.Type })
	})
	if s.fixture.format.relations {
		sets = append(sets, m.changed...)
	}
	return sets
}

// subjectKinds returns the types and the usersets that the relations below a set allow.
func subjectKinds(s *schema.Schema, set *schema.Relation) []subjectKind {
	var kinds []subjectKind
	add := func(kind subjectKind) {
		if !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	// Relation.Reaches would omit what only the mutant reaches, such as an operand of an empty intersection.
	for _, r := range append(s.Needs(set), set) {
		for _, a := range r.Allowed {
			kind := subjectKind{typeName: a.Type.Name}
			if a.Relation != nil {
				kind.relation = a.Relation.Name
			}
			add(kind)
		}
		if slices.ContainsFunc(engine.Leaves(r), isSelf) {
			add(subjectKind{typeName: r.Type.Name})
		}
	}
	return kinds
}

func isSelf(x schema.Expr) bool {
	_, self := x.(*schema.Self)
	return self
}

// compare returns a proposal with a definite answer about one object, or nil.
func (s *search) compare(ctx context.Context, resource engine.Object, permission string, kind subjectKind) *Proposal {
	key := holdersKey{s.fixture, engine.Subject{Object: resource, Relation: permission}, kind}
	before, known := s.holders[key]
	if !known {
		before = lookup(ctx, s.engineOf(s.fixture, s.engine.Schema), resource, permission, kind)
		s.holders[key] = before
	}
	after := lookup(ctx, s.mutant, resource, permission, kind)
	var candidates []string
	for _, side := range []holders{before, after} {
		for id := range side {
			if before.of(id) != after.of(id) || before.of(id) == engine.Conditional {
				candidates = append(candidates, id)
			}
		}
	}
	slices.Sort(candidates)
	for _, id := range slices.Compact(candidates) {
		if id == engine.Wildcard {
			id = s.unusedID(kind.typeName)
		}
		subject := engine.Subject{Object: engine.Object{Type: kind.typeName, ID: id}, Relation: kind.relation}
		if p := s.distinguish(ctx, question{resource: resource, permission: permission, subject: subject}); p != nil {
			return p
		}
	}
	return nil
}

// lookup ignores errors: the subjects that have an answer come before them.
func lookup(ctx context.Context, e engine.Engine, resource engine.Object, permission string, kind subjectKind) holders {
	e.WildcardExceptions = true
	var found holders
	for subject, err := range e.LookupSubjects(ctx, resource, permission, kind.typeName, kind.relation, "") {
		if err != nil {
			break
		}
		if found == nil {
			found = holders{}
		}
		for _, exception := range subject.Excluded {
			found[exception.ID] = exception.State
		}
		found[subject.ID] = subject.State
	}
	return found
}

func (h holders) of(id string) engine.State {
	if state, named := h[id]; named {
		return state
	}
	return h[engine.Wildcard]
}

// unusedID returns a subject that only a wildcard includes.
func (s *search) unusedID(typeName string) string {
	id := "anyone"
	for slices.Contains(s.fixture.objects[typeName], id) {
		id += "_else"
	}
	return id
}

// distinguish returns a proposal if some context gives the question two different definite answers.
func (s *search) distinguish(ctx context.Context, q question) *Proposal {
	p, missing := s.try(ctx, q)
	if p != nil || len(missing) == 0 || !s.fixture.format.contexts {
		return p
	}
	for _, values := range slices.Concat(s.fixture.contexts, extremeContexts(s.engine.Schema)) {
		q.context = maps.Clone(values)
		maps.DeleteFunc(q.context, func(name string, _ any) bool { return !slices.Contains(missing, name) })
		if p, _ := s.try(ctx, q); p != nil {
			return p
		}
	}
	return nil
}

// try asks the schema and the mutant. It returns the parameters that either still needs.
func (s *search) try(ctx context.Context, q question) (definite *Proposal, missing []string) {
	before, err := q.check(ctx, s.engineOf(s.fixture, s.engine.Schema))
	if err != nil {
		return nil, nil
	}
	after, err := q.check(ctx, s.mutant)
	if err != nil {
		return nil, nil
	}
	missing = slices.Compact(slices.Sorted(slices.Values(slices.Concat(before.Missing, after.Missing))))
	format := s.fixture.format
	switch {
	case before.State == after.State:
	case before.State != engine.Conditional && after.State != engine.Conditional:
		return format.propose(q, before.State, s.added), nil
	case format.conditional && s.conditional == nil:
		s.conditional = format.propose(q, before.State, s.added)
	case s.undecided == "":
		q.resource.Type = s.language.typeName(q.resource.Type)
		q.subject.Type = s.language.typeName(q.subject.Type)
		s.undecided = fmt.Sprintf("it matters for %s#%s@%s, depending on %s: add that check, with a context in which it decides",
			q.resource, q.permission, q.subject, strings.Join(missing, ", "))
	}
	return nil, missing
}

// extremes has a low and a high value of each type of parameter. Most conditions compare a
// parameter with a stored value, and so differ for the two.
var extremes = map[string][2]any{
	"any":       {false, true},
	"bool":      {false, true},
	"bytes":     {"", "eA=="},
	"double":    {json.Number("0"), json.Number("1000000000")},
	"duration":  {"0s", "87600h"},
	"int":       {json.Number("0"), json.Number("1000000000")},
	"ipaddress": {"10.0.0.1", "203.0.113.1"},
	"list":      {[]any{}, []any{}},
	"map":       {map[string]any{}, map[string]any{}},
	"string":    {"", "other"},
	"timestamp": {"2000-01-01T00:00:00Z", "2999-01-01T00:00:00Z"},
	"uint":      {json.Number("0"), json.Number("1000000000")},
}

// extremeContexts returns a context with low values for all parameters, and one with high values.
func extremeContexts(s *schema.Schema) []map[string]any {
	contexts := []map[string]any{{}, {}}
	for _, c := range s.Caveats() {
		for _, p := range c.Params {
			for i, value := range extremes[p.Type.Name] {
				contexts[i][p.Name] = value
			}
		}
	}
	return contexts
}
