// Package effect determines from a schema how each kind of update moves each permission, and
// derives an order in which a change can be split into transactions (order.go).
package effect

import (
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// Kind is a relationship without its ids and traits.
type Kind struct {
	Type, Relation               string
	SubjectType, SubjectRelation string
	Wildcard                     bool
}

// KindOf returns the kind of a relationship.
func KindOf(r *engine.Relationship) Kind {
	return Kind{r.Resource.Type, r.Relation, r.Subject.Type, r.Subject.Relation, r.Subject.IsWildcard()}
}

// AllowedKind returns the kind of a subject type that a relation allows.
func AllowedKind(r *schema.Relation, a *schema.Allowed) Kind {
	k := Kind{Type: r.Type.Name, Relation: r.Name, SubjectType: a.Type.Name, Wildcard: a.Wildcard}
	if a.Relation != nil {
		k.SubjectRelation = a.Relation.Name
	}
	return k
}

// use describes what adding a relationship does to a permission.
type use uint8

const (
	narrows use = 1 << iota
	widens
	remote // it also affects other resources
	shared // it also affects other subjects

	mixed = narrows | widens
)

func (u use) inverse() use { return u&^mixed | u&narrows<<1 | u&widens>>1 }

// Model is what an analysis assumes.
type Model struct {
	Schemas   []*schema.Schema // all that may answer checks
	Stored    map[Kind]bool    // the kinds that have relationships; nil if unknown
	Emptied   map[Kind]bool    // those of which the change deletes all, and adds none
	Suspended []string         // permissions that are not served, as "type#name"
}

func (m Model) has(k Kind) bool { return m.Stored == nil || m.Stored[k] }

// Excluding returns the kinds whose addition can revoke some permission.
func (m Model) Excluding() map[Kind]bool {
	kinds := map[Kind]bool{}
	for _, s := range m.Schemas {
		for k, u := range m.analyze(s.Relations()...).kinds {
			if u&narrows != 0 {
				kinds[k] = true
			}
		}
	}
	return kinds
}

// Granting returns the kinds whose addition can grant one of the Roots.
func (m Model) Granting() map[Kind]bool {
	kinds := map[Kind]bool{}
	for k, u := range m.analyze(m.Roots()...).kinds {
		kinds[k] = u&widens != 0
	}
	return kinds
}

// CanRevoke reports whether adding some relationship can revoke a permission, so that deleting it can grant it.
func CanRevoke(r *schema.Relation) bool {
	for _, u := range (Model{}).analyze(r).kinds {
		if u&narrows != 0 {
			return true
		}
	}
	return false
}

// UsesSelf reports whether a permission of a type can hold without any relationship.
func UsesSelf(t *schema.Type) (found bool) {
	for _, r := range t.Members {
		eachLeaf(r.Expr, func(x schema.Expr) {
			_, isSelf := x.(*schema.Self)
			found = found || isSelf
		})
	}
	return found
}

// Dependents returns the named permissions and all that are computed from them.
func Dependents(s *schema.Schema, names []string) (all []*schema.Relation) {
	for _, r := range s.Relations() {
		for v := range (Model{}).analyze(r).visited {
			if slices.Contains(names, v.relation.String()) {
				all = append(all, r)
				break
			}
		}
	}
	return all
}

// Roots returns what applications may check: all permissions, and relations with usersets
// unless they are only subtracted. In other relations each relationship is an answer by itself.
func (m Model) Roots() (roots []*schema.Relation) {
	for _, s := range m.Schemas {
		permissions := slices.DeleteFunc(slices.Clone(s.Relations()), func(r *schema.Relation) bool { return !r.IsPermission() })
		uses := Model{}.analyze(permissions...).kinds
		for _, r := range s.Relations() {
			grants := func(a *schema.Allowed) bool { return a.Relation != nil && uses[AllowedKind(r, a)]&mixed != narrows }
			if (r.IsPermission() || slices.ContainsFunc(r.Allowed, grants)) && !slices.Contains(m.Suspended, r.String()) {
				roots = append(roots, r)
			}
		}
	}
	return roots
}

type visit struct {
	relation *schema.Relation
	use      use
}

type analysis struct {
	Model
	kinds   map[Kind]use
	visited map[visit]bool
	empty   map[*schema.Relation]bool

	links Links
	apart LinkSet // links that are not followed
}

func (m Model) analyze(roots ...*schema.Relation) *analysis {
	return m.analyzeApart(Links{}, 0, roots...)
}

// analyzeApart is analyze for resources to which some kinds of links do not lead.
func (m Model) analyzeApart(links Links, apart LinkSet, roots ...*schema.Relation) *analysis {
	a := &analysis{m, map[Kind]use{}, map[visit]bool{}, map[*schema.Relation]bool{}, links, apart}
	for _, r := range roots {
		a.visit(r, widens)
	}
	return a
}

func (a *analysis) visit(r *schema.Relation, u use) {
	if r == nil || a.visited[visit{r, u}] {
		return
	}
	a.visited[visit{r, u}] = true
	for _, allowed := range r.Allowed {
		k := AllowedKind(r, allowed)
		if !a.has(k) {
			continue
		}
		a.kinds[k] |= u
		if k.Wildcard || k.SubjectRelation != "" {
			a.kinds[k] |= shared
		}
		a.follow(k, allowed.Relation, u)
	}
	a.walk(u, r.Expr)
}

// follow visits the set that a link leads to.
func (a *analysis) follow(link Kind, to *schema.Relation, u use) {
	if a.links.Bit(link)&a.apart == 0 {
		a.visit(to, u|remote)
	}
}

func (a *analysis) walk(u use, operands ...schema.Expr) {
	for _, x := range operands {
		if a.isEmptyExpr(x) {
			continue
		}
		switch x := x.(type) {
		case *schema.Ref:
			a.visit(x.Relation, u)
		case *schema.Union:
			a.walk(u, x.Of...)
		case *schema.Intersection:
			a.walk(u, x.Of...)
		case *schema.Exclusion:
			a.walk(u, x.Base)
			a.walk(u.inverse(), x.Minus)
		case *schema.ArrowExpr:
			a.arrow(u, x)
		}
	}
}

func (a *analysis) arrow(u use, x *schema.ArrowExpr) {
	for i, allowed := range x.Left.Allowed {
		k := AllowedKind(x.Left, allowed)
		if !a.has(k) {
			continue
		}
		a.kinds[k] |= u | shared
		if x.All {
			a.kinds[k] |= mixed
		}
		a.follow(k, x.Targets[i], u)
	}
}

// isEmpty reports whether a set can hold no object. It may return false for an empty set, but never
// true for another.
func (a *analysis) isEmpty(r *schema.Relation) bool {
	if !r.IsPermission() {
		return !slices.ContainsFunc(r.Allowed, func(allowed *schema.Allowed) bool { return a.has(AllowedKind(r, allowed)) })
	}
	if _, known := a.empty[r]; !known {
		a.solveEmpty(r)
	}
	return a.empty[r]
}

// solveEmpty decides a permission and all that it depends on. A cycle adds no subject by itself, so
// each is empty until one of its operands proves otherwise.
func (a *analysis) solveEmpty(root *schema.Relation) {
	var open []*schema.Relation
	assume := func(r *schema.Relation) {
		if _, known := a.empty[r]; r != nil && r.IsPermission() && !known {
			a.empty[r] = true
			open = append(open, r)
		}
	}
	assume(root)
	for i := 0; i < len(open); i++ {
		eachLeaf(open[i].Expr, func(x schema.Expr) {
			switch x := x.(type) {
			case *schema.Ref:
				assume(x.Relation)
			case *schema.ArrowExpr:
				for _, target := range x.Targets {
					assume(target)
				}
			}
		})
	}
	for changed := true; changed; {
		changed = false
		for _, r := range slices.Backward(open) {
			if a.empty[r] && !a.isEmptyExpr(r.Expr) {
				a.empty[r] = false
				changed = true
			}
		}
	}
}

func (a *analysis) isEmptyArrow(x *schema.ArrowExpr) bool {
	for i, allowed := range x.Left.Allowed {
		target := x.Targets[i]
		// Without a target, "all" may ignore the link.
		if a.has(AllowedKind(x.Left, allowed)) && ((target == nil && x.All) || (target != nil && !a.isEmpty(target))) {
			return false
		}
	}
	return true
}

func (a *analysis) isEmptyExpr(x schema.Expr) bool {
	switch x := x.(type) {
	case *schema.Nil:
		return true
	case *schema.Ref:
		return a.isEmpty(x.Relation)
	case *schema.Union:
		return !slices.ContainsFunc(x.Of, func(x schema.Expr) bool { return !a.isEmptyExpr(x) })
	case *schema.Intersection:
		return slices.ContainsFunc(x.Of, a.isEmptyExpr)
	case *schema.Exclusion:
		return a.isEmptyExpr(x.Base)
	case *schema.ArrowExpr:
		return a.isEmptyArrow(x)
	}
	return false
}

// Subtracted returns the relations and permissions that an exclusion subtracts, directly or through others.
func Subtracted(s *schema.Schema) map[*schema.Relation]bool {
	return Model{}.analyze(s.Relations()...).sets(s, narrows)
}

// Bans returns the relations and permissions that only restrict access: an exclusion subtracts them,
// and they add to no permission but those that are subtracted too. So "banned" is one, also if it is
// subtracted through "permission blocked = banned + parent->blocked", although a check of that
// permission succeeds because of it.
func Bans(s *schema.Schema) map[*schema.Relation]bool {
	bans := Subtracted(s)
	checked := slices.DeleteFunc(slices.Clone(s.Relations()), func(r *schema.Relation) bool { return !r.IsPermission() || bans[r] })
	for granting := range (Model{}).analyze(checked...).sets(s, widens) {
		delete(bans, granting)
	}
	return bans
}

// sets returns the relations and permissions that have a use.
func (a *analysis) sets(s *schema.Schema, u use) map[*schema.Relation]bool {
	found := map[*schema.Relation]bool{}
	for v := range a.visited {
		if v.use&u != 0 {
			found[v.relation] = true
		}
	}
	for k, uses := range a.kinds { // the left side of an arrow is not visited
		if uses&u != 0 {
			found[s.Relation(k.Type, k.Relation)] = true
		}
	}
	return found
}
