package engine

import (
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/schema"
)

// A switch is an operand that can name no single subject, so on each object it holds everybody or
// nobody. In "grantee & role->view", the role's permission is one if it consists of wildcards.
//
// A race (graph_race_down.go) cannot use that: it covers all bindings at once, and some of their
// roles are on. So a descent checks the switch on each binding first. It skips the binding if the
// switch is off, and reads only the other operand if it is on. lookup_switch.go does the same
// without the graph.

// switchKey is a switch on the object that an arrow leads to, which many bindings share.
type switchKey struct {
	set  *setPlan
	node graph.Node
}

type switchState struct {
	level  certainty
	height int // hops to the furthest set that it depends on
}

const switchBytes = 64 // with spare capacity

// isSwitch depends only on the plan.
func (e *evaluator) isSwitch(t *term) bool {
	if t.isSwitch == nil {
		t.isSwitch = new(!e.namesSubjects(t, map[*setPlan]bool{}))
	}
	return *t.isSwitch
}

// namesSubjects reports whether a term can tell two subjects apart, other than by the seen sets.
func (e *evaluator) namesSubjects(t *term, seen map[*setPlan]bool) bool {
	switch {
	case t.kind == termSelf:
		return true
	case t.kind == termNamed:
		return t.link.subject.ID == ""
	case t.set != nil && !seen[t.set]:
		seen[t.set] = true
		return t.set.own || e.namesSubjects(e.termOf(t.set), seen)
	}
	return slices.ContainsFunc(t.of, func(operand *term) bool { return e.namesSubjects(operand, seen) })
}

// switchOf returns certain if an operand of an intersection is a switch that is on, absent if the
// intersection holds nobody, and otherwise candidate.
func (c *collector) switchOf(t *term, index int, at pendingSet) certainty {
	operand := t.of[index]
	switch {
	case operand.isNil():
		return absent
	case !c.isSwitch(operand):
		return candidate
	case operand.kind == termNamed:
		return certaintyOf(c.names(operand.link, at.node))
	}
	var key switchKey // stays zero unless the switch is behind a single arrow
	hops := int(at.hops)
	if target, ok := c.singleTarget(operand, at.node); ok {
		key = switchKey{operand.set, target}
		hops++
	}
	state, known := c.switches[key]
	switch {
	case known:
	case key.set != nil && c.termOf(key.set).kind == termNamed:
		state.level = certaintyOf(c.names(key.set.term.link, key.node))
	case slices.ContainsFunc(t.of, func(other *term) bool { return other != operand && c.isEmpty(other, at.node, 0) }):
		return absent // however large the switch is
	case key.set != nil:
		state = c.checkSwitch(operation{nil, key.set.relation}, key.node)
		if c.switches == nil {
			c.switches = map[switchKey]switchState{}
		}
		c.charge(switchBytes)
		c.switches[key] = state
	default:
		state = c.checkSwitch(operation{t.expr.(*schema.Intersection).Of[index], t.owner}, at.node)
	}
	c.deepest = max(c.deepest, hops+state.height)
	return state.level
}

// checkSwitch asks the verifier, whose current subject does not matter. The lookup's candidates
// expire with the relationships that the verifier has read.
func (c *collection) checkSwitch(op operation, n graph.Node) switchState {
	e := c.verifier
	before := e.reads
	v, err := e.check(e.rootOf(op), n)
	state := switchState{certaintyOf(v), e.furthest}
	if errors.Is(err, errNeedsWalk) {
		state = switchState{level: candidate} // the whole permission may still have an answer
	} else if err != nil {
		abort(err)
	}
	spent := e.reads - before
	c.maxReads = max(c.maxReads, c.maxReads+spent) // each check has its own limit
	c.count(spent)
	return state
}
