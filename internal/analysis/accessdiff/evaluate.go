package accessdiff

import (
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// formula is a relation or permission on one side, for one kind of subjects.
type formula struct {
	relation *schema.Relation
	side     int
	kind     *subjectKind
	slot     int // -1 if no such subject can be a member

	earlier  *formula // the same name before the change, if this is after it
	affected bool

	own                         bool // the subjects are usersets of this name
	allowsNamed, allowsWildcard bool
}

// on returns the formula that is evaluated instead, so that both sides share what is unchanged.
func (f *formula) on(o *object) *formula {
	if f.earlier != nil && (!f.affected || !o.reached) {
		return f.earlier
	}
	return f
}

func (r *run) formula(k *subjectKind, side int, q *schema.Relation) *formula {
	if q == nil {
		return nil
	} else if k.formulas[side] == nil {
		k.formulas[side] = make([]*formula, len(r.sides[side].Schema.Relations()))
	} else if f := k.formulas[side][q.Index]; f != nil {
		return f
	}
	f := &formula{relation: q, side: side, kind: k, slot: -1, affected: r.affected[nameOf(q)], own: nameOf(q) == Name{k.Type, k.relations[side]}}
	if side == after {
		f.earlier = r.formula(k, before, r.Before.Schema.Relation(q.Type.Name, q.Name))
	}
	// Under OpenFGA's rules, a cycle through an exclusion counts even if the subject cannot be in it.
	if f.own || q.Reaches(k.Type, k.relations[side]) || (r.sides[side].OpenFGA && q.Unstratified && q.Recursive) {
		f.slot = r.slots[q.Type.Name]
		r.slots[q.Type.Name]++
	}
	for _, a := range q.Allowed {
		if a.Relation == nil && k.Name == (Name{Type: a.Type.Name}) {
			f.allowsNamed = f.allowsNamed || !a.Wildcard
			f.allowsWildcard = f.allowsWildcard || a.Wildcard
		}
	}
	k.formulas[side][q.Index] = f
	return f
}

// cell is a formula on one object.
type cell struct {
	value  *value
	height int32 // no set that it depends on is more hops away
	place  int32 // 0 before its evaluation, final after it, and in between 1 + its index in run.stack
}

const final = -1

// maxNesting bounds recursion.
const maxNesting = 100_000

// evaluate returns a cell, which is final unless it is in a cycle with one on the stack. After
// a failure, which is in r.err, it returns anything.
func (r *run) evaluate(f *formula, o *object) cell {
	if f == nil || f.slot < 0 || r.err != nil {
		return cell{place: final}
	}
	f = f.on(o)
	if f.slot < 0 { // the earlier formula, which stands in for it, cannot have such a subject
		return cell{place: final}
	}
	if f.slot >= len(o.cells) {
		had := cap(o.cells)
		o.cells = append(o.cells, make([]cell, r.slots[o.Type]-len(o.cells))...)
		r.charge(o, cellBytes*(cap(o.cells)-had))
	} else if c := o.cells[f.slot]; c.place != 0 {
		return c
	}
	if packed := o.record.packedCell(f.slot); packed != nil {
		c := o.record.unpack(packed)
		o.cells[f.slot] = c
		r.charge(o, c.value.get().allowed.charge())
		return c
	}
	at := len(r.stack)
	r.work++
	r.evaluated++
	if at > maxNesting {
		r.fail(&engine.LimitError{What: "nested sets", Limit: maxNesting})
	} else if r.evaluated%cellsPerStep == 0 {
		r.fail(r.step())
	}
	r.stack = append(r.stack, frame{formula: f, object: o, low: at})
	o.cells[f.slot].place = int32(at + 1)
	r.update(at)
	if r.stack[at].low == at {
		r.finish(at)
	}
	return o.cells[f.slot]
}

// cellsPerStep is the number of evaluations that cost as much as a read.
const cellsPerStep = 8

// update evaluates a cell on the stack, and reports whether its value has grown.
func (r *run) update(at int) bool {
	e := evaluation{r, r.stack[at].formula, r.stack[at].object, at}
	r.stack[at].inner = nil
	v := e.members()
	c := r.stack[at].cell()
	v = r.union(c.value, v)
	if v == c.value {
		return false
	}
	c.value = v
	r.charge(e.o, v.allowed.charge()+v.possible.charge()+v.unknown.charge())
	return true
}

// evaluation computes the value of the cell at an index of the stack.
type evaluation struct {
	*run
	f  *formula
	o  *object
	at int
}

// role is the effect of an operand on its permission.
type role uint8

const (
	joins    role = iota // all its subjects are members
	narrows              // some are
	excludes             // it is on the right side of an exclusion
)

func (e *evaluation) members() (v *value) {
	q := e.f.relation
	if e.f.own {
		v = e.self()
	} else if e.f.allowsNamed || e.f.allowsWildcard {
		v = e.named(e.f, e.o)
	}
	if q.IsPermission() {
		return e.union(v, e.expression(q.Plan, joins))
	}
	return e.union(v, e.through(q, false, joins, func(i int) *schema.Relation { return q.Allowed[i].Relation }))
}

func (e *evaluation) self() *value {
	n, selected := e.f.kind.number(e.o.ID)
	if !selected {
		return nil
	}
	s := e.setOf(n)
	return &value{allowed: s, possible: s}
}

// decided reports whether the further operands of an intersection or exclusion can be skipped.
// In a cycle, v may still grow.
func (e *evaluation) decided(v *value) bool { return v == nil && !e.f.relation.Recursive }

func (e *evaluation) expression(x schema.Expr, as role) (v *value) {
	switch x := x.(type) {
	case *schema.Self:
		if e.f.kind.Name == (Name{Type: e.o.Type}) {
			v = e.self()
		}
	case *schema.Ref:
		v = e.operand(e.sibling(x.Relation), edge{to: e.o, held: allAllowed}, 0, as)
	case *schema.ArrowExpr:
		v = e.through(x.Left, x.All, as, func(i int) *schema.Relation { return x.Targets[i] })
	case *schema.Union:
		for _, operand := range x.Of {
			v = e.union(v, e.expression(operand, as))
		}
	case *schema.Intersection:
		v = allAllowed
		for i := 0; i < len(x.Of) && !e.decided(v); i++ {
			v = e.intersection(v, e.expression(x.Of[i], max(as, narrows)))
		}
	case *schema.Exclusion:
		v = e.expression(x.Base, max(as, narrows))
		if !e.decided(v) {
			v = e.exclusion(v, e.expression(x.Minus, excludes))
		}
	}
	return v
}

func (e *evaluation) sibling(q *schema.Relation) *formula { return e.formula(e.f.kind, e.f.side, q) }

// through returns the union, or with all the intersection, of the sets behind a relation's subjects.
func (e *evaluation) through(via *schema.Relation, all bool, as role, target func(allowed int) *schema.Relation) *value {
	values := make([]*value, 0, 8)
	combine := e.union
	if all {
		as = max(as, narrows)
		combine = e.intersection
	}
	for i, kind := range subjectKinds(via) {
		f := e.sibling(target(i))
		if !all && (f == nil || f.slot < 0) {
			continue
		}
		for _, link := range e.edges(e.sibling(via), e.o, i, kind) {
			if link.expired {
				continue
			}
			if v := e.operand(f, link, 1, as); v != nil || all {
				values = append(values, v)
			}
		}
	}
	return reduce(values, combine)
}

// operand evaluates a set behind an edge, and records the dependency.
func (e *evaluation) operand(f *formula, link edge, hops int32, as role) *value {
	if f == nil || f.slot < 0 || (link.held == nil && !e.f.relation.Unstratified) {
		return nil
	}
	work := e.work
	c := e.evaluate(f, link.to)
	if slot := f.on(link.to).slot; slot >= 0 && hops > 0 && e.err == nil {
		link.to.work += e.work - work
		link.to.keep(slot)
	}
	if own := &e.stack[e.at]; c.place == final {
		own.height = max(own.height, c.height+hops)
	} else {
		if link.held != allAllowed {
			as = max(as, narrows)
		}
		own.low = min(own.low, e.stack[c.place-1].low)
		own.inner = append(own.inner, dependency{int(c.place - 1), hops, as, link.held != nil})
	}
	return e.intersection(c.value, link.held)
}
