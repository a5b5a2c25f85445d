package engine

import (
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// walkSwitches checks the switches (graph_switch.go) of a descent without the graph.
type walkSwitches struct {
	query    *query
	isSwitch map[schema.Expr]bool
	checks   *walk // for the wildcard; nil before the first switch
	reads    int

	// If the wildcard is a result, the others are exactly those that the descent names, even
	// beside a switch that is off.
	exhaustive bool
}

// newSwitches returns nil unless the graph could be used too, because other callers count reads.
func (w *walk) newSwitches(q *query) *walkSwitches {
	if q.subject.Relation != "" || w.engine.graphSource() == nil || w.engine.rejectsCycles(q.op.of) {
		return nil
	}
	return &walkSwitches{query: q, isSwitch: map[schema.Expr]bool{}}
}

// release returns the reads of all checks.
func (s *walkSwitches) release() int {
	if s == nil || s.checks == nil {
		return 0
	}
	s.checks.release()
	return s.reads
}

// applySwitches returns the operands of an intersection that are not known to hold everybody, or
// reports that one holds nobody.
func (d *descent) applySwitches(x *schema.Intersection, n node) (undecided []schema.Expr, off bool, _ error) {
	if d.switches == nil {
		return x.Of, false, nil
	}
	for _, operand := range x.Of {
		state, err := d.switchOf(operand, n)
		if state == No || err != nil {
			return nil, true, err
		}
		if state != Yes {
			undecided = append(undecided, operand)
		}
	}
	return undecided, false, nil
}

// switchOf returns Conditional unless an operand is a switch whose state is known.
func (d *descent) switchOf(x schema.Expr, n node) (State, error) {
	s := d.switches
	isSwitch, known := s.isSwitch[x]
	if !known {
		isSwitch = d.holdsWildcard(x) && !namesSubjects(x, n.relation, s.query.subject.Type)
		s.isSwitch[x] = isSwitch
	}
	if !isSwitch {
		return Conditional, nil
	}
	if s.checks == nil {
		s.checks = d.walk.engine.walk(d.walk.ctx, d.walk.everyone)
		s.checks.independent = true
		if root := s.query.op; root.x != nil || d.wildcardSets[root.of] {
			state, err := s.check(root, s.query.resource)
			if err != nil {
				return Conditional, err
			}
			s.exhaustive = state != No
		}
	}
	if s.exhaustive {
		return Conditional, nil
	}
	state, err := s.check(operation{x, n.relation}, n.id)
	if state != Conditional && d.hops+s.checks.furthest > d.walk.limits.Depth {
		d.far = true
	}
	return state, err
}

// check returns Conditional if there is no answer, because the whole permission may still have one.
func (s *walkSwitches) check(op operation, id string) (State, error) {
	s.checks.furthest = 0
	a, err := s.checks.next(op, id)
	s.reads += s.checks.reads
	if Unanswerable(err) {
		return Conditional, nil
	}
	return a.State, err
}

// namesSubjects reports whether an expression of a permission can tell two objects of a type apart.
func namesSubjects(x schema.Expr, owner *schema.Relation, subjectType string) bool {
	var sets setList
	var hasSelf func(x schema.Expr) bool // it also lists the sets of x
	hasSelf = func(x schema.Expr) bool {
		switch x := x.(type) {
		case *schema.Self:
			return owner.Type.Name == subjectType
		case *schema.Ref:
			sets.add(x.Relation)
		case *schema.ArrowExpr:
			sets.add(x.Targets...)
		case *schema.Union:
			return slices.ContainsFunc(x.Of, hasSelf)
		case *schema.Intersection:
			return slices.ContainsFunc(x.Of, hasSelf)
		case *schema.Exclusion:
			return hasSelf(x.Base) || hasSelf(x.Minus)
		}
		return false
	}
	if hasSelf(x) {
		return true
	}
	for i := 0; i < len(sets.list); i++ {
		owner = sets.list[i]
		if hasSelf(owner.Plan) {
			return true
		}
		for _, a := range owner.Allowed {
			if a.Type.Name == subjectType && a.Relation == nil && !a.Wildcard {
				return true
			}
			sets.add(a.Relation)
		}
	}
	return false
}
