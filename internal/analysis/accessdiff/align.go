package accessdiff

import (
	"slices"

	"github.com/pemba-authz/pemba/engine"
)

// expansion is what one vertex contributes itself, and the vertices that it includes.
type expansion struct {
	changed  bool
	subjects []engine.Object
	next     []vertexKey
}

// align matches two terms. They give the same result for a subject that is below no unmatched
// atom and has the same result in every pair of matched links. Any matching is correct; a
// better one leaves fewer subjects to check.
func (x *expansion) align(was, is term) {
	was.operations, is.operations = x.matchOperations(was.operations, is.operations, operation.equal)
	was.operations, is.operations = x.matchOperations(was.operations, is.operations, operation.similar)
	if len(was.operations)+len(is.operations) > 0 {
		x.align(x.dissolve(before, was), x.dissolve(after, is))
		return
	}
	was.atoms, is.atoms = x.matchAtoms(was.atoms, is.atoms, atom.compare)
	was.atoms, is.atoms = x.matchAtoms(was.atoms, is.atoms, func(a, b atom) int {
		if a.kind == link { // the linked set may only have been renamed
			return a.compareObjects(b)
		}
		return a.compare(b)
	})
	x.include(before, was)
	x.include(after, is)
}

func (t term) equal(o term) bool {
	return slices.Equal(t.atoms, o.atoms) && slices.EqualFunc(t.operations, o.operations, operation.equal)
}

func (o operation) equal(p operation) bool {
	return o.operator == p.operator && slices.EqualFunc(o.operands, p.operands, term.equal)
}

// similar reports whether two operations can be aligned operand by operand. A further link of
// an "all" arrow affects the subjects that are not below it, so these need the same objects.
func (o operation) similar(p operation) bool {
	return o.operator == p.operator && len(o.operands) == len(p.operands) && (o.operator != allArrow ||
		slices.EqualFunc(o.operands[0].atoms, p.operands[0].atoms, func(a, b atom) bool { return a.compareObjects(b) == 0 }))
}

// matchOperations aligns the operations that match, and returns the others.
func (x *expansion) matchOperations(was, is []operation, match func(a, b operation) bool) (onlyWas, onlyIs []operation) {
	for _, o := range was {
		i := slices.IndexFunc(is, func(p operation) bool { return match(o, p) })
		if i < 0 {
			onlyWas = append(onlyWas, o)
			continue
		}
		others := is[i].operands
		for k, operand := range o.operands {
			if o.operator == intersection { // its operands may have been reordered
				same := k + max(slices.IndexFunc(others[k:], operand.equal), 0)
				others[k], others[same] = others[same], others[k]
			}
			x.align(operand, others[k])
		}
		is = slices.Delete(is, i, i+1)
	}
	return onlyWas, is
}

// dissolve removes one level of unmatched operations. An exclusion equals its base for every
// subject that is not below its right side.
func (x *expansion) dissolve(side int, t term) term {
	rest := term{atoms: t.atoms}
	for _, o := range t.operations {
		if o.operator == exclusion {
			rest.atoms = append(rest.atoms, o.operands[0].atoms...)
			rest.operations = append(rest.operations, o.operands[0].operations...)
			o.operands = o.operands[1:]
		}
		for _, operand := range o.operands {
			x.include(side, operand)
		}
	}
	rest.normalize()
	return rest
}

// matchAtoms pairs the atoms of two sorted lists, and returns the others.
func (x *expansion) matchAtoms(was, is []atom, compare func(a, b atom) int) (onlyWas, onlyIs []atom) {
	for len(was) > 0 && len(is) > 0 {
		switch order := compare(was[0], is[0]); {
		case order < 0:
			onlyWas = append(onlyWas, was[0])
			was = was[1:]
		case order > 0:
			onlyIs = append(onlyIs, is[0])
			is = is[1:]
		default:
			if was[0].kind == link {
				x.next = append(x.next, vertexKey{purpose: forChanges, object: was[0].object, names: [2]string{was[0].relation, is[0].relation}})
			}
			was = was[1:]
			is = is[1:]
		}
	}
	return append(onlyWas, was...), append(onlyIs, is...)
}

// include adds every subject below a term.
func (x *expansion) include(side int, t term) {
	t.eachAtom(func(a atom) {
		x.changed = true
		if a.kind == direct {
			x.subjects = append(x.subjects, a.object)
		} else {
			x.next = append(x.next, oneSide(forMembers, side, a.object, a.relation))
		}
	})
}
