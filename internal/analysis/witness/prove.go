package witness

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// holds is the direction of a question about one schema: does a set hold the subject?
const holds = Loss + 1

// Claim states that a set holds no object as its subject, on any object of its type.
type Claim struct {
	Set      Set
	Subjects []string // the types of subjects that it concerns; nil for all

	// Anonymous limits it to subjects that no relationship names.
	Anonymous bool
}

func (c *Claim) concerns(subjectType string) bool {
	return c.Subjects == nil || slices.Contains(c.Subjects, subjectType)
}

// Premise is what a proof may take for granted in every world: a claim, which is not Anonymous, or
// that the relation of the claim has at most one relationship on each object.
type Premise struct {
	Claim
	AtMostOne bool
}

// premises is a selection of premises, in the form in which a search reads them.
type premises struct {
	atMostOne map[Set]bool
	empty     map[string][]Claim // by type
}

// Prover decides claims about one schema, by the search of a Comparison. It is not safe for concurrent use.
//
// The argument of the package comment also holds under premises, because each only removes expansions
// that no object of a real world has: a set that is empty on every object is a goal of every node, and
// the one relationship of a relation must satisfy all demands on it.
type Prover struct {
	// Pause, unless it is nil, is called before each search. It fails only if ctx has ended.
	Pause func(context.Context) error

	c     *Comparison
	all   []Premise
	given *premises // all

	budget, steps int // for all claims, and what remains
}

// NewProver returns a prover that takes about as many steps as its budget for all claims together.
func NewProver(s *schema.Schema, given []Premise, openFGA bool, budget int) *Prover {
	p := &Prover{c: New(s, s, openFGA), all: given, budget: budget, steps: budget}
	p.given = p.selectPremises(func(int) bool { return true })
	return p
}

func (p *Prover) relation(s Set) *schema.Relation { return p.c.after.Relation(s.Type, s.Name) }

func (p *Prover) selectPremises(selected func(index int) bool) *premises {
	some := &premises{atMostOne: map[Set]bool{}, empty: map[string][]Claim{}}
	for i, premise := range p.all {
		switch {
		case !selected(i):
		case premise.AtMostOne:
			some.atMostOne[premise.Set] = true
		case !p.relation(premise.Set).Unstratified: // the search needs ranks
			some.empty[premise.Set.Type] = append(some.empty[premise.Set.Type], premise.Claim)
		}
	}
	return some
}

// assumePremises adds the empty sets of a type to the current node. It reports false for a contradiction.
func (s *search) assumePremises(typ string) bool {
	if s.premises == nil {
		return true
	}
	for _, claim := range s.premises.empty[typ] {
		if claim.concerns(s.subject.Type) && !s.assume(goal{literal: s.set(s.later, claim.Set).not()}, nil) {
			return false
		}
	}
	return true
}

// Proof is the result for a claim. If it is the zero Proof, the claim holds in every world that
// satisfies the premises.
type Proof struct {
	Example   *Example // satisfies the premises and the schema's constraints
	Undecided string   // why there is neither an example nor a proof
}

// Subjects returns the types of the objects that a claim concerns, and that its set may hold, the
// likeliest users first.
func (p *Prover) Subjects(claim Claim) (types []string) {
	r := p.relation(claim.Set)
	for _, subject := range p.c.subjects {
		if subject.Name == "" && claim.concerns(subject.Type) && r.Reaches(subject.Type, "") {
			types = append(types, subject.Type)
		}
	}
	return types
}

// Prove decides a claim. After ctx has ended, it is undecided.
func (p *Prover) Prove(ctx context.Context, claim Claim) (proof Proof) {
	for _, subjectType := range p.Subjects(claim) {
		doubt := p.doubt(ctx, claim, subjectType, p.given)
		if doubt == "" {
			continue
		}
		if x := p.refute(ctx, claim, subjectType); x != nil {
			return Proof{Example: x}
		}
		proof.Undecided = cmp.Or(proof.Undecided, doubt)
	}
	return proof
}

// Proves reports whether Prove would find a proof. It looks for no example.
func (p *Prover) Proves(ctx context.Context, claim Claim) bool {
	return p.provesUnder(ctx, claim, p.given)
}

func (p *Prover) provesUnder(ctx context.Context, claim Claim, given *premises) bool {
	return !slices.ContainsFunc(p.Subjects(claim), func(subjectType string) bool { return p.doubt(ctx, claim, subjectType, given) != "" })
}

// doubt returns "" if no world has a subject of a type in the set, and otherwise why one may.
func (p *Prover) doubt(ctx context.Context, claim Claim, subjectType string, given *premises) string {
	if p.relation(claim.Set).Unstratified {
		return "it can depend on itself through the right side of an exclusion"
	}
	_, result := p.solve(ctx, claim, mode{subject: Set{Type: subjectType}, proves: true, premises: given})
	switch {
	case result == impossible:
		return ""
	case result == possible:
		return "it may fail if relationships form a cycle, or depend on at_least_one or on an assumption about other subjects"
	case p.steps <= 0:
		return fmt.Sprintf("the properties of the schema need more than %d steps together", p.budget)
	}
	return outOfSteps
}

func (p *Prover) solve(ctx context.Context, claim Claim, m mode) (*node, outcome) {
	if p.Pause != nil && p.Pause(ctx) != nil {
		return nil, exhausted
	}
	if p.steps <= 0 || ctx.Err() != nil {
		return nil, exhausted
	}
	m.anonymous = claim.Anonymous
	s := p.c.search(m)
	root, result := s.solve(claim.Set.Type, p.c.set(p.c.later, claim.Set))
	p.steps -= maxSteps - s.steps
	return root, result
}

// refute prefers an example without caveats.
func (p *Prover) refute(ctx context.Context, claim Claim, subjectType string) *Example {
	q := question{set: claim.Set, direction: holds, subject: Set{Type: subjectType}}
	for _, noCaveats := range []bool{true, false} {
		root, result := p.solve(ctx, claim, mode{subject: q.subject, premises: p.given, preferences: preferences{constraints: p.c.after, noCaveats: noCaveats}})
		if result != possible {
			continue
		}
		x := p.c.exampleOf(ctx, root, q)
		if x != nil && x.After == engine.Yes && len(x.Violations) == 0 && p.satisfiesPremises(ctx, x) {
			return x
		}
	}
	return nil
}

// satisfiesPremises asks the engine, because the search respects them only for the example's subject.
func (p *Prover) satisfiesPremises(ctx context.Context, x *Example) bool {
	var world []engine.Relationship
	objects := []engine.Object{x.Resource, x.Subject.Object}
	counts := map[engine.SetRef]int{}
	for _, r := range x.Relationships {
		world = append(world, r.Relationship)
		counts[engine.SetRef{Object: r.Resource, Relation: r.Relation}]++
		if !r.Subject.IsWildcard() && !slices.Contains(objects, r.Subject.Object) {
			objects = append(objects, r.Subject.Object)
		}
	}
	e := engine.Engine{Schema: p.c.after, Reader: engine.NewMemory(world...), Now: exampleTime, OpenFGA: p.c.openFGA}
	for _, premise := range p.all {
		for _, o := range objects {
			if o.Type != premise.Set.Type {
				continue
			}
			if premise.AtMostOne && counts[engine.SetRef{Object: o, Relation: premise.Set.Name}] > 1 {
				return false
			}
			if !premise.AtMostOne && !p.isEmpty(ctx, &e, o, premise.Claim, objects) {
				return false
			}
		}
	}
	return true
}

// isEmpty checks a claim on one object, for some subjects and for a stranger of each type.
func (p *Prover) isEmpty(ctx context.Context, e *engine.Engine, o engine.Object, claim Claim, known []engine.Object) bool {
	subjects := slices.DeleteFunc(slices.Clone(known), func(subject engine.Object) bool { return !claim.concerns(subject.Type) })
	for _, subjectType := range p.Subjects(claim) {
		subjects = append(subjects, engine.Object{Type: subjectType, ID: "stranger"})
	}
	return !slices.ContainsFunc(subjects, func(subject engine.Object) bool {
		answer, err := e.Check(ctx, o, claim.Set.Name, engine.Subject{Object: subject})
		return err != nil || answer.State != engine.No
	})
}

// Needs takes claims that are proved, and returns the indexes of premises that suffice to prove them
// all. Unless the budget ends, none of those can be left out.
func (p *Prover) Needs(ctx context.Context, claims []Claim) (needed []int) {
	dropped := make([]bool, len(p.all))
	var drop func(from, to int)
	drop = func(from, to int) {
		rest := p.selectPremises(func(i int) bool { return !dropped[i] && (i < from || i >= to) })
		suffices := !slices.ContainsFunc(claims, func(claim Claim) bool { return !p.provesUnder(ctx, claim, rest) })
		p.forget(rest)
		switch {
		case suffices:
			for i := from; i < to; i++ {
				dropped[i] = true
			}
		case to-from > 1:
			drop(from, (from+to)/2)
			drop((from+to)/2, to)
		}
	}
	if len(p.all) > 0 {
		drop(0, len(p.all))
	}
	for i := range p.all {
		if !dropped[i] {
			needed = append(needed, i)
		}
	}
	return needed
}

// forget frees the searches under a selection of premises.
func (p *Prover) forget(some *premises) {
	for m := range p.c.searches {
		if m.premises == some {
			delete(p.c.searches, m)
		}
	}
}
