package engine

import (
	"cmp"
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// restrictionKind is what a plan with derived sets says about a relation or permission.
type restrictionKind struct {
	restricted  bool // a followed or inherited set that may have a restriction on its own object
	restricting bool // a restriction may name its sets
	expands     bool // a restriction names the sets in this union instead
	inExpansion bool // a relation of such a union, which a restriction omits while it is empty
	stable      bool // a restriction may name such a union byObject
	inStable    bool // a relation of the latter, or the left side of one of its arrows
	inFlattened bool // a flattened set is made of it
}

// WithDerivedSets returns a plan whose rows give the same answers, but whose number does not
// grow with the product of subjects and resources under a restriction, such as "& tenant->member". Its
// rows also name derived sets, whose relations are not in the schema.
func (p *SetPlan) WithDerivedSets() *SetPlan { return p.withRestrictions(byRelation) }

// WithStableRestrictions is WithDerivedSets, except that a restriction also names the empty relations of a
// required union, so that a tenant's first guest does not rename derived sets. The changes of one
// plan do not apply to the rows of the other.
func (p *SetPlan) WithStableRestrictions() *SetPlan { return p.withRestrictions(byObject) }

// HasStableRestrictions reports whether the rows may differ from those of WithDerivedSets.
func (p *SetPlan) HasStableRestrictions() bool { return p.hasStableRestrictions }

func (p *SetPlan) withRestrictions(required naming) *SetPlan {
	next := *p
	next.kinds = slices.Clone(p.kinds)
	next.operands = map[schema.Expr][]schema.Expr{}
	next.granted = map[dependence]bool{}
	next.planned = map[plannedTarget]bool{}
	next.required = required
	for _, r := range p.schema.Relations() {
		if p.kinds[r.Index].flattened {
			for _, q := range append(MadeOf(r), r) {
				next.kinds[q.Index].inFlattened = true
			}
		}
		mayNegateItself := r.Unstratified && r.Recursive
		if len(p.kinds[r.Index].readers) > 0 && !mayNegateItself {
			next.planRestrictions(r.Plan, r)
		}
	}
	next.identify()
	return &next
}

// HasDerivedSets reports whether the rows may differ from those of NewSetPlan.
func (p *SetPlan) HasDerivedSets() bool { return len(p.operands) > 0 }

func (p *SetPlan) planRestrictions(x schema.Expr, of *schema.Relation) {
	var operands []schema.Expr
	switch x := x.(type) {
	case *schema.Union:
		operands = x.Of
	case *schema.Exclusion:
		operands = []schema.Expr{x.Base, x.Minus}
		p.planOperator(x, operands, of)
	case *schema.Intersection:
		operands = slices.SortedStableFunc(slices.Values(x.Of), compareAsRestrictions)
		p.planOperator(x, operands, of)
	}
	for _, y := range operands {
		p.planRestrictions(y, of)
	}
}

// planOperator records that all operands but the first may be restrictions.
func (p *SetPlan) planOperator(x schema.Expr, operands []schema.Expr, of *schema.Relation) {
	if len(leavesOnObject(operands[1:]...).arrows) == 0 {
		return
	}
	p.operands[x] = operands
	for _, k := range p.kinds[of.Index].readers {
		p.kinds[k.Index].restricted = true
	}
	for _, y := range operands[1:] {
		if _, negated := x.(*schema.Exclusion); negated {
			p.planTargets(y, byRelation)
		} else {
			p.planRequired(y)
		}
	}
	p.planFirstGranted(operands[:len(operands)-1], of)
}

// planRequired follows an operand as restrictionBuilder.require does.
func (p *SetPlan) planRequired(x schema.Expr) {
	switch x := x.(type) {
	case *schema.Intersection:
		for _, y := range x.Of {
			p.planRequired(y)
		}
		return
	case *schema.Exclusion:
		p.planRequired(x.Base)
		p.planTargets(x.Minus, byRelation)
		return
	case *schema.Ref:
		if q := x.Relation; q.IsPermission() && !q.Recursive {
			if p.planOnce(q, inlined) {
				p.planRequired(q.Plan)
			}
			return
		}
	}
	p.planTargets(x, p.required)
}

// dependence says that one relation or permission is made of another.
type dependence struct{ of, on *schema.Relation }

// planFirstGranted is planGranted for the first operand that no wildcard makes idle.
func (p *SetPlan) planFirstGranted(operands []schema.Expr, of *schema.Relation) {
	for _, x := range operands {
		p.planGranted(x, of)
		if !slices.ContainsFunc(leavesOnObject(x).sets, func(q *schema.Relation) bool { return allowsWildcard(q, p.subjects[0]) }) {
			return
		}
	}
}

// planGranted records the dependences through which an expression under a restriction gets its links.
func (p *SetPlan) planGranted(x schema.Expr, of *schema.Relation) {
	switch x := x.(type) {
	case *schema.Ref:
		p.planDependence(of, x.Relation)
	case *schema.ArrowExpr:
		for _, t := range x.Targets {
			p.planDependence(of, t)
		}
	case *schema.Union:
		for _, y := range x.Of {
			p.planGranted(y, of)
		}
	case *schema.Exclusion:
		p.planGranted(x.Base, of)
	case *schema.Intersection:
		p.planFirstGranted(slices.SortedStableFunc(slices.Values(x.Of), compareAsRestrictions), of)
	}
}

func (p *SetPlan) planDependence(of, on *schema.Relation) {
	if on == nil || p.granted[dependence{of, on}] {
		return
	}
	p.granted[dependence{of, on}] = true
	if p.kinds[on.Index].flattened {
		return
	}
	p.planGranted(on.Plan, on)
	for _, a := range on.Allowed {
		p.planDependence(on, a.Relation)
	}
}

// plannedTarget is a set that restrictions reach with one naming.
type plannedTarget struct {
	relation *schema.Relation
	naming   naming
}

// planOnce reports whether a set has yet to be planned with a naming.
func (p *SetPlan) planOnce(r *schema.Relation, how naming) bool {
	first := !p.planned[plannedTarget{r, how}]
	p.planned[plannedTarget{r, how}] = true
	return first
}

// planTargets records which sets a restriction may name for the arrows of an expression.
func (p *SetPlan) planTargets(x schema.Expr, how naming) {
	for _, arrow := range leavesOnObject(x).arrows {
		for _, t := range arrow.Targets {
			if t != nil && p.planOnce(t, how) {
				p.planTarget(t, how)
			}
		}
	}
}

// planTarget expands a union that inherits from other objects, so that all folders below a ban
// have the same restriction. A set without arrows is the top of its hierarchy. Restrictions name it even while
// it is empty, because a tenant's first suspension would otherwise replace all of its links.
func (p *SetPlan) planTarget(t *schema.Relation, how naming) {
	k := &p.kinds[t.Index]
	leaves := leavesOnObject(t.Plan)
	if !k.inherited || k.flattened || k.resolves || len(leaves.arrows) == 0 || holdsSelf(t, map[*schema.Relation]bool{}) {
		k.restricting = true
		return
	}
	k.expands = true
	stable := how == byObject
	k.stable = k.stable || stable
	for _, q := range leaves.sets {
		if inner := &p.kinds[q.Index]; inner.flattened || !q.IsPermission() {
			inner.restricting = true
			inner.inExpansion = inner.inExpansion || !stable
			inner.inStable = inner.inStable || stable
			p.hasStableRestrictions = p.hasStableRestrictions || stable
		}
	}
	for _, arrow := range leaves.arrows {
		left := &p.kinds[arrow.Left.Index]
		left.inStable = left.inStable || stable
	}
	p.planTargets(t.Plan, how)
}

// objectLeaves is what some expressions read without leaving their object.
type objectLeaves struct {
	sets   []*schema.Relation
	arrows []*schema.ArrowExpr
}

func leavesOnObject(expressions ...schema.Expr) (found objectLeaves) {
	var visit func(x schema.Expr, _ place)
	visit = func(x schema.Expr, _ place) {
		switch x := x.(type) {
		case *schema.ArrowExpr:
			found.arrows = append(found.arrows, x)
		case *schema.Ref:
			if !slices.Contains(found.sets, x.Relation) {
				found.sets = append(found.sets, x.Relation)
				eachLeaf(x.Relation.Plan, 0, visit)
			}
		}
	}
	for _, x := range expressions {
		eachLeaf(x, 0, visit)
	}
	return found
}

// compareAsRestrictions sorts the operand that grants before those that restriction. Any order gives correct
// rows, but it must follow from the schema alone, or one write could replace all links.
func compareAsRestrictions(x, y schema.Expr) int {
	a := leavesOnObject(x)
	b := leavesOnObject(y)
	if len(a.arrows) == 0 || len(b.arrows) == 0 { // only arrows can restriction
		return cmp.Compare(len(a.arrows), len(b.arrows))
	}
	return cmp.Or(cmp.Compare(b.ownKinds(), a.ownKinds()), cmp.Compare(b.size(), a.size()))
}

// ownKinds counts the kinds of subjects that the object itself can name. An operand is no restriction
// where it has any of them.
func (l objectLeaves) ownKinds() (n int) {
	for _, q := range l.sets {
		n += len(q.Allowed)
	}
	return n
}

// size counts the sets that the arrows depend on. A folder's permission usually includes its
// tenant's, but not the reverse.
func (l objectLeaves) size() int {
	sets := map[*schema.Relation]bool{}
	for _, x := range l.arrows {
		for _, t := range x.Targets {
			if t == nil {
				continue
			}
			for _, below := range MadeOf(t) {
				sets[below] = true
			}
		}
	}
	return len(sets)
}
