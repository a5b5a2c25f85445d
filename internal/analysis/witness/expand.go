package witness

import (
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// expansion is the state of a backtracking search for the relationships of one node.
type expansion struct {
	current *node
	assumed map[*term]assumption
	trail   []*term // the keys of assumed, in order
	choices []goal  // that need one of their operands
	demands []goal  // on relations

	// Buffers.
	key   []byte
	goals []goal
}

// assumption is the value of a term on the current node.
type assumption struct {
	holds bool
	cause *term // from which it was derived; nil for a goal of the node
}

// checkpoint is a state of an expansion to which it can return.
type checkpoint struct{ trail, choices, demands int }

func (x *expansion) checkpoint() checkpoint {
	return checkpoint{len(x.trail), len(x.choices), len(x.demands)}
}

func (x *expansion) restore(c checkpoint) {
	for _, t := range x.trail[c.trail:] {
		delete(x.assumed, t)
	}
	x.trail = x.trail[:c.trail]
	x.choices = x.choices[:c.choices]
	x.demands = x.demands[:c.demands]
}

// value reports whether a literal is known, and whether a term can rely on it. A set cannot rely on
// itself, as in "view = viewer + view".
func (x *expansion) value(l literal, user *term) (isTrue, known bool) {
	a, known := x.assumed[l.term]
	if !known || a.holds != l.holds {
		return false, known
	}
	throughSet := false
	for t := user; t != nil; t = x.assumed[t].cause {
		throughSet = throughSet || (t.kind == termSet && x.assumed[t].holds)
		if t == l.term {
			return !throughSet, true
		}
	}
	return true, true
}

// expand reports whether a node has a solution, given what is known about other nodes.
func (s *search) expand(n *node) bool {
	s.current = n
	defer s.restore(checkpoint{})
	for _, reasons := range []bool{true, false} { // a term is a reason only if it is first assumed as one
		for _, g := range n.goals {
			if g.reason == reasons && !s.assume(g, nil) {
				return false
			}
		}
	}
	return s.assumePremises(n.typ) && s.choose(0)
}

// assume adds a goal and all that it forces. It reports false for a contradiction.
func (s *search) assume(g goal, cause *term) bool {
	s.steps--
	if isTrue, known := s.value(g.literal, cause); known {
		return isTrue
	}
	s.assumed[g.term] = assumption{g.holds, cause}
	s.trail = append(s.trail, g.term)
	switch {
	case g.kind == termSelf:
		return g.holds == s.isSelf(s.current.isSubject)
	case g.kind == termSet:
		return s.assumeSet(g)
	case g.kind == termSome:
		s.demands = append(s.demands, g)
		return !g.holds || !s.hasRival(g.set)
	case g.holds:
		s.choices = append(s.choices, g)
		return true
	}
	return !slices.ContainsFunc(g.operands, func(operand literal) bool { return !s.assume(goal{operand.not(), g.reason}, g.term) })
}

func (s *search) assumeSet(g goal) bool {
	if s.current.isSubject && g.set == s.subject { // a userset is in its own set
		return g.holds
	}
	for _, other := range s.conflicts[g.literal] {
		if isTrue, _ := s.value(other, nil); isTrue {
			return false
		}
	}
	body := s.bodyOf(g.term)
	if !g.holds {
		body = body.not()
	}
	return s.assume(goal{body, g.reason}, g.term)
}

// choose tries the operands of the open choices. The demands before the index satisfiable were
// satisfiable without the later ones.
func (s *search) choose(satisfiable int) bool {
	if s.steps <= 0 || !s.canSatisfy(satisfiable) {
		return false
	}
	choice, open := s.narrowestChoice()
	if !open {
		return s.proves || s.complete()
	}
	start := s.checkpoint()
	for _, operand := range choice.operands {
		if s.assume(goal{operand, choice.reason}, choice.term) && s.choose(start.demands) {
			return true
		}
		s.restore(start)
	}
	return false
}

// narrowestChoice returns the unsatisfied choice with the fewest operands that may be true.
func (s *search) narrowestChoice() (narrowest goal, open bool) {
	fewest := 0
	for _, choice := range s.choices {
		s.steps--
		satisfied := false
		candidates := 0
		for _, operand := range choice.operands {
			isTrue, known := s.value(operand, choice.term)
			satisfied = satisfied || isTrue
			if !known {
				candidates++
			}
		}
		if !satisfied && (!open || candidates < fewest) {
			narrowest = choice
			fewest = candidates
			open = true
		}
	}
	return narrowest, open
}

// canSatisfy checks the demands on those relations that have one from the index first on.
func (s *search) canSatisfy(first int) bool {
	for _, demand := range s.demands {
		sameRelation := func(other goal) bool { return other.set == demand.set }
		if demand.holds && slices.ContainsFunc(s.demands[first:], sameRelation) && s.edgeFor(demand).to == nil {
			return false
		}
	}
	return true
}

// edgeFor returns the relationship with the smallest example that satisfies a demand, or the zero edge.
func (s *search) edgeFor(demand goal) (best edge) {
	// One relationship must satisfy all demands.
	isShared := slices.ContainsFunc(s.demands, func(other goal) bool { return other.holds && other.set == demand.set && other.term != demand.term })
	only := isShared && (s.isConstrained(demand.set, schema.AtMostOne) || s.isSingle(demand.set))
	for i, f := range s.formsOf(demand.set) {
		if demand.operands[i] == s.never || !s.mayUse(f) {
			continue
		}
		for _, isSubject := range s.identities(f.typ) {
			if f.wildcard && isSubject != (f.typ == s.subject.Type) { // the wildcard of its type stands for the subject
				continue
			}
			if s.anonymous && isSubject && !f.wildcard {
				continue
			}
			s.steps--
			s.goals = append(s.goals[:0], goal{demand.operands[i], demand.reason})
			for _, other := range s.demands {
				switch {
				case other.set != demand.set:
				case !other.holds:
					s.goals = append(s.goals, goal{other.operands[i].not(), other.reason})
				case only:
					s.goals = append(s.goals, goal{other.operands[i], other.reason})
				}
			}
			to, passesReason := s.nodeOf(f.typ, isSubject, s.goals)
			if to == nil || !s.admits(to, passesReason) {
				continue
			}
			if best.to == nil || to.size < best.to.size {
				best = edge{demand.set.Name, f, to}
			}
			if to.size == 0 {
				return best
			}
		}
	}
	return best
}

// mayUse lets only a proof assume that a changed caveat has different results.
func (s *search) mayUse(f form) bool {
	return s.proves || (f.holdsBefore == f.holdsAfter && (f.inBoth || !s.inBoth) && (f.caveat == "" || !s.noCaveats))
}

// complete gives the current node its relationships, unless they violate a constraint that is to hold.
func (s *search) complete() bool {
	start := s.checkpoint()
	if slices.ContainsFunc(s.demands, func(demand goal) bool { return demand.holds }) {
		for _, c := range s.constraintsOf(s.current.typ) {
			if c.Kind == schema.AtLeastOne {
				s.demands = append(s.demands, goal{literal: s.nonEmpty(c.Relations[0])})
			}
		}
	}
	var edges []edge
	size := 0
	for i, demand := range s.demands {
		hasEdge := func(e edge) bool { return e.relation == demand.set.Name }
		if !demand.holds || (i >= start.demands && slices.ContainsFunc(edges, hasEdge)) {
			continue
		}
		e := s.edgeFor(demand)
		if e.to == nil || s.violatesExclusive(edges, e) {
			return false
		}
		if !slices.Contains(edges, e) {
			edges = append(edges, e)
			size = min(size+1+e.to.size, maxSteps)
		}
	}
	s.current.edges = edges
	s.current.size = size
	return true
}

// nonEmpty states that a relation of the schema with the constraints has a relationship.
func (s *search) nonEmpty(r *schema.Relation) literal {
	v := s.later
	if s.constraints == s.before {
		v = s.earlier
	}
	always := s.never.not()
	return s.some(v, setOf(r), always, func(subjectKind) literal { return always })
}

func (s *search) constraintsOf(typ string) []*schema.Constraint {
	if s.constraints == nil || s.constraints.Type(typ) == nil {
		return nil
	}
	return s.constraints.Type(typ).Constraints
}

func (s *search) isConstrained(relation Set, kind schema.ConstraintKind) bool {
	return slices.ContainsFunc(s.constraintsOf(relation.Type), func(c *schema.Constraint) bool {
		return c.Kind == kind && constrains(c, relation.Name)
	})
}

func constrains(c *schema.Constraint, relation string) bool {
	return slices.ContainsFunc(c.Relations, func(r *schema.Relation) bool { return r.Name == relation })
}

// violatesExclusive reports whether a relationship repeats the subject of another, in a relation that
// excludes that one's. Only the subject's own object is the same for several relationships.
func (s *search) violatesExclusive(edges []edge, e edge) bool {
	for _, other := range edges {
		sameSubject := other.to.isSubject && e.to.isSubject && other.form.relation == e.form.relation && other.form.wildcard == e.form.wildcard
		if !sameSubject || other.relation == e.relation {
			continue
		}
		for _, c := range s.constraintsOf(s.current.typ) {
			if c.Kind == schema.Exclusive && constrains(c, e.relation) && constrains(c, other.relation) {
				return true
			}
		}
	}
	return false
}
