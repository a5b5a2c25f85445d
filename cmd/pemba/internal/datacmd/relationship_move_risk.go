package datacmd

import (
	"fmt"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/store"
)

// moveRisk says why access could differ between two batches of a move even if it is the same
// before and after, or returns "".
func moveRisk(s *schema.Schema, m store.Move) string {
	p := relationPair{from: s.Relation(m.Type, m.From), to: s.Relation(m.Type, m.To), seen: map[*schema.Relation]bool{}}
	for _, r := range s.Relations() {
		if m.Subjects && !p.from.IsPermission() && slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Relation == p.from }) {
			return fmt.Sprintf("the members of %s move before the subjects in %s that refer to them", p.from, r)
		}
		if p.separatedIn(r.Expr) {
			return fmt.Sprintf("%s uses %s and %s separately under &, - or all()", r, m.From, m.To)
		}
	}
	return ""
}

// relationPair is the source and the target of a move.
type relationPair struct {
	from, to *schema.Relation
	seen     map[*schema.Relation]bool // the search ends at the first finding, so these have none
}

// separatedIn reports whether an operand of &, - or all() distinguishes the relations.
func (p relationPair) separatedIn(x schema.Expr) bool {
	switch x := x.(type) {
	case *schema.Union:
		return slices.ContainsFunc(x.Of, p.separatedIn)
	case *schema.Intersection:
		return slices.ContainsFunc(x.Of, p.distinguishes)
	case *schema.Exclusion:
		return p.distinguishes(x.Base) || p.distinguishes(x.Minus)
	case *schema.ArrowExpr:
		return x.All && (p.has(x.Left) || slices.ContainsFunc(x.Targets, p.setDistinguishes))
	}
	return false
}

func (p relationPair) has(r *schema.Relation) bool { return r == p.from || r == p.to }

func (p relationPair) setDistinguishes(r *schema.Relation) bool {
	if r == nil || p.seen[r] {
		return false
	}
	p.seen[r] = true
	return p.distinguishes(&schema.Ref{Relation: r})
}

// distinguishes reports whether x has a term for one relation without the same term for the
// other.
func (p relationPair) distinguishes(x schema.Expr) bool {
	terms := map[*schema.Relation]map[string]bool{p.from: {}, p.to: {}}
	expanded := map[*schema.Relation]bool{}
	var walk func(schema.Expr) bool
	walk = func(x schema.Expr) bool {
		switch x := x.(type) {
		case *schema.Union:
			return slices.ContainsFunc(x.Of, walk)
		case *schema.Ref:
			r := x.Relation
			if expanded[r] {
				return false
			}
			if expanded[r] = true; p.has(r) {
				terms[r][""] = true
			}
			return walk(r.Expr) || slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return p.setDistinguishes(a.Relation) })
		case *schema.ArrowExpr:
			if p.has(x.Left) {
				terms[x.Left]["->"+x.Right] = true
			}
			for _, target := range x.Targets {
				if p.has(target) {
					terms[target][x.Left.Name+"->"] = true
				} else if p.setDistinguishes(target) {
					return true
				}
			}
		}
		return p.separatedIn(x)
	}
	return walk(x) || !maps.Equal(terms[p.from], terms[p.to])
}
