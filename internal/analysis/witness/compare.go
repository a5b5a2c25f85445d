package witness

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// Direction is the kind of a difference.
type Direction uint8

const (
	Gain Direction = iota // only the later schema allows a check
	Loss                  // only the earlier one does
)

// Comparison compares two schemas. It is not safe for concurrent use.
type Comparison struct {
	*terms
	openFGA  bool
	subjects []Set // the types and then the usersets, with the likeliest users first
	searches map[mode]*search
	values   map[string]map[string]any
}

// New returns a comparison. openFGA applies OpenFGA's rules, as in engine.Engine.
func New(before, after *schema.Schema, openFGA bool) *Comparison {
	return &Comparison{
		terms: newTerms(before, after), openFGA: openFGA, subjects: subjectsOf(before, after),
		searches: map[mode]*search{}, values: map[string]map[string]any{},
	}
}

// AddSubjectsOf makes a comparison of two excerpts also ask about the usersets that only the rest of
// their schema allows.
func (c *Comparison) AddSubjectsOf(whole *schema.Schema) {
	for _, r := range whole.Relations() {
		for _, a := range r.Allowed {
			if a.Relation == nil || c.before.Relation(a.Type.Name, a.Relation.Name) == nil {
				continue
			}
			if !slices.Contains(c.subjects, setOf(a.Relation)) {
				c.subjects = append(c.subjects, setOf(a.Relation))
			}
		}
	}
}

func subjectsOf(schemas ...*schema.Schema) []Set {
	uses := map[Set]int{}
	for _, s := range schemas {
		for _, t := range s.Types() {
			uses[Set{Type: t.Name}]++
		}
		for _, r := range s.Relations() {
			for _, a := range r.Allowed {
				uses[Set{a.Type.Name, kindOf(a).relation}]++
			}
		}
	}
	var subjects []Set
	for subject := range uses {
		subjects = append(subjects, subject)
	}
	slices.SortFunc(subjects, func(a, b Set) int {
		return cmp.Or(subjectRank(a)-subjectRank(b), uses[b]-uses[a], cmp.Compare(a.String(), b.String()))
	})
	return subjects
}

// subjectRank orders subjects by how readily a reviewer understands an example about them.
func subjectRank(s Set) int {
	switch {
	case s.Name != "":
		return 2
	case strings.HasSuffix(s.Type, "user"): // a type may have a prefix
		return 0
	}
	return 1
}

// Finding is the result for one set and direction. If it is the zero Finding, no relationships cause
// such a difference.
type Finding struct {
	Example *Example
	// Subjects are the types that have an example. Only if none does, it is the first userset that does.
	Subjects []Set
	// Undecided says why there is neither an example nor a proof.
	Undecided string
}

// question asks for a difference of one set.
type question struct {
	set       Set
	direction Direction
	subject   Set
	literals  []literal
}

func (c *Comparison) question(set Set, d Direction) question {
	before := c.set(c.earlier, set)
	after := c.set(c.later, set)
	if d == Gain {
		return question{set: set, direction: d, literals: []literal{after, before.not()}}
	}
	return question{set: set, direction: d, literals: []literal{before, after.not()}}
}

// allowing returns the schema that allows the check of a difference.
func (c *Comparison) allowing(d Direction) *schema.Schema {
	if d == Gain {
		return c.after
	}
	return c.before
}

// Find compares a set that both schemas have. It is faster after the sets on which that depends. Its
// only error is that of ctx.
func (c *Comparison) Find(ctx context.Context, set Set, d Direction) (Finding, error) {
	var f Finding
	if !c.earlier.affected[set] {
		return f, nil
	}
	q := c.question(set, d)
	allowing := c.allowing(d).Relation(set.Type, set.Name)
	for _, q.subject = range c.subjects {
		if ctx.Err() != nil || (f.Example != nil && q.subject.Name != "") {
			break
		}
		if !allowing.Reaches(q.subject.Type, q.subject.Name) {
			continue
		}
		example, doubt := c.findExample(ctx, q)
		if example != nil {
			f.Subjects = append(f.Subjects, q.subject)
			f.Example = cmp.Or(f.Example, example)
		} else if f.Example == nil && f.Undecided == "" {
			if reason := c.prove(q); reason != "" {
				f.Undecided = cmp.Or(doubt, reason)
			}
		}
	}
	if f.Example != nil {
		f.Undecided = ""
	}
	return f, ctx.Err()
}

func (c *Comparison) search(m mode) *search {
	if c.searches[m] == nil {
		s := &search{terms: c.terms, mode: m, nodes: map[string]*node{}, conflicts: map[literal][]literal{}}
		s.assumed = map[*term]assumption{}
		c.searches[m] = s
	}
	return c.searches[m]
}

var outOfSteps = fmt.Sprintf("the search needs more than its %d steps", maxSteps)

// findExample returns the most realistic example that it finds. Without one, doubt is "" if it has
// tried all relationships without cycles.
func (c *Comparison) findExample(ctx context.Context, q question) (best *Example, doubt string) {
	root, result := c.search(mode{subject: q.subject}).solve(q.set.Type, q.literals...)
	switch result {
	case impossible:
		return nil, ""
	case exhausted:
		return nil, outOfSteps
	}
	best = c.exampleOf(ctx, root, q)
	var kept preferences
	prefer := func(p preferences, isMet func(*Example) bool) {
		if best == nil || !isMet(best) {
			root, result := c.search(mode{subject: q.subject, preferences: p}).solve(q.set.Type, q.literals...)
			if result != possible {
				return
			}
			better := c.exampleOf(ctx, root, q)
			if better == nil || !isMet(better) {
				return
			}
			best = better
		}
		kept = p
	}
	prefer(preferences{constraints: c.allowing(q.direction)}, func(x *Example) bool { return len(x.Violations) == 0 })
	prefer(preferences{constraints: kept.constraints, inBoth: true}, func(x *Example) bool { return !x.needsRefused() })
	prefer(preferences{constraints: kept.constraints, inBoth: kept.inBoth, noCaveats: true}, func(x *Example) bool { return !x.needsCaveats() })
	if best == nil {
		return nil, cmp.Or(c.changedCaveatBelow(q.set), "the search found an example that the engine does not confirm")
	}
	return best, ""
}

// prove returns "" if no world has the difference, and otherwise why that is undecided.
func (c *Comparison) prove(q question) string {
	if c.before.Relation(q.set.Type, q.set.Name).Unstratified || c.after.Relation(q.set.Type, q.set.Name).Unstratified {
		return "it can depend on itself through the right side of an exclusion"
	}
	switch _, result := c.search(mode{subject: q.subject, proves: true}).solve(q.set.Type, q.literals...); result {
	case impossible:
		return ""
	case exhausted:
		return outOfSteps
	}
	return cmp.Or(c.changedCaveatBelow(q.set), "it may differ if relationships form a cycle")
}

// changedCaveatBelow describes a changed caveat on which a set depends, or returns "".
func (c *Comparison) changedCaveatBelow(set Set) string {
	if len(c.changedCaveats) == 0 {
		return ""
	}
	word := "caveat"
	if c.openFGA {
		word = "condition"
	}
	for _, s := range []*schema.Schema{c.after, c.before} {
		for _, r := range engine.MadeOf(s.Relation(set.Type, set.Name)) {
			if name := c.changedCaveatOf(r); name != "" {
				return fmt.Sprintf("the %s %s has changed, and its expressions are not compared", word, name)
			}
		}
	}
	return ""
}
