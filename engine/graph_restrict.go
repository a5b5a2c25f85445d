package engine

import (
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/schema"
)

// A contender restricts its subjects by each other operand that is the same on all its objects,
// as a tenant guard is. Collecting that operand races checking the subjects one by one, so the
// restriction costs the smaller of the two. Where an operand differs between the objects, the
// subjects that it may affect remain candidates.

// raceRestriction is another operand of a contender's operator.
type raceRestriction struct {
	*operand
	differs bool         // the operand is the union of an exclusion's right sides
	pending []graph.Node // the subjects that remain to be checked; nil before the first
}

// operand is collected as far as its checks have paid for. Races share it, unless it is recursive.
type operand struct {
	*collector
	operandKey
	query    *query // under which it is cached; may be nil
	credit   int    // reads
	complete bool
	verdicts map[graph.Node]certainty
}

type operandKey struct {
	op   operation
	node graph.Node
}

const verdictBytes = 24

func (k *contender) planRestrictions() {
	k.restrictions = []raceRestriction{}
	t := k.race.term
	if t.kind == termAll || k.found.len == 0 {
		return
	}
	start := k.reads
	roots := k.race.roots
	k.reusedAt = max(k.reusedAt, maxHops(roots), maxHops(k.inner))
	for i, other := range t.of {
		if i == t.ranked[k.rank] {
			continue
		}
		differs := func(at pendingSet) bool { return !k.isSame(other, roots[0].node, at.node, 0) }
		rest := k.inner
		if slices.ContainsFunc(roots, differs) {
			rest = slices.Concat(roots, k.inner)
		} else {
			k.addRestriction(raceRestriction{operand: k.sharedOperand(i, roots[0].node)})
		}
		switch {
		case !slices.ContainsFunc(rest, differs):
		case t.kind == termExclusion:
			k.addRestriction(raceRestriction{operand: k.newOperand(other, rest), differs: true})
		default:
			k.found.lowerAll(candidate)
		}
	}
	k.cost += k.reads - start
}

// addRestriction advances to the operand what the checks would cost at least.
func (k *contender) addRestriction(r raceRestriction) {
	r.credit += k.tuning.OperandReads * (k.found.len + len(r.roots))
	k.restrictions = append(k.restrictions, r)
}

func (k *contender) newOperand(t *term, on []pendingSet) *operand {
	return &operand{collector: k.newCollector(k, on, func(c *collector, at pendingSet) {
		c.add(t, pendingSet{node: at.node, level: certain})
	})}
}

// sharedOperand identifies an arrow to a single object by its target, which other races may need too.
func (k *contender) sharedOperand(index int, n graph.Node) *operand {
	t := k.race.term
	key := operandKey{operation{t.minus, t.owner}, n}
	if x, ok := t.expr.(*schema.Intersection); ok {
		key.op.x = x.Of[index]
	}
	other := t.of[index]
	if target, ok := k.singleTarget(other, n); ok {
		key = operandKey{operation{nil, other.set.relation}, target}
		other = termOfSet(other.set)
		k.reusedAt = max(k.reusedAt, 1+maxHops(k.race.roots), 1+maxHops(k.inner))
	}
	recursive := slices.Contains(key.op.of.Cycle, t.owner)
	if known := k.operands[key]; known != nil && !recursive {
		return known
	}
	o := k.newOperand(other, []pendingSet{{node: key.node}})
	o.operandKey = key
	if recursive {
		return o
	}
	o.within = nil
	if k.operands == nil {
		k.operands = map[operandKey]*operand{}
	}
	k.operands[key] = o
	if key.op.x == nil {
		o.query = k.operandQuery(key.op, key.node)
		o.complete = k.recall(o.query, &o.found, 0)
	}
	return o
}

// restrict continues a restriction, and reports whether it has ended within the budget.
func (k *contender) restrict(r *raceRestriction, budget int) bool {
	defer k.exempt(k.reads) // it only saves checks, which have their own limits
	for {
		left := budget - k.cost
		interrupted := r.credit-r.cost > left
		k.cost += r.collect(min(r.credit-r.cost, left))
		switch {
		case r.complete:
			k.apply(r)
			return true
		case interrupted || k.cost > budget:
			return false
		case r.differs:
			k.found.lowerAll(candidate)
			return true
		case k.checkSubjects(r, budget):
			return true
		}
	}
}

// collect continues for a number of reads, and returns those that it has used.
func (o *operand) collect(reads int) int {
	if o.complete || !o.hasSpareMemory() {
		return 0
	}
	before := o.cost
	o.complete = o.resume(before + reads)
	if o.complete && o.query != nil && o.found.len >= o.tuning.Expensive/nodesPerRead {
		o.remember(o.query, o.found, 0)
	}
	return o.cost - before
}

// checkSubjects doubles the operand's credit by checks, and reports whether none remains.
func (k *contender) checkSubjects(r *raceRestriction, budget int) bool {
	if r.pending == nil {
		r.pending = make([]graph.Node, 0, k.found.len)
		for n := range k.found.all {
			r.pending = append(r.pending, n)
		}
	}
	for goal := 2 * r.credit; len(r.pending) > 0 && r.credit <= goal && k.cost <= budget; {
		start := k.verifier.reads
		level, known := r.verdict(r.pending[0], max(r.credit, minCheckReads))
		spent := k.verifier.reads - start + scanOverhead
		r.credit += spent
		k.cost += spent
		k.count(1)
		if known {
			k.limit(r.pending[0], level)
			r.pending = r.pending[1:]
		}
	}
	return len(r.pending) == 0
}

// verdict checks a subject, unless that takes more than the given reads. A subject without an
// answer is a candidate, because the whole permission may still have one.
func (o *operand) verdict(subject graph.Node, reads int) (level certainty, known bool) {
	level, known = o.verdicts[subject]
	if known {
		return level, true
	}
	e := o.verifier
	e.reset()
	e.subject = subject
	before := e.reads
	v, err := e.checkWithin(reads, e.rootOf(o.op), o.node)
	spent := e.reads - before
	o.deepest = max(o.deepest, e.furthest)
	_, limited := errors.AsType[*LimitError](err)
	switch {
	case limited && spent > reads && reads < e.limits.Reads:
		return absent, false
	case limited || err == errNeedsWalk:
		return candidate, true
	case err != nil:
		abort(err)
	}
	if o.within == nil && o.hasSpareMemory() {
		if o.verdicts == nil {
			o.verdicts = map[graph.Node]certainty{}
		}
		o.charge(verdictBytes)
		o.verdicts[subject] = certaintyOf(v)
	}
	return certaintyOf(v), true
}

// apply restricts the subjects by an operand that is completely collected.
func (k *contender) apply(r *raceRestriction) {
	unnamed := r.found.get(k.wildcard)
	affected := &k.found
	if k.race.term.kind == termExclusion && unnamed == absent && r.found.len < k.found.len {
		affected = &r.found
	}
	for n := range affected.all {
		level := max(r.found.get(n), unnamed)
		if r.differs {
			level = min(level, candidate)
		}
		k.limit(n, level)
	}
	if r.within != nil {
		r.free()
	}
}

// limit applies the certainty that a subject has in another operand.
func (k *contender) limit(subject graph.Node, level certainty) {
	if k.race.term.kind == termExclusion && level != candidate {
		level = certain - level
	}
	if level != certain {
		k.found.lower(subject, level)
	}
}

// skipExcluded keeps the base of an exclusion out of the sets that it certainly excludes, so that
// a company that is both granted and banned costs nothing.
func (k *contender) skipExcluded() {
	t := k.race.term
	if t.kind != termExclusion || t.owner.Unstratified || len(k.roots) > 1 {
		return
	}
	for _, s := range k.wholeSets(nil, t.of[1], k.roots[0].node, k.reads+maxProbeReads) {
		k.visit(s.set, []graph.Node{s.node}, 0, certain)
	}
	k.charge(-len(k.queue) * pendingSetBytes)
	k.queue = k.queue[:0]
}
