package engine

import (
	"math"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/graph"
)

// collector finds the subjects that a term may hold; it is descent on the graph. Unions and
// arrows add to one set, and each set is visited once, so memory follows what is read.
//
// It gathers the objects at which it meets an intersection or exclusion, and then leaves each such
// operator to a race (graph_race_down.go).
type collector struct {
	*evaluator // that of the collection, without a second indirection for each row
	*collection
	found     nodeSet
	mentioned nodeSet   // on the right of an exclusion whose base may hold the wildcard
	seen      []nodeSet // for each set: those visited for found, and for mentioned
	queue     []pendingSet

	roots []pendingSet // that remain to be entered
	enter func(*collector, pendingSet)

	within    *contender  // for which it collects; may be nil
	met       []*downRace // not started yet
	running   *downRace
	wildTerms []*term // operators whose races had no result

	cost     int // its reads, and those of the winners of its races
	deadline int // reads after which it gives up
	gaveUp   bool
}

// collection is shared by the collectors of one lookup.
type collection struct {
	*evaluator
	exhaustive        bool // the wildcard is a result, so the others are exactly those that the walk names
	races             map[raceKey]*downRace
	operands          map[operandKey]*operand
	switches          map[switchKey]switchState
	deepest, reusedAt int // their sum bounds the hops to any set
}

type pendingSet struct {
	set   *setPlan
	node  graph.Node
	hops  uint16
	level certainty
}

const pendingSetBytes = 32 // with spare capacity

func (c *collection) newCollector(within *contender, roots []pendingSet, enter func(*collector, pendingSet)) *collector {
	empty := c.newSet(c.plan.subjectType)
	return &collector{evaluator: c.evaluator, collection: c, found: empty, mentioned: empty, roots: roots, enter: enter, within: within}
}

// resume reports whether the collector is complete before its cost exceeds a budget.
func (c *collector) resume(budget int) bool {
	for {
		start := c.reads
		c.deadline = start + min(budget-c.cost, math.MaxInt-start)
		c.gaveUp = false
		c.descend()
		c.cost += c.reads - start
		if c.gaveUp {
			return false
		}
		if c.running == nil && len(c.met) == 0 {
			c.freeSearch()
			return true
		}
		if !c.continueRace(budget) {
			return false
		}
	}
}

// continueRace reports whether the next race has ended.
func (c *collector) continueRace(budget int) bool {
	if c.running == nil {
		c.running = c.met[0].start(c)
		c.met = c.met[1:]
	}
	r := c.running
	cost, ended := r.run(budget - c.cost)
	if !ended {
		return false
	}
	c.running = nil
	c.cost += cost
	c.addSet(&r.found)
	if r.parent != nil {
		c.bytes -= int64(r.found.bytes())
	}
	if r.wild {
		c.wildTerms = append(c.wildTerms, r.term)
		c.roots = r.roots
		c.enter = func(c *collector, at pendingSet) { c.addCandidates(r.term, at) }
	}
	return true
}

func (c *collector) addSet(s *nodeSet) {
	if c.found.len == 0 && s.len > 0 {
		c.charge(s.bytes() - c.found.bytes())
		c.found = *s
		c.found.words = slices.Clone(s.words)
		return
	}
	c.count(s.len / nodesPerRead)
	c.cost += s.len / nodesPerRead
	c.reserve(&c.found, s.len)
	for n, level := range s.all {
		c.found.raise(n, level)
	}
}

// descend continues breadth first, and repeats the set at which it gave up.
func (c *collector) descend() {
	for ; len(c.roots) > 0; c.roots = c.roots[1:] {
		c.enter(c, c.roots[0])
		if c.gaveUp {
			return
		}
	}
	var level []pendingSet
	for len(c.queue) > 0 {
		level, c.queue = c.queue, level[:0]
		for i, at := range level {
			prefetch(c.view, graph.Down, level, i, func(p *pendingSet) graph.Node { return p.node })
			c.deepest = max(c.deepest, int(at.hops))
			if at.set.own {
				c.addSubjects([]graph.Node{at.node}, at.level, graph.None)
			}
			c.add(c.termOf(at.set), at)
			if c.gaveUp {
				c.charge(-i * pendingSetBytes)
				c.queue = append(level[i:], c.queue...)
				return
			}
		}
		c.charge(-len(level) * pendingSetBytes)
	}
}

// freeSearch frees what only resume needs.
func (c *collector) freeSearch() {
	c.charge(-len(c.queue) * pendingSetBytes)
	for i := range c.seen {
		c.charge(-c.seen[i].bytes())
	}
	c.seen = nil
	c.queue = nil
}

func (c *collector) free() {
	c.freeSearch()
	c.bytes -= int64(c.found.bytes() + c.mentioned.bytes())
	if c.running != nil && c.running.parent != nil {
		c.running.end(nil)
	}
}

// openRow counts the whole row in advance, while a scan can still save the work. The budget must
// cover a read for each node, because each has to be followed or checked.
func (c *collector) openRow(row *graph.Row, n graph.Node, l *link, perRead int) bool {
	row.Open(c.view, graph.Down, n, l.kind)
	length := row.MaxLen()
	c.gaveUp = c.gaveUp || c.reads+length >= c.deadline
	if !c.gaveUp {
		c.count(1 + length/perRead)
	}
	return !c.gaveUp
}

func (c *collector) add(t *term, at pendingSet) {
	if c.gaveUp || c.reads > c.deadline {
		c.gaveUp = true
		return
	}
	var row graph.Row
	switch t.kind {
	case termSet:
		c.visit(t.set, []graph.Node{at.node}, at.hops, at.level)
	case termSelf:
		c.addSubjects([]graph.Node{at.node}, at.level, graph.None)
	case termNamed:
		if t.link.subject.ID != "" {
			c.addSubjects([]graph.Node{c.wildcard}, min(at.level, certaintyOf(c.names(t.link, at.node))), graph.None)
			return
		}
		for ok := c.openRow(&row, at.node, t.link, nodesPerRead); ok && row.Next(); {
			c.addSubjects(row.Nodes, min(at.level, certaintyOf(c.held(t.link, row.Trait))), c.wildcard)
		}
	case termThrough:
		for ok := c.openRow(&row, at.node, t.link, 2); ok && row.Next(); {
			c.visit(t.set, row.Nodes, at.hops+1, min(at.level, certaintyOf(c.held(t.link, row.Trait))))
		}
	case termUnion:
		for _, operand := range t.of {
			c.add(operand, at)
		}
	case termAll:
		c.enterOperator(t, at)
	case termIntersection:
		c.addIntersection(t, at)
	case termExclusion:
		c.addExclusion(t, at)
	}
}

// addIntersection needs no race if switches decide all operands but one.
func (c *collector) addIntersection(t *term, at pendingSet) {
	var undecided *term
	count := 0
	for i := 0; i < len(t.of) && !c.exhaustive && at.level != mentioned; i++ {
		level := c.switchOf(t, i, at)
		if level == absent {
			return
		}
		if level != certain {
			undecided = t.of[i]
			count++
		}
	}
	if count == 1 {
		c.add(undecided, at)
	} else if c.hasRequired(t, at.node) {
		c.enterOperator(t, at)
	}
}

func (c *collector) addExclusion(t *term, at pendingSet) {
	switch {
	case at.level != mentioned && c.leadsBack(t, at.node):
		c.addCandidates(t, at)
	case c.isEmpty(t.of[1], at.node, 0):
		c.add(t.of[0], at)
	default:
		c.enterOperator(t, at)
	}
}

// addCandidates names the subjects of an operator that may hold the wildcard, as the walk does.
func (c *collector) addCandidates(t *term, at pendingSet) {
	at.level = min(at.level, candidate)
	for _, operand := range t.entries {
		c.add(operand, at)
	}
	if !t.wildBase {
		return
	}
	if at.level == mentioned {
		at.level = candidate // what is excluded from an exclusion may be granted
	} else {
		at.level = mentioned
	}
	c.add(t.of[1], at)
}

func (c *collector) visit(s *setPlan, nodes []graph.Node, hops uint16, level certainty) {
	i := 2 * s.index
	if level == mentioned {
		i++
	}
	if i >= len(c.seen) {
		c.seen = append(c.seen, make([]nodeSet, i+1-len(c.seen))...)
	}
	seen := &c.seen[i]
	if seen.words == nil {
		*seen = c.newSet(s.relation.Type.Name)
	}
	c.reserve(seen, len(nodes))
	for _, n := range nodes {
		if seen.raise(n, level) {
			c.charge(pendingSetBytes)
			c.queue = append(c.queue, pendingSet{s, n, hops, level})
		}
	}
}

func (c *collector) addSubjects(nodes []graph.Node, level certainty, except graph.Node) {
	to := &c.found
	switch level {
	case absent:
		return
	case mentioned:
		to = &c.mentioned
	case candidate, certain:
	}
	c.reserve(to, len(nodes))
	to.raiseAll(nodes, level, except)
}

// nameExceptions adds the subjects that a wildcard may exclude, and returns their sorted ids. The
// others have at least its access.
func (c *collector) nameExceptions(wildcard certainty) (ids []string) {
	for n := range c.found.all {
		if c.mentioned.get(n) == absent {
			c.found.raise(n, wildcard)
		}
	}
	c.reserve(&c.found, c.mentioned.len)
	for n := range c.mentioned.all {
		c.found.raise(n, mentioned)
		if n != c.wildcard && c.found.get(n) != certain {
			id := c.view.ID(n)
			c.charge(listedBytes + len(id))
			ids = append(ids, strings.Clone(id))
		}
	}
	slices.Sort(ids)
	return ids
}
