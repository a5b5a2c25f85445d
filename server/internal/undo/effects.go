package undo

import "github.com/pemba-authz/pemba/schema"

// effect is the set of directions in which a change can move access.
type effect uint8

const (
	narrows effect = 1 << iota
	widens
	mixed = narrows | widens
)

func (e effect) inverse() effect { return e&narrows<<1 | e&widens>>1 }

// use is one way in which a relation contributes to a permission.
type use struct {
	relation *schema.Relation
	effect   effect
	remote   bool // the permission can be another object's
}

// effects describes what adding a relationship does, by relation.
type effects struct {
	of     map[*schema.Relation]effect
	remote map[*schema.Relation]bool
	seen   map[use]bool
}

// effectsOf starts at the permissions that are not themselves subtracted: in
// "view = viewer - blocked", gaining "blocked" is a loss of access.
func effectsOf(s *schema.Schema) *effects {
	from := func(root func(*schema.Relation) bool) *effects {
		f := &effects{map[*schema.Relation]effect{}, map[*schema.Relation]bool{}, map[use]bool{}}
		for _, r := range s.Relations() {
			if root(r) {
				f.visit(use{r, widens, false})
			}
		}
		return f
	}
	all := from(func(*schema.Relation) bool { return true })
	return from(func(r *schema.Relation) bool { return all.of[r] == widens })
}

func (f *effects) visit(u use) {
	if u.relation == nil || f.seen[u] {
		return
	}
	f.seen[u] = true
	f.of[u.relation] |= u.effect
	f.remote[u.relation] = f.remote[u.relation] || u.remote
	for _, a := range u.relation.Allowed {
		f.visit(use{a.Relation, u.effect, true})
	}
	f.walk(u.effect, u.remote, u.relation.Expr)
}

func (f *effects) walk(e effect, remote bool, operands ...schema.Expr) {
	for _, x := range operands {
		switch x := x.(type) {
		case *schema.Ref:
			f.visit(use{x.Relation, e, remote})
		case *schema.Union:
			f.walk(e, remote, x.Of...)
		case *schema.Intersection:
			f.walk(e, remote, x.Of...)
		case *schema.Exclusion:
			f.walk(e, remote, x.Base)
			f.walk(e.inverse(), remote, x.Minus)
		case *schema.ArrowExpr:
			f.visit(use{x.Left, e, remote})
			if x.All {
				f.visit(use{x.Left, mixed, remote})
			}
			for _, target := range x.Targets {
				f.visit(use{target, e, true})
			}
		}
	}
}
