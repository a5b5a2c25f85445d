// Package effect determines whether a relationship grants access or takes it away, so that
// a change in several transactions can apply its revocations first.
package effect

import "github.com/pemba-authz/pemba/schema"

// Direction is the set of directions in which a change can move access.
type Direction uint8

const (
	Narrows Direction = 1 << iota
	Widens
	Mixed = Narrows | Widens
)

// Inverse returns the direction of the opposite change.
func (e Direction) Inverse() Direction { return e&Narrows<<1 | e&Widens>>1 }

// use is one way in which a relation contributes to a permission.
type use struct {
	relation *schema.Relation
	effect   Direction
	remote   bool // the permission can be another object's
}

// Table describes what adding a relationship does, by relation.
type Table struct {
	Of     map[*schema.Relation]Direction
	Remote map[*schema.Relation]bool
	seen   map[use]bool
}

// Analyze starts at the permissions that are not themselves subtracted: in
// "view = viewer - blocked", gaining "blocked" is a loss of access.
func Analyze(s *schema.Schema) *Table {
	from := func(root func(*schema.Relation) bool) *Table {
		f := &Table{map[*schema.Relation]Direction{}, map[*schema.Relation]bool{}, map[use]bool{}}
		for _, r := range s.Relations() {
			if root(r) {
				f.visit(use{r, Widens, false})
			}
		}
		return f
	}
	all := from(func(*schema.Relation) bool { return true })
	return from(func(r *schema.Relation) bool { return all.Of[r] == Widens })
}

func (f *Table) visit(u use) {
	if u.relation == nil || f.seen[u] {
		return
	}
	f.seen[u] = true
	f.Of[u.relation] |= u.effect
	f.Remote[u.relation] = f.Remote[u.relation] || u.remote
	for _, a := range u.relation.Allowed {
		f.visit(use{a.Relation, u.effect, true})
	}
	f.walk(u.effect, u.remote, u.relation.Expr)
}

func (f *Table) walk(e Direction, remote bool, operands ...schema.Expr) {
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
			f.walk(e.Inverse(), remote, x.Minus)
		case *schema.ArrowExpr:
			f.visit(use{x.Left, e, remote})
			if x.All {
				f.visit(use{x.Left, Mixed, remote})
			}
			for _, target := range x.Targets {
				f.visit(use{target, e, true})
			}
		}
	}
}
