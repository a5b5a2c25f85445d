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

// Premise is what a proof may take for granted in every world: a claim, which is not Anonymous, or the
// result of AtMostOne.
type Premise struct {
	Claim
	atMostOne []string // relations of the claim's type
}

// AtMostOne is the premise that no object has more than one relationship in some relations together.
func AtMostOne(typ string, relations ...string) Premise {
	return Premise{Claim: Claim{Set: Set{Type: typ}}, atMostOne: relations}
}

// premises is a selection of premises, by their indexes, in the form in which a search reads them.
type premises struct {
	all       []Premise // including those that are not selected
	atMostOne map[Set][]int
	empty     map[string][]int // by type
}

// Prover decides claims about one schema, by the search of a Comparison. It is not safe for concurrent use.
//
// The argument of the package comment also holds under premises, because each only removes expansions
// that no object of a real world has: a set that is empty on every object is a goal of every node, and
// the one relationship of some relations must satisfy all demands on them.
type Prover struct {
	// Pause, unless it is nil, is called before each search. It fails only if ctx has ended.
	Pause func(context.Context) error

	c     *Comparison
	all   []Premise
	given *premises      // all
	types []*schema.Type // the likeliest users first

	budget, steps int // for all claims, and what remains
	trialSteps    int // that Needs has taken
}

// NewProver returns a prover that takes about as many steps as its budget for all claims together.
func NewProver(s *schema.Schema, given []Premise, openFGA bool, budget int) *Prover {
	p := &Prover{c: New(s, s, openFGA), all: given, budget: budget, steps: budget}
	indexes := make([]int, len(given))
	for i := range given {
		indexes[i] = i
	}
	p.given = p.selectPremises(indexes)
	for _, subject := range p.c.subjects {
		if subject.Name == "" {
			p.types = append(p.types, s.Type(subject.Type))
		}
	}
	return p
}

func (p *Prover) relation(s Set) *schema.Relation { return p.c.after.Relation(s.Type, s.Name) }

func (p *Prover) selectPremises(indexes []int) *premises {
	some := &premises{all: p.all, atMostOne: map[Set][]int{}, empty: map[string][]int{}}
	for _, i := range indexes {
		premise := p.all[i]
		typ := premise.Set.Type
		for _, relation := range premise.atMostOne {
			some.atMostOne[Set{typ, relation}] = append(some.atMostOne[Set{typ, relation}], i)
		}
		if premise.atMostOne == nil && !p.relation(premise.Set).Unstratified { // the search needs ranks
			some.empty[typ] = append(some.empty[typ], i)
		}
	}
	return some
}

// assumePremises adds the empty sets of a type to the current node. It reports false for a contradiction.
func (s *search) assumePremises(typ string) bool {
	if s.premises == nil {
		return true
	}
	for _, i := range s.premises.empty[typ] {
		claim := &s.premises.all[i].Claim
		if !claim.concerns(s.subject.Type) {
			continue
		}
		s.use(i)
		if !s.assume(goal{literal: s.set(s.later, claim.Set).not()}, nil) {
			return false
		}
	}
	return true
}

// isSingle reports whether a premise allows only one relationship in a relation of the current node.
func (s *search) isSingle(relation Set) bool {
	if s.premises == nil || s.premises.atMostOne[relation] == nil {
		return false
	}
	s.use(s.premises.atMostOne[relation]...)
	return true
}

// hasRival reports whether the current node needs a relationship that leaves no room for one in a relation.
func (s *search) hasRival(relation Set) bool {
	if s.premises == nil {
		return false
	}
	for _, i := range s.premises.atMostOne[relation] {
		relations := s.premises.all[i].atMostOne
		isRival := func(demand goal) bool {
			return demand.holds && demand.set != relation && slices.Contains(relations, demand.set.Name)
		}
		if len(relations) > 1 && slices.ContainsFunc(s.demands, isRival) {
			s.use(i)
			return true
		}
	}
	return false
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
	for _, t := range p.types {
		if r.ReachesType(t) && claim.concerns(t.Name) {
			types = append(types, t.Name)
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
		x, flaw := p.refute(ctx, claim, subjectType)
		if x != nil {
			return Proof{Example: x}
		}
		proof.Undecided = cmp.Or(proof.Undecided, flaw, doubt)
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
		return "it may fail through a caveat, or if relationships form a cycle or break a constraint that proofs do not use"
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

// refute prefers an example without caveats. If it has to reject all that it finds, flaw says why.
func (p *Prover) refute(ctx context.Context, claim Claim, subjectType string) (_ *Example, flaw string) {
	q := question{set: claim.Set, direction: holds, subject: Set{Type: subjectType}}
	for _, noCaveats := range []bool{true, false} {
		root, result := p.solve(ctx, claim, mode{subject: q.subject, premises: p.given, preferences: preferences{constraints: p.c.after, noCaveats: noCaveats}})
		if result != possible {
			continue
		}
		switch x := p.c.exampleOf(ctx, root, q); {
		case x == nil || x.After != engine.Yes:
		case len(x.Violations) > 0:
			flaw = "the example that was found breaks a constraint that proofs do not use"
		case !p.satisfiesPremises(ctx, x):
			flaw = "the example that was found breaks an assumption for another subject"
		default:
			return x, ""
		}
	}
	return nil, flaw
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
			count := 0
			for _, relation := range premise.atMostOne {
				count += counts[engine.SetRef{Object: o, Relation: relation}]
			}
			if count > 1 || (premise.atMostOne == nil && !p.isEmpty(ctx, &e, o, premise.Claim, objects)) {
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
