package schema

import (
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema/syntax"
)

// lint warns of parts that are allowed but probably mistakes, as far as this takes
// the whole schema. The other warnings come from the checks.
func (c *compiler) lint(g *graph) {
	c.warnMinus(g)
	c.warnIneffectiveExclusions()
	c.warnEmpty()
	c.warnUnusedCaveats()
}

// warnMixed warns, once per permission, of different operators side by side without
// parentheses.
func (c *compiler) warnMixed(m *member, x syntax.Expr) {
	if b := mixed(x); b != nil {
		c.warn(m.place(b.OpPos), "mixed-operators", "permission %s mixes operators without parentheses: + binds tighter than &, and & tighter than -", syntax.Quote(m.rel.Name))
	}
}

// mixed finds an operator with another one as its operand, without parentheses.
func mixed(x syntax.Expr) *syntax.Binary {
	for {
		switch y := x.(type) {
		case *syntax.Paren:
			x = y.X
		case *syntax.Binary:
			for _, side := range []syntax.Expr{y.X, y.Y} {
				if in, ok := side.(*syntax.Binary); ok && in.Op != y.Op {
					return y
				}
			}
			if b := mixed(y.Y); b != nil {
				return b
			}
			x = y.X
		default:
			return nil
		}
	}
}

// warnTargets warns of an arrow whose right side does not exist in some of the
// types on its left.
func (c *compiler) warnTargets(at place, left *Relation, right string, targets []*Relation, all bool) {
	var without []string
	for i, t := range targets {
		if t != nil || len(without) > maxListed {
			continue
		}
		if name := syntax.Quote(left.Allowed[i].Type.Name); !slices.Contains(without, name) {
			without = append(without, name)
		}
	}
	switch {
	case len(without) == 0:
	case slices.ContainsFunc(targets, func(t *Relation) bool { return t != nil }):
		effect := "it contributes no subjects to this arrow"
		if all {
			effect += " and makes all(…) false"
		}
		c.warn(at, "partial-arrow", "%s of relation %s has no %s: %s", and(without), syntax.Quote(left.Name), syntax.Quote(right), effect)
	default:
		c.warn(at, "empty-arrow", "no type of relation %s has %s: this arrow is always empty", syntax.Quote(left.Name), syntax.Quote(right))
	}
}

// warnMinus warns of recursion through the right side of an exclusion.
func (c *compiler) warnMinus(g *graph) {
	warned := map[*Relation]bool{}
	for _, e := range slices.Backward(c.exclusions) { // from the outside in
		own := g.of[e.owner.Index]
		if !warned[e.owner] && slices.ContainsFunc(appendArcs(nil, e.x.Minus, true), func(a arc) bool { return g.of[a.to] == own }) {
			c.warn(e.at, "exclusion-cycle", "permission %s can depend on its own exclusion: a check fails if relationships form that cycle",
				syntax.Quote(e.owner.Name))
			warned[e.owner] = true
		}
	}
}

// warnIneffectiveExclusions warns of an excluded operand that has no subject type in common
// with the base, as when a ban allows team instead of team#member.
func (c *compiler) warnIneffectiveExclusions() {
	f := flow{of: make([]bits, len(c.s.relations)), self: true}
	for i, r := range c.s.relations {
		f.of[i] = r.reach.types
	}
	bases := map[Expr]bits{} // a chain of exclusions shares its base
	for _, e := range c.exclusions {
		base, known := bases[e.x.Base]
		if !known {
			base = f.expr(e.owner.Type, e.x.Base)
		}
		bases[e.x] = base
		if base.empty() {
			continue
		}
		if x := f.disjointOperand(e.owner.Type, e.x.Minus, base); x != nil {
			c.warn(e.at, "ineffective-exclusion", "%s excludes nobody from permission %s: it has no subject type in common with the left side%s",
				operandName(x), syntax.Quote(e.owner.Name), usersetHint(x, base))
		}
	}
}

// disjointOperand returns x, or an operand of the union x, that holds none of the types in base.
// It ignores empty operands, which are deliberate or have their own warning.
func (f flow) disjointOperand(t *Type, x Expr, base bits) Expr {
	if union, ok := x.(*Union); ok {
		for _, operand := range union.Of {
			if found := f.disjointOperand(t, operand, base); found != nil {
				return found
			}
		}
		return nil
	}
	types := f.expr(t, x)
	if types.empty() || !types.intersect(base).empty() {
		return nil
	}
	return x
}

func operandName(x Expr) string {
	switch x := x.(type) {
	case *Ref:
		return syntax.Quote(x.Relation.Name)
	case *ArrowExpr:
		return syntax.Quote(x.Left.Name + "->" + x.Right)
	}
	return "an operand"
}

// usersetHint suggests the usersets of a relation's first type that hold a type in base.
func usersetHint(x Expr, base bits) string {
	ref, ok := x.(*Ref)
	if !ok || len(ref.Relation.Allowed) == 0 {
		return ""
	}
	var usersets []string
	for _, r := range ref.Relation.Allowed[0].Type.Members {
		if len(usersets) == maxListed {
			break
		}
		if !r.reach.types.intersect(base).empty() {
			usersets = append(usersets, r.String())
		}
	}
	if len(usersets) == 0 {
		return ""
	}
	return "; did you mean the subject type " + strings.Join(usersets, " or ") + "?"
}

// warnEmpty warns of relations and permissions that no subject can be in, unless
// the reason is an explicit nil or has its own warning.
func (c *compiler) warnEmpty() {
	for _, m := range c.members {
		if m.rel == nil || !m.rel.reach.types.empty() {
			continue
		}
		known := false
		if m.rel.IsPermission() {
			leaves(m.rel.Expr, func(x Expr) {
				switch x := x.(type) {
				case *Nil:
					known = true
				case *Ref:
					known = known || x.Relation.reach.types.empty()
				case *ArrowExpr:
					known = known || slices.ContainsFunc(x.Targets, func(t *Relation) bool { return t == nil || t.reach.types.empty() })
				}
			})
		}
		if !known {
			c.warn(m.place(m.rel.Pos), "empty-set", "no subject can ever be a member of %s", syntax.Quote(m.rel.Name))
		}
	}
}

func (c *compiler) warnUnusedCaveats() {
	used := map[*Caveat]bool{}
	for _, r := range c.s.relations {
		for _, a := range r.Allowed {
			used[a.Caveat] = true
		}
	}
	for _, u := range c.units {
		for _, d := range u.file.Decls {
			if d, ok := d.(*syntax.Caveat); ok && !used[c.s.caveats[d.Name.Name]] {
				c.warn(place{u, d.Name.Pos}, "unused-caveat", "no relation uses caveat %s", syntax.Quote(d.Name.Name))
			}
		}
	}
}
