package engine

import (
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
)

// naming says how a guard names a union that inherits from other objects, such as
// "access = member + guest + org->admin". The name of a derived set follows from it, so whatever
// changes the name replaces every link to that set.
//
// A union without relations of its own is always replaced by what it inherits. A hierarchy, such as
// nested folders, has too many objects for a derived set each, so a guard omits those of its objects
// that name nobody, under any naming.
type naming uint8

const (
	// byOccupancy names the relations that are not empty. Exclusions use it: a link can only add
	// members, so every folder would otherwise need its own copy of each group.
	byOccupancy naming = iota

	// byRelations names the relations of the arrow's target, empty or not, and what it inherits
	// byTarget. No membership changes these names.
	byRelations

	// byTarget names the union itself.
	byTarget

	// inlined is for a permission of the guarded object, which a guard replaces by its operands.
	inlined
)

// namesTarget reports whether a guard names a set itself, instead of its operands.
func (p *SetPlan) namesTarget(t *schema.Relation, how naming) bool {
	k := &p.kinds[t.Index]
	return !k.expands || how == byTarget && k.hasOwn && !t.Recursive
}

// namingAbove returns the naming of the sets from which an expanded union inherits.
func (p *SetPlan) namingAbove(t *schema.Relation, how naming) naming {
	if how == byRelations && p.kinds[t.Index].hasOwn {
		return byTarget
	}
	return how
}

// ownSets returns what a guard names of an expanded union's own object.
func (b *guardBuilder) ownSets(n node, s *shape, how naming) (sets []node) {
	if how == byOccupancy {
		return b.occupied(s, n.id)
	}
	if n.relation.Recursive && len(b.occupied(s, n.id)) == 0 {
		return nil
	}
	for _, q := range slices.Concat(s.wholes, s.relations) {
		sets = append(sets, node{q, n.id})
	}
	return sets
}

// split returns one or two sets whose union is a derived set.
func (p *SetPlan) split(s rowSet) []rowSet {
	if halves := p.splitByBans(s); halves != nil {
		return halves
	}
	if halves := p.splitByInheritance(s); halves != nil {
		return halves
	}
	return []rowSet{s}
}

// splitByInheritance separates the members who pass a guard by what its targets inherit from those
// whom a target names itself. With "access = guest + org->member", each project would otherwise
// store all members of a group. Now the projects share the first half, and each has its guests.
func (p *SetPlan) splitByInheritance(s rowSet) []rowSet {
	if !p.hasStableGuards {
		return nil
	}
	var shared []guard
	var own []node
	for clause := range strings.SplitSeq(string(s.guard), clauseSeparator) {
		var named, inherited []node
		if strings.HasPrefix(clause, requires) {
			named, inherited = p.separateOwn(operandsOf(clause, p.schema))
		}
		if len(named) == 0 || len(inherited) == 0 {
			shared = append(shared, guard(clause))
			continue
		}
		shared = append(shared, newClause(requires, inherited...))
		own = append(own, named...)
	}
	if len(own) == 0 {
		return nil
	}
	return []rowSet{{s.node, allOf(shared...)}, {s.node, s.guard.and(newClause(requires, own...))}}
}

func (p *SetPlan) separateOwn(sets []node) (own, inherited []node) {
	for _, n := range sets {
		if p.kinds[n.relation.Index].ownOfTarget {
			own = append(own, n)
		} else {
			inherited = append(inherited, n)
		}
	}
	return own, inherited
}
