package engine

import (
	"cmp"
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// naming says which relations a restriction names of a union that inherits from other objects, such as
// "access = member + guest + org->admin". The name of a derived set follows from them, so whatever
// changes them replaces every link to that set. But only objects that a restriction omits can share a set.
type naming uint8

const (
	// byRelation names the relations that are not empty. Exclusions use it.
	byRelation naming = iota

	// byObject names all relations of the arrow's target, empty or not, so no membership changes the
	// name. The exception is a target that names nobody, and is one of many: with
	// "access = guest + org->member", every project would store each member of an all-staff group.
	byObject

	// inlined is for a permission of the restricted object, which a restriction replaces by its operands.
	inlined
)

// maxSiblings is the number of objects that may inherit from one and still count as few. It bounds
// their copies of a derived set. It is part of the layout, so all members must agree on it.
const maxSiblings = 8

// ownSets returns what a restriction names of an expanded union's own object.
func (b *restrictionBuilder) ownSets(n node, s *shape, how naming) (sets []node) {
	if how == byRelation {
		return b.occupied(s, n.id)
	}
	if named, err := b.isNamed(n); !b.ok(err) || !named {
		return nil
	}
	for _, q := range slices.Concat(s.flattened, s.relations) {
		sets = append(sets, node{q, n.id})
	}
	return sets
}

// isNamed reports whether restrictions name the relations of an expanded union byObject.
func (r *SetReader) isNamed(n node) (bool, error) {
	if known, ok := r.namedTargets[n]; ok {
		return known, nil
	}
	s, err := r.ownShape(n)
	if err != nil {
		return false, err
	}
	b := restrictionBuilder{SetReader: r}
	named := len(b.occupied(&s, n.id)) > 0
	if b.err != nil {
		return false, b.err
	}
	if !named && len(s.relations) > 0 && !n.relation.Recursive { // a hierarchy can be large although each level is small
		many, err := r.isOneOfMany(n)
		if err != nil {
			return false, err
		}
		named = !many
	}
	r.keep(1)
	r.namedTargets[n] = named
	return named, nil
}

// isOneOfMany reports whether an expanded union has many siblings. Those of the unions from which it
// inherits multiply them, because six teams of six projects would make 36 copies.
func (r *SetReader) isOneOfMany(start node) (bool, error) {
	seen := map[node]bool{start: true}
	counted := map[holding]bool{}
	copies := 1
	for todo := []node{start}; len(todo) > 0; todo = todo[1:] {
		s, err := r.ownShape(todo[0])
		if err != nil {
			return false, err
		}
		err = r.eachParent(&s, todo[0].id, func(parent node, h holding) error {
			if r.Plan.kinds[parent.relation.Index].expands && !seen[parent] {
				seen[parent] = true
				todo = append(todo, parent)
			}
			if counted[h] {
				return nil
			}
			counted[h] = true
			count, err := r.countSiblings(h)
			copies *= max(count, 1)
			if copies > maxSiblings {
				return errTooMany
			}
			return err
		})
		if err != nil {
			return errors.Is(err, errTooMany), ignoreTooMany(err)
		}
	}
	return false, nil
}

// eachParent calls f for the sets to which the arrows of a shape lead, whatever their caveats.
func (r *SetReader) eachParent(s *shape, id string, f func(node, holding) error) error {
	for _, x := range s.arrows {
		for i, t := range x.Targets {
			if t == nil || !firstOfKind(x.Left.Allowed, i) || !r.Plan.reachable(t) {
				continue
			}
			a := x.Left.Allowed[i]
			err := r.anyone().each(x.Left, id, a, func(_ value, target string) (bool, error) {
				subject := Subject{Object: Object{a.Type.Name, target}}
				if a.Relation != nil {
					subject.Relation = a.Relation.Name
				}
				return false, f(node{t, target}, holding{x.Left, subject})
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// countSiblings returns how many objects have a holding, up to one more than maxSiblings.
func (r *SetReader) countSiblings(h holding) (int, error) {
	count, known := r.siblings[h]
	if !known {
		err := h.eachHolder(r.Engine.Reader, func() error { return r.Engine.pause(r.ctx) }, func(e Entry) error {
			if e.Trait.Alive(r.Engine.Now) {
				count++
			}
			if count > maxSiblings {
				return errTooMany
			}
			return nil
		})
		if err := ignoreTooMany(err); err != nil {
			return 0, err
		}
		r.keep(1)
		r.siblings[h] = count
	}
	return count, nil
}

// eachOfFewHolders is eachHolder, except that it omits objects with many siblings.
func (r *SetReader) eachOfFewHolders(h holding, f func(id string) error) error {
	if count, err := r.countSiblings(h); err != nil || count > maxSiblings {
		return err
	}
	return r.eachHolder(h, f)
}

func ignoreTooMany(err error) error {
	if errors.Is(err, errTooMany) {
		return nil
	}
	return err
}

// renamed returns the expanded unions for which a relationship has changed isNamed, other than by
// giving them another parent.
func (d *differ) renamed(rel *schema.Relation, c *Relationship) (sets []node, _ error) {
	if !d.plan.hasStableRestrictions || !d.plan.kinds[rel.Index].inStable {
		return nil, nil
	}
	var todo []node
	seen := map[node]bool{}
	visit := func(q *schema.Relation) func(id string) error {
		return func(id string) error {
			for _, k := range d.plan.kinds[q.Index].readers {
				if n := (node{k.Relation, id}); d.plan.kinds[k.Index].stable && !seen[n] {
					seen[n] = true
					todo = append(todo, n)
				}
			}
			return d.within()
		}
	}
	h := holding{rel, c.Subject}
	recounted, err := d.changesSiblings(h)
	if recounted {
		err = d.after.eachHolder(h, visit(rel))
	}
	if err := cmp.Or(err, visit(rel)(c.Resource.ID)); err != nil {
		return nil, err
	}
	for ; len(todo) > 0; todo = todo[1:] {
		n := todo[0]
		before, errBefore := d.before.isNamed(n)
		after, errAfter := d.after.isNamed(n)
		if err := cmp.Or(errBefore, errAfter); err != nil {
			return nil, err
		}
		if before != after {
			sets = append(sets, n)
			continue
		}
		if !recounted {
			continue
		}
		wasMany, errBefore := d.before.isOneOfMany(n)
		isMany, errAfter := d.after.isOneOfMany(n)
		if err := cmp.Or(errBefore, errAfter); err != nil {
			return nil, err
		}
		if wasMany && isMany { // so are all that inherit from it
			continue
		}
		for _, u := range d.plan.above[n.relation.Index] {
			if u.kind != schema.Arrow || !d.plan.kinds[u.via.Index].inStable {
				continue
			}
			if err := eachUser(n, &u, d.after.eachOfFewHolders, visit(u.Relation)); err != nil {
				return nil, err
			}
		}
	}
	return sets, nil
}

// changesSiblings reports whether countSiblings has changed. It does so only once for each holding.
func (d *differ) changesSiblings(h holding) (bool, error) {
	if !d.plan.kinds[h.relation.Index].leads || d.recounted[h] {
		return false, nil
	}
	before, errBefore := d.before.countSiblings(h)
	after, errAfter := d.after.countSiblings(h)
	if err := cmp.Or(errBefore, errAfter); err != nil || before == after {
		return false, err
	}
	d.recounted[h] = true
	return true, nil
}
