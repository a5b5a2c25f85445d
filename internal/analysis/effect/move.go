package effect

import (
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// UnsafeInBatches returns the permissions that could grant more after a part of a move than
// before and after all of it. It ignores what is stored, so concurrent writes do not matter.
func UnsafeInBatches(s *schema.Schema, r engine.Renaming) (names []string) {
	for _, root := range (Model{Schemas: []*schema.Schema{s}}).Roots() {
		if m := newMove(s, r); !m.isMonotonic(root) && m.setDistinguishes(root) && m.combines(root) {
			names = append(names, root.String())
		}
	}
	return names
}

// Interchangeable reports whether no permission depends on which of two relations holds a relationship.
func Interchangeable(s *schema.Schema, typeName, a, b string) bool {
	m := newMove(s, engine.Renaming{Type: typeName, From: a, To: b})
	return m.has(m.to) && !slices.ContainsFunc(s.Relations(), func(r *schema.Relation) bool { return !m.has(r) && m.setDistinguishes(r) })
}

type move struct {
	schema   *schema.Schema
	from, to *schema.Relation
	subjects bool
	seen     map[any]bool // the search ends at the first distinction, so these have none
}

func newMove(s *schema.Schema, r engine.Renaming) move {
	return move{s, s.Relation(r.Type, r.From), s.Relation(r.Type, r.To), r.Subjects, map[any]bool{}}
}

// has reports whether relationships leave or enter a relation.
func (m move) has(r *schema.Relation) bool {
	return r != nil && m.from != nil && !m.from.IsPermission() && (r == m.from || r == m.to)
}

// action returns what the move does to the relationships of one subject type.
func (m move) action(r *schema.Relation, a *schema.Allowed) Action {
	switch {
	case r == m.from || (m.subjects && a.Relation == m.from):
		return Remove
	case m.has(r) || (m.subjects && a.Relation == m.to):
		return Add
	}
	return 0
}

// isMonotonic reports whether every batch changes a permission in the same direction.
func (m move) isMonotonic(root *schema.Relation) bool {
	adding := Model{}.analyze(root).kinds
	sum := use(0)
	for _, r := range m.schema.Relations() {
		for _, a := range r.Allowed {
			sum |= Class{Kind: AllowedKind(r, a), Action: m.action(r, a)}.use(adding)
		}
	}
	return sum&mixed != mixed
}

// combines reports whether a grant can depend on two moved relationships, or on the absence of
// one. Any other grant also exists at the start or at the end.
func (m move) combines(root *schema.Relation) bool {
	needs := map[*schema.Relation]int{}
	for grew := true; grew; {
		grew = false
		for _, r := range m.schema.Relations() {
			n := m.needs(r.Expr, needs)
			for _, a := range r.Allowed {
				n = max(n, min(int(m.action(r, a)), 1)+needs[a.Relation])
			}
			n = min(n, 2)
			if n > needs[r] {
				needs[r] = n
				grew = true
			}
		}
	}
	return needs[root] > 1
}

// needs returns the number of moved relationships that one grant can require.
func (m move) needs(x schema.Expr, known map[*schema.Relation]int) (n int) {
	switch x := x.(type) {
	case *schema.Ref:
		n = known[x.Relation]
	case *schema.Union:
		for _, operand := range x.Of {
			n = max(n, m.needs(operand, known))
		}
	case *schema.Intersection:
		for _, operand := range x.Of {
			n += m.needs(operand, known)
		}
	case *schema.Exclusion:
		n = m.needs(x.Base, known) + 2*m.needs(x.Minus, known)
	case *schema.ArrowExpr:
		for i, a := range x.Left.Allowed {
			n = max(n, min(int(m.action(x.Left, a)), 1)+known[x.Targets[i]])
		}
		if x.All {
			n *= 2
		}
	}
	return min(n, 2)
}

func (m move) setDistinguishes(r *schema.Relation) bool {
	if r == nil || m.seen[r] {
		return false
	}
	m.seen[r] = true
	return m.distinguishes(&schema.Ref{Relation: r})
}

// distinguishes reports whether a union has a term for one relation without the same term for
// the other, or depends on such a union.
func (m move) distinguishes(x schema.Expr) bool {
	if m.seen[x] {
		return false
	}
	m.seen[x] = true
	u := union{m, map[*schema.Relation]map[string]bool{m.from: {}, m.to: {}}, map[*schema.Relation]bool{}}
	return u.add(x) || !maps.Equal(u.terms[m.from], u.terms[m.to])
}

// union collects terms. Its methods report whether something below them distinguishes the relations.
type union struct {
	move
	terms    map[*schema.Relation]map[string]bool
	expanded map[*schema.Relation]bool
}

func (u union) add(x schema.Expr) bool {
	switch x := x.(type) {
	case *schema.Union:
		return slices.ContainsFunc(x.Of, u.add)
	case *schema.Intersection:
		return slices.ContainsFunc(x.Of, u.distinguishes)
	case *schema.Exclusion:
		return u.distinguishes(x.Base) || u.distinguishes(x.Minus)
	case *schema.Ref:
		first := !u.expanded[x.Relation]
		u.expanded[x.Relation] = true
		return first && (u.add(x.Relation.Expr) || u.addSet(x.Relation, ""))
	case *schema.ArrowExpr:
		if u.has(x.Left) {
			u.terms[x.Left]["->"+x.Right] = true
		}
		return (x.All && u.has(x.Left)) || slices.ContainsFunc(x.Targets, func(target *schema.Relation) bool {
			if u.has(target) && !u.has(x.Left) && !x.All {
				return u.addSet(target, x.Left.Name+"->")
			}
			return u.setDistinguishes(target)
		})
	}
	return false
}

func (u union) addSet(r *schema.Relation, term string) bool {
	if u.has(r) {
		u.terms[r][term] = true
	}
	return slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool {
		return (u.subjects && a.Relation == u.from) || u.setDistinguishes(a.Relation)
	})
}
