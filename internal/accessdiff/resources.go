package accessdiff

import (
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

const (
	mostReached = 300_000 // sets above a change; beyond that, all resources are examined
	idsPerPage  = 512
)

var errTooWide = errors.New("the change reaches too many sets")

// use is a way in which a set depends on another.
type use struct {
	by      *schema.Relation
	via     string // the relation that names the other object; "" for the same object
	subject string // the subject relation of those relationships
}

// uses returns the inverse dependencies below the targets. Unlike Relation.Up, it covers
// every operand.
func uses(s *schema.Schema, targets [][]target) map[Name][]use {
	all, seen := map[Name][]use{}, map[*schema.Relation]bool{}
	var enter func(*schema.Relation)
	add := func(of *schema.Relation, u use) {
		if of != nil {
			all[nameOf(of)] = append(all[nameOf(of)], u)
			enter(of)
		}
	}
	enter = func(q *schema.Relation) {
		if seen[q] {
			return
		}
		seen[q] = true
		for i, kind := range subjectKinds(q) {
			add(q.Allowed[i].Relation, use{q, q.Name, kind.Relation})
		}
		for todo := []schema.Expr{q.Expr}; len(todo) > 0; todo = todo[1:] {
			switch x := todo[0].(type) {
			case *schema.Ref:
				add(x.Relation, use{by: q})
			case *schema.ArrowExpr:
				add(x.Left, use{by: q})
				for i, kind := range subjectKinds(x.Left) {
					add(x.Targets[i], use{q, x.Left.Name, kind.Relation})
				}
			case *schema.Union:
				todo = append(todo, x.Of...)
			case *schema.Intersection:
				todo = append(todo, x.Of...)
			case *schema.Exclusion:
				todo = append(todo, x.Base, x.Minus)
			}
		}
	}
	for _, t := range slices.Concat(targets...) {
		enter(s.Relation(t.Type, t.Relation))
	}
	return all
}

// climb finds the sets above the changed relationships. One side suffices, because the path
// from a set down to its nearest change exists on both.
func (r *run) climb(targets [][]target) error {
	if r.edits == nil || r.Resource.ID != "" {
		return nil
	}
	users, reached := uses(r.Before.Schema, targets), map[engine.SetRef]bool{}
	var todo []engine.SetRef
	add := func(o engine.Object, relation string) {
		if set := (engine.SetRef{Object: o, Relation: relation}); !reached[set] {
			reached[set], todo = true, append(todo, set)
		}
	}
	for _, c := range r.Changed {
		add(c.Resource, c.Relation)
	}
	for ; len(todo) > 0; todo = todo[1:] {
		set := todo[0]
		for _, u := range users[Name{set.Object.Type, set.Relation}] {
			if u.via == "" {
				add(set.Object, u.by.Name)
				continue
			}
			err := r.eachEntry(func(from string) ([]engine.Entry, bool, error) {
				return r.Before.Reader.Resources(engine.Subject{Object: set.Object, Relation: u.subject}, u.by.Type.Name, u.via, from)
			}, func(e engine.Entry) error {
				if add(engine.Object{Type: u.by.Type.Name, ID: e.ID}, u.by.Name); len(reached) > mostReached {
					return errTooWide
				}
				return nil
			})
			if errors.Is(err, errTooWide) {
				return nil
			} else if err != nil {
				return err
			}
		}
	}
	r.reached = reached
	return nil
}

// resourceSources returns the sorted ids of a type that are known, and the indexes for the rest.
func (r *run) resourceSources(typeName string) (ids []string, indexes []engine.Enumerator) {
	add := func(o engine.Object) {
		if o.Type == typeName {
			ids = append(ids, o.ID)
		}
	}
	switch {
	case r.Resource.ID != "":
		add(r.Resource)
	case r.reached != nil:
		for set := range r.reached {
			add(set.Object)
		}
	default:
		indexes = r.Indexes
		for _, c := range slices.Concat(r.Changed, r.Unindexed) {
			add(c.Resource)
			add(c.Subject.Object)
		}
	}
	return sortedSet(ids), indexes
}

// eachResource calls f for the resources after an id that may have differences, in order.
func (r *run) eachResource(typeName, from string, f func(engine.Object) error) error {
	known, indexes := r.resourceSources(typeName)
	for {
		for len(known) > 0 && known[0] <= from {
			known = known[1:]
		}
		ids := slices.Clone(known[:min(len(known), idsPerPage)])
		for _, index := range indexes {
			for _, asSubject := range []bool{false, true} {
				page, err := index.IDs(typeName, asSubject, from, idsPerPage)
				if err != nil {
					return err
				}
				ids = append(ids, page...)
			}
		}
		if ids = sortedSet(ids); len(ids) == 0 {
			return nil
		}
		for _, from = range ids[:min(len(ids), idsPerPage)] {
			if from == engine.Wildcard {
				continue
			}
			if err := f(engine.Object{Type: typeName, ID: from}); err != nil {
				return err
			}
		}
	}
}

// exists reports whether a relationship names an object on either side. An index may also
// list deleted objects, on which "self" would differ.
func (r *run) exists(o engine.Object) (bool, error) {
	for _, e := range r.sides {
		for _, q := range e.Schema.Relations() {
			for _, kind := range subjectKinds(q) {
				var page []engine.Entry
				var err error
				if q.Type.Name == o.Type {
					page, _, err = e.Reader.Subjects(o, q.Name, kind.Type, kind.Relation, "")
				}
				if err == nil && len(page) == 0 && kind.Type == o.Type {
					page, _, err = e.Reader.Resources(engine.Subject{Object: o, Relation: kind.Relation}, q.Type.Name, q.Name, "")
				}
				if err != nil || len(page) > 0 {
					return err == nil, err
				}
			}
		}
	}
	return false, nil
}
