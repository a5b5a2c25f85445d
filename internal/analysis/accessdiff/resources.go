package accessdiff

import (
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

const (
	maxReached = 300_000 // objects above a change; beyond that, all resources are examined
	idsPerPage = 512
)

var errTooWide = errors.New("the change reaches too many objects")

// upward is a kind of relationships through which an affected set depends on another.
type upward struct {
	via     Name
	subject string // relation
}

// upwardLinks returns them by the type of their subjects.
func (r *run) upwardLinks() map[string][]upward {
	all := map[string][]upward{}
	add := func(via *schema.Relation, target func(allowed int) *schema.Relation) {
		for i, kind := range subjectKinds(via) {
			u := upward{nameOf(via), kind.Relation}
			if q := target(i); q != nil && r.affected[nameOf(q)] && !slices.Contains(all[kind.Type], u) {
				all[kind.Type] = append(all[kind.Type], u)
			}
		}
	}
	for _, q := range r.Before.Schema.Relations() {
		add(q, func(i int) *schema.Relation { return q.Allowed[i].Relation })
		eachArrow(q.Expr, func(x *schema.ArrowExpr) { add(x.Left, func(i int) *schema.Relation { return x.Targets[i] }) })
	}
	return all
}

// climb finds the objects above the changed relationships. One side suffices, because the path
// from a set down to its nearest change exists on both.
func (r *run) climb() error {
	if !r.listed || r.Resource.ID != "" {
		return nil
	}
	links := r.upwardLinks()
	reached := map[engine.Object]bool{}
	var todo []engine.Object
	add := func(o engine.Object) {
		if !reached[o] {
			reached[o] = true
			todo = append(todo, o)
		}
	}
	bytes := 0
	for c := range r.changed {
		if !reached[c.Resource] {
			bytes += reachedBytes + len(c.Resource.ID) + len(c.Subject.ID)
		}
		if r.outgrown(bytes) {
			return nil
		}
		add(c.Resource)
	}
	for ; len(todo) > 0; todo = todo[1:] {
		for _, u := range links[todo[0].Type] {
			err := r.eachEntry(func(from string) ([]engine.Entry, bool, error) {
				return r.Before.Reader.Resources(engine.Subject{Object: todo[0], Relation: u.subject}, u.via.Type, u.via.Relation, from)
			}, func(e engine.Entry) error {
				add(engine.Object{Type: u.via.Type, ID: e.ID})
				if len(reached) > maxReached {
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
	if accessible, known := r.accessible[typeName]; known {
		return accessible, nil
	}
	add := func(o engine.Object) {
		if o.Type == typeName {
			ids = append(ids, o.ID)
		}
	}
	switch {
	case r.Within != nil && r.Resource.ID == "":
		return r.Within[typeName], nil
	case r.Within != nil && !slices.Contains(r.Within[typeName], r.Resource.ID):
	case r.Resource.ID != "":
		add(r.Resource)
	case r.reached != nil:
		for o := range r.reached {
			add(o)
		}
	default:
		indexes = r.Indexes
		for _, c := range r.Changed {
			add(c.Resource)
			add(c.Subject.Object)
		}
	}
	return sortedSet(ids), indexes
}

// eachResource calls f for the resources after resume that may have differences, in order.
func (r *run) eachResource(targets [][]target, resume engine.Object, f func(engine.Object, []target) error) error {
	for _, ofType := range targets {
		typeName := ofType[0].Type
		from := ""
		if typeName < resume.Type {
			continue
		} else if typeName == resume.Type {
			from = resume.ID
		}
		err := r.eachOfType(typeName, from, func(o engine.Object) error {
			if r.Visible != nil && r.reached == nil && r.Resource.ID == "" { // hidden types may name it
				if ok, err := r.exists(o); !ok {
					return err
				}
			}
			return f(o, ofType)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *run) eachOfType(typeName, from string, f func(engine.Object) error) error {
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
		ids = sortedSet(ids)
		if len(ids) == 0 {
			return nil
		} else if err := r.pause(); err != nil {
			return err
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

// exists reports whether a visible relationship names an object on either side. An index may also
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
				if err == nil && len(page) == 0 && kind.Type == o.Type && r.visible(q.Type.Name) {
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
