package engine

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/graph"
)

// downRace evaluates an intersection, an exclusion or an "all" arrow in a descent, on all objects
// at which one collector has met it. It follows the rule of graph_race.go.
//
// A race is never restarted, and only its winner's reads count toward the budget of the enclosing
// one. So the overhead of nested races adds up, instead of multiplying.
type downRace struct {
	*collection
	term   *term
	roots  []pendingSet
	parent *collector // nil unless the term may lead back to an enclosing race
	depth  int        // in a recursion; see maxRecursiveRaces
	query  *query     // under which the result is cached; may be nil

	contenders []*contender // nil once it has ended
	doublings  int
	tried      int // the largest budget that was too small

	found nodeSet
	wild  bool // every operand holds the wildcard, so there is no result
}

// contender enters the operator by one operand, and then restricts its subjects by the others.
type contender struct {
	*collector
	race  *downRace
	rank  int
	inner []pendingSet // further objects at which the operand has led back to the operator

	restrictions []raceRestriction // that remain; nil while it collects
	unchecked    int               // candidates among its subjects, once it is complete
	complete     bool
}

// raceKey identifies a race that depends on no enclosing one, so that collectors can share it.
type raceKey struct {
	term  *term
	roots string
}

const (
	// maxContenders bounds the memory of a race.
	maxContenders = 4096

	// maxRecursiveRaces bounds how deep the races of permissions that include each other nest,
	// because they could do so in every order. Deeper operators join the innermost race.
	maxRecursiveRaces = 3
)

// enterOperator follows the operand of an enclosing race, or else leaves the operator to its own.
func (c *collector) enterOperator(t *term, at pendingSet) {
	if c.exhaustive || at.level == mentioned || slices.Contains(c.wildTerms, t) {
		c.addCandidates(t, at)
		return
	}
	t.rankOperands()
	level := at.level
	for above := c; above != nil && above.within != nil; above = above.within.race.parent {
		k := above.within
		if k.collector != above { // it restricts, so the contender cannot confirm its subjects later
			level = min(level, candidate)
		}
		if k.race.term == t {
			at.level = level
			if level == certain {
				k.inner = append(k.inner, at)
			}
			c.addOperand(t, k.rank, at)
			return
		}
	}
	if c.mayLeadBack(t) && c.within.race.depth >= maxRecursiveRaces {
		at.level = candidate
		c.addOperand(t, c.within.rank, at)
		return
	}
	i := slices.IndexFunc(c.met, func(r *downRace) bool { return r.term == t })
	if i < 0 {
		i = len(c.met)
		c.met = append(c.met, &downRace{collection: c.collection, term: t})
	}
	c.charge(pendingSetBytes)
	c.met[i].roots = append(c.met[i].roots, pendingSet{node: at.node, hops: at.hops, level: at.level})
}

// mayLeadBack reports whether an operator is in one recursion with that of the enclosing race.
func (c *collector) mayLeadBack(t *term) bool {
	return c.within != nil && slices.Contains(t.owner.Cycle, c.within.race.term.owner)
}

func (c *collector) addOperand(t *term, rank int, at pendingSet) {
	if t.kind != termAll {
		c.add(t.of[t.ranked[rank%len(t.ranked)]], at)
		return
	}
	rank %= max(c.countTargets(t, at.node), 1)
	c.eachTargets(t, at.node, func(s *setPlan, nodes []graph.Node) {
		if rank >= 0 && rank < len(nodes) {
			c.visit(s, nodes[rank:rank+1], at.hops+1, candidate)
		}
		rank -= len(nodes)
	})
}

// eachTargets calls f for the sets that an "all" arrow leads to.
func (e *evaluator) eachTargets(t *term, n graph.Node, f func(*setPlan, []graph.Node)) {
	var row graph.Row
	for _, arrow := range t.entries {
		e.open(&row, graph.Down, n, arrow.link)
		for row.Next() {
			if !e.expired(row.Trait) {
				f(arrow.set, row.Nodes)
			}
		}
	}
}

func (e *evaluator) countTargets(t *term, n graph.Node) (count int) {
	e.eachTargets(t, n, func(_ *setPlan, nodes []graph.Node) { count += len(nodes) })
	return count
}

// start returns the race, or an equal one that another collector has started.
func (r *downRace) start(c *collector) *downRace {
	slices.SortStableFunc(r.roots, func(a, b pendingSet) int { return int(a.node) - int(b.node) })
	r.roots = slices.CompactFunc(r.roots, func(a, b pendingSet) bool { return a.node == b.node && a.level == b.level })
	if c.mayLeadBack(r.term) {
		r.parent = c
		r.depth = c.within.race.depth
		if r.term.owner != c.within.race.term.owner && maxHops(r.roots) > maxHops(c.within.race.roots) {
			r.depth++
		}
	} else if known := r.share(); known != nil {
		return known
	}
	operands := len(r.term.ranked)
	if r.term.kind == termAll {
		for _, at := range r.roots {
			operands = max(operands, r.countTargets(r.term, at.node))
		}
	}
	if operands > 0 {
		r.contenders = make([]*contender, min(operands, maxContenders))
	}
	return r
}

// share returns nil unless this lookup or an earlier one has run the race.
func (r *downRace) share() *downRace {
	var roots []byte
	for _, at := range r.roots {
		roots = append(binary.BigEndian.AppendUint32(roots, at.node), byte(at.level))
	}
	key := raceKey{r.term, string(roots)}
	if known := r.races[key]; known != nil {
		r.reusedAt = max(r.reusedAt, maxHops(r.roots))
		return known
	}
	if r.races == nil {
		r.races = map[raceKey]*downRace{}
	}
	r.races[key] = r
	if at := r.roots[0]; len(r.roots) == 1 && at.level == certain {
		q := r.operandQuery(operation{r.term.expr, r.term.owner}, at.node)
		if !r.source.Seen(q.hash()) {
			return nil
		}
		if r.recall(q, &r.found, int(at.hops)) {
			return r
		}
		r.query = q
	}
	return nil
}

func maxHops(sets []pendingSet) (hops int) {
	for _, at := range sets {
		hops = max(hops, int(at.hops))
	}
	return hops
}

// run continues the race until it ends, or every contender has exceeded a budget. It returns the
// winner's cost, but only to the first caller.
func (r *downRace) run(budget int) (cost int, ended bool) {
	// An "all" arrow can have thousands of operands. Decreasing shares keep the overhead logarithmic.
	const equalShares = 4
	if r.contenders != nil && budget <= r.tried {
		return 0, false
	}
	for ; r.contenders != nil; r.doublings++ {
		turn := r.turnReads(r.doublings)
		if len(r.contenders) == 1 {
			turn = max(turn, min(budget, r.limits.Reads))
		}
		lagging := turn / max(r.tuning.RaceShare, 1)
		wild := 0
		for rank := range r.contenders {
			allowed := min(turn, budget)
			optional := rank > wild
			if optional {
				allowed = min(lagging, budget) / (1 + rank/equalShares)
			}
			if optional && (allowed == 0 || !r.hasSpareMemory()) {
				break
			}
			k := r.contender(rank)
			start := r.reads
			if k.advance(allowed) {
				r.end(k)
				return k.cost, true
			}
			if optional {
				r.exempt(start)
			}
			if k.isWild() {
				wild++
			}
		}
		if wild == len(r.contenders) {
			r.end(nil)
		} else if lagging >= budget {
			r.tried = budget
			return 0, false
		}
	}
	return 0, true
}

func (e *evaluator) hasSpareMemory() bool { return e.bytes < e.limits.CandidateBytes/2 }

func (r *downRace) contender(rank int) *contender {
	if r.contenders[rank] == nil {
		k := &contender{race: r, rank: rank}
		k.collector = r.newCollector(k, r.roots, func(c *collector, at pendingSet) { c.addOperand(r.term, rank, at) })
		k.skipExcluded()
		r.contenders[rank] = k
	}
	return r.contenders[rank]
}

// end keeps the subjects of the winner, which may be nil.
func (r *downRace) end(winner *contender) {
	r.wild = winner == nil
	if winner != nil {
		r.found, winner.found = winner.found, r.found
		if r.query != nil && winner.cost >= r.tuning.Expensive/nodesPerRead {
			r.remember(r.query, r.found, maxHops(r.roots))
		}
	}
	for _, k := range r.contenders {
		if k != nil {
			k.free()
		}
	}
	r.contenders = nil
}

// isWild reports whether the operand holds the wildcard, and so does not name all results.
func (k *contender) isWild() bool { return k.found.get(k.wildcard) != absent }

// advance reports whether the contender is complete within a budget. The lookup has to check each
// candidate, so many cheap ones must not win too early.
func (k *contender) advance(budget int) bool {
	if k.restrictions == nil {
		if k.isWild() || !k.resume(budget) || k.isWild() {
			return false
		}
		k.planRestrictions()
	}
	for ; len(k.restrictions) > 0; k.restrictions = k.restrictions[1:] {
		if !k.restrict(&k.restrictions[0], budget) {
			return false
		}
	}
	if !k.complete && len(k.race.contenders) > 1 {
		k.unchecked = k.found.count(candidate)
	}
	k.complete = true
	return k.unchecked <= budget/efficientReads
}

// cachedOperand is the result of a race or a shared operand, for the lookups of other resources.
type cachedOperand struct {
	view  any
	found nodeSet
	hops  int
	until int64
}

func (c *collection) operandQuery(op operation, n graph.Node) *query {
	kind := Subject{Object{Type: c.plan.subjectType}, c.plan.subjectRelation}
	return &query{kind: findsOperand, op: op, resource: strings.Clone(c.view.ID(n)), subject: kind}
}

// remember caches a set that was collected at a distance from the resource.
func (c *collection) remember(q *query, found nodeSet, hops int) {
	until := min(c.nextExpiry, c.verifier.nextExpiry)
	c.engine.cache(c.source, q, &cachedOperand{c.view.Identity(), found, c.deepest + c.reusedAt - hops, until}, until, int64(found.bytes()))
}

// recall reports whether the cache has a set, which must not be changed.
func (c *collection) recall(q *query, to *nodeSet, hops int) bool {
	known, ok := c.engine.cached(c.source, q, q.hash()).(*cachedOperand)
	if !ok || known.view != c.view.Identity() {
		return false
	}
	*to = known.found
	c.deepest = max(c.deepest, hops+known.hops)
	c.nextExpiry = min(c.nextExpiry, known.until)
	return true
}
