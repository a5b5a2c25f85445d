package witness

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// goal demands that a literal is true.
type goal struct {
	literal
	reason bool // see the package comment
}

// node describes an object.
type node struct {
	typ       string
	isSubject bool // it is the subject, or the object of the subject's userset
	goals     []goal

	solved, refuted bool
	edges           []edge // once it is solved
	size            int    // relationships of its example

	round   int     // the last in which it was reached
	queued  bool    // in that round
	waiters []*node // to expand again once it is solved

	grounds
}

// edge is a relationship.
type edge struct {
	relation string
	form     form
	to       *node
}

// mode selects a search.
type mode struct {
	subject Set  // a type, and the relation of a userset
	proves  bool // otherwise it finds examples
	preferences

	// For a Prover.
	anonymous bool      // only wildcards lead to the subject
	premises  *premises // may be nil
}

// preferences restrict examples.
type preferences struct {
	constraints *schema.Schema // whose constraints hold; may be nil
	inBoth      bool           // both schemas allow every relationship
	noCaveats   bool
}

// search has the nodes of one mode, which all permissions share.
//
// Invariants: a refuted node has no solution in this mode, whatever the root. In a search for examples,
// a solved node stays solved, and its edges lead to nodes that were solved before it.
type search struct {
	*terms
	mode
	nodes map[string]*node

	// conflicts has pairs of literals that no object satisfies, from earlier roots.
	conflicts map[literal][]literal

	round   int
	reached []*node // in this round
	queue   []*node
	steps   int // that remain for this root

	expansion
}

// outcome is the result of a search.
type outcome uint8

const (
	impossible outcome = iota
	possible
	exhausted // the steps did not suffice
)

// maxSteps is the budget for one permission, direction and kind of subject. It counts steps instead of
// time, so that the result is the same on every machine.
const maxSteps = 2_000_000

// solve searches for an object of a type that satisfies some literals about its sets.
func (s *search) solve(typ string, literals ...literal) (*node, outcome) {
	s.steps = maxSteps
	for _, isSubject := range s.identities(typ) {
		goals := make([]goal, len(literals))
		for i, l := range literals {
			goals[i] = goal{literal: l}
		}
		root, _ := s.nodeOf(typ, isSubject, goals)
		if root == nil || (s.anonymous && isSubject) {
			continue
		}
		if result := s.solveNode(root); result != impossible {
			return root, result
		}
	}
	if len(literals) == 2 {
		s.conflicts[literals[0]] = append(s.conflicts[literals[0]], literals[1])
		s.conflicts[literals[1]] = append(s.conflicts[literals[1]], literals[0])
	}
	return nil, impossible
}

var identities = []bool{false, true}

// identities returns the values of isSubject that an object of a type can have.
func (s *search) identities(typ string) []bool {
	if typ == s.subject.Type {
		return identities
	}
	return identities[:1]
}

func (s *search) solveNode(root *node) outcome {
	for !root.refuted {
		s.round++
		s.reached = s.reached[:0]
		s.queue = s.queue[:0]
		s.reach(root)
		// A proof's solutions rest on assumptions, so it must also expand the nodes that it has assumed.
		for i := 0; i < len(s.queue) && (s.proves || !root.solved); i++ {
			s.visit(s.queue[i])
			if s.steps <= 0 {
				return exhausted
			}
		}
		if root.solved && (!s.proves || !slices.ContainsFunc(s.reached, func(n *node) bool { return !n.solved })) {
			return possible
		}
		for _, n := range s.reached {
			n.refuted = !n.solved
		}
	}
	return impossible
}

// reach includes a node in the current round.
func (s *search) reach(n *node) {
	if n.round == s.round || len(n.goals) == 0 || (n.solved && !s.proves) {
		return
	}
	n.round = s.round
	n.solved = false
	n.queued = true
	n.waiters = nil
	s.reached = append(s.reached, n)
	s.queue = append(s.queue, n)
}

func (s *search) visit(n *node) {
	n.queued = false
	if n.solved || !s.expand(n) {
		return
	}
	n.solved = true
	for _, waiter := range n.waiters {
		if !waiter.queued {
			waiter.queued = true
			s.queue = append(s.queue, waiter)
		}
	}
	n.waiters = nil
}

// admits reports whether a relationship of the node that is being expanded may lead to another.
func (s *search) admits(to *node, passesReason bool) bool {
	if to.refuted {
		s.blockedBy(to)
		return false
	}
	s.reach(to)
	if to.solved || (s.proves && !passesReason) {
		return true
	}
	s.blockedBy(to)
	if len(to.waiters) == 0 || to.waiters[len(to.waiters)-1] != s.current {
		to.waiters = append(to.waiters, s.current)
	}
	return false
}

// nodeOf returns the node with some goals, or nil if they contradict each other. It reports whether one
// of them is a reason. It changes its argument, but does not keep it.
func (s *search) nodeOf(typ string, isSubject bool, goals []goal) (n *node, passesReason bool) {
	sets := goals[:0]
	for _, g := range goals {
		if g.kind == termSet {
			g.reason = g.reason && g.holds
			passesReason = passesReason || g.reason
			sets = append(sets, g)
		} else if g.holds != (g.kind == termSelf && s.isSelf(isSubject)) { // any other term is s.never
			return nil, false
		}
	}
	for i := range sets {
		sets[i].reason = s.proves && sets[i].holds && (sets[i].reason || !passesReason)
	}
	slices.SortFunc(sets, func(a, b goal) int { return cmp.Compare(b.number(), a.number()) })
	sets = slices.CompactFunc(sets, func(a, b goal) bool { return a.literal == b.literal })

	s.key = append(s.key[:0], typ...)
	s.key = append(s.key, 0)
	if isSubject {
		s.key = append(s.key, 0)
	}
	for i, g := range sets {
		if i > 0 && sets[i-1].term == g.term {
			return nil, false
		}
		s.key = binary.AppendUvarint(s.key, g.number())
	}
	n = s.nodes[string(s.key)]
	if n == nil {
		n = &node{typ: typ, isSubject: isSubject, goals: slices.Clone(sets), solved: len(sets) == 0}
		s.nodes[string(s.key)] = n
	}
	return n, passesReason
}

// isSelf reports whether "self" holds on an object. It never holds a userset.
func (s *search) isSelf(isSubject bool) bool { return isSubject && s.subject.Name == "" }

// number is never zero for a set. Of two goals with one literal, the reason has the greater.
func (g goal) number() uint64 {
	if g.reason {
		return g.literal.number()<<1 | 1
	}
	return g.literal.number() << 1
}
