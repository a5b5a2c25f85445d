package engine

import (
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// shape is what a set is made of on its own object, with operators left out that the
// object's relationships make idle.
type shape struct {
	relations []*schema.Relation // whose subjects are in it
	wholes    []*schema.Relation // sets of the same object that it links to
	arrows    []*schema.ArrowExpr
	resolved  []operation // whose members have to be listed one by one
	self      bool        // the object itself is in it
}

// operation is an expression of a permission, or all of it where x is nil.
type operation struct {
	x  schema.Expr
	of *schema.Relation
}

// shapes finds the shape of one set.
type shapes struct {
	*SetReader
	shape
	id   string
	seen map[*schema.Relation]bool
}

func (r *SetReader) shape(n node) (shape, error) {
	s := shapes{SetReader: r, id: n.id, seen: map[*schema.Relation]bool{n.relation: true}}
	err := s.relation(n.relation)
	return s.shape, err
}

func (s *shapes) relation(r *schema.Relation) error {
	if !r.IsPermission() {
		s.relations = append(s.relations, r)
		return nil
	}
	return s.expr(r.Plan, r)
}

func (s *shapes) expr(x schema.Expr, of *schema.Relation) error {
	switch x := x.(type) {
	case *schema.Ref:
		if s.seen[x.Relation] || !s.Plan.reachable(x.Relation) {
			return nil
		}
		s.seen[x.Relation] = true
		if s.Plan.kinds[x.Relation.Index].whole {
			s.wholes = append(s.wholes, x.Relation)
			return nil
		}
		return s.relation(x.Relation)
	case *schema.Union:
		for _, y := range x.Of {
			if err := s.expr(y, of); err != nil {
				return err
			}
		}
	case *schema.Self:
		s.self = true
	case *schema.ArrowExpr:
		return s.arrow(x, of)
	case *schema.Exclusion:
		idle, err := s.holdsNobody(x.Minus, s.id, nil)
		if err != nil {
			return err
		}
		if idle && (!s.Engine.OpenFGA || !of.Unstratified) { // in a model, a cyclic right side denies even if it is empty
			return s.expr(x.Base, of)
		}
		s.resolved = append(s.resolved, operation{x, of})
	case *schema.Intersection:
		return s.intersection(x, of)
	}
	return nil
}

// arrow adds x->y. So is x.all(y) where x holds one object at most.
func (s *shapes) arrow(x *schema.ArrowExpr, of *schema.Relation) error {
	if x.All {
		n, err := s.count(x.Left, s.id, 2)
		if err != nil {
			return err
		}
		if n == 2 {
			s.resolved = append(s.resolved, operation{x, of})
			return nil
		}
	}
	s.arrows = append(s.arrows, x)
	return nil
}

// intersection adds a & b. That is a where b holds everybody.
func (s *shapes) intersection(x *schema.Intersection, of *schema.Relation) error {
	var rest []schema.Expr
	for _, y := range x.Of {
		idle, err := s.holdsEverybody(y, s.id, nil)
		if err != nil {
			return err
		}
		if !idle {
			rest = append(rest, y)
		}
	}
	switch len(rest) {
	case 0:
		return s.expr(x.Of[0], of)
	case 1:
		return s.expr(rest[0], of)
	}
	s.resolved = append(s.resolved, operation{x, of})
	return nil
}

// count counts the subjects of a relation, up to so many. A caveat that is false takes
// a subject away, but not from an "all" arrow.
func (r *SetReader) count(q *schema.Relation, id string, most int) (int, error) {
	n := 0
	for i, a := range q.Allowed {
		if n >= most || !firstOfKind(q.Allowed, i) || a.Wildcard && plainToo(q.Allowed, a.Type) {
			continue
		}
		err := r.anyone().each(q, id, a, func(value, string) (bool, error) {
			n++
			return n >= most, nil
		})
		if err != nil {
			return 0, err
		}
	}
	return n, nil
}

// holdsNobody reports whether an expression certainly holds nobody on an object, by a
// look at the object's own relationships.
func (r *SetReader) holdsNobody(x schema.Expr, id string, above []*schema.Relation) (bool, error) {
	switch x := x.(type) {
	case *schema.Nil:
		return true, nil
	case *schema.Ref:
		if !r.Plan.reachable(x.Relation) {
			return true, nil
		}
		if slices.Contains(above, x.Relation) {
			return false, nil
		}
		if x.Relation.IsPermission() {
			return r.holdsNobody(x.Relation.Plan, id, append(above, x.Relation))
		}
		n, err := r.count(x.Relation, id, 1)
		return n == 0, err
	case *schema.ArrowExpr:
		n, err := r.count(x.Left, id, 1)
		return n == 0, err
	case *schema.Union:
		for _, y := range x.Of {
			if nobody, err := r.holdsNobody(y, id, above); !nobody || err != nil {
				return false, err
			}
		}
		return true, nil
	case *schema.Intersection:
		for _, y := range x.Of {
			if nobody, err := r.holdsNobody(y, id, above); nobody || err != nil {
				return nobody, err
			}
		}
	case *schema.Exclusion:
		return r.holdsNobody(x.Base, id, above)
	}
	return false, nil
}

// holdsEverybody reports whether an expression certainly holds every subject of the
// followed types on an object: by wildcards that stand there.
func (r *SetReader) holdsEverybody(x schema.Expr, id string, above []*schema.Relation) (bool, error) {
	switch x := x.(type) {
	case *schema.Ref:
		if slices.Contains(above, x.Relation) {
			return false, nil
		}
		if x.Relation.IsPermission() {
			return r.holdsEverybody(x.Relation.Plan, id, append(above, x.Relation))
		}
		for _, t := range r.Plan.subjects {
			if all, err := r.holdsAll(x.Relation, id, t); !all || err != nil {
				return false, err
			}
		}
		return true, nil
	case *schema.Union:
		for _, y := range x.Of {
			if all, err := r.holdsEverybody(y, id, above); all || err != nil {
				return all, err
			}
		}
	}
	return false, nil
}

func (r *SetReader) holdsAll(q *schema.Relation, id string, t *schema.Type) (bool, error) {
	if !slices.ContainsFunc(q.Allowed, func(a *schema.Allowed) bool { return a.Wildcard && a.Type == t }) {
		return false, nil
	}
	everyone := Subject{Object: Object{t.Name, Wildcard}}
	v, err := r.walk(everyone).find(&source{relation: q, id: id}, &everyone)
	return v.truth == yes, err
}
