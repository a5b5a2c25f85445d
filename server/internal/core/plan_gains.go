package core

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/effect"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/internal/bulk"
	"github.com/pemba-authz/pemba/server/internal/scope"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// plannedDeletes are the relationships that a plan deletes.
type plannedDeletes struct {
	kinds   map[effect.Kind]bool
	filters []store.Filter                                    // that select them, if any
	each    func(visit func(engine.Relationship) error) error // may visit others too
}

func spooledDeletes(kinds map[effect.Kind]bool, updates *bulk.Spool) plannedDeletes {
	each := func(visit func(engine.Relationship) error) error {
		return updates.EachPart(func(part []store.Update, _ bool) error {
			for _, u := range part {
				if u.Op != store.Delete {
					continue
				}
				if err := visit(u.Relationship); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return plannedDeletes{kinds: kinds, each: each}
}

// deletesMayGrant reports whether deletes can give access. A client then compares access, which
// can cost far more than the deletes.
//
// Deleting all relationships of a resource leaves it no permission, whatever bans it had. That gives
// access only on a surviving resource that excludes its members.
func (s *Backend) deletesMayGrant(ctx context.Context, snap *replica.Snapshot, d plannedDeletes) (bool, error) {
	model, _, err := s.modelAt(ctx, snap)
	if err != nil {
		return false, err
	}
	excluding := model.Excluding()
	links := slices.DeleteFunc(model.Links().Kinds, func(link effect.Kind) bool { return !excluding[link] })
	empties := len(d.filters) > 0 && !slices.ContainsFunc(d.filters, func(f store.Filter) bool { return f.Relation != "" || f.Subject != nil })
	suspects := map[effect.Kind]bool{}
	for k := range d.kinds {
		survivingLink := func(link effect.Kind) bool {
			return link.SubjectType == k.Type && !slices.Contains(d.filters, store.Filter{ResourceType: link.Type})
		}
		if !excluding[k] {
			continue
		}
		t := model.Schemas[0].Type(k.Type)
		if empties && !effect.UsesSelf(t) && !slices.ContainsFunc(links, survivingLink) {
			continue
		}
		if hasExclusion(t) {
			return true, nil
		}
		suspects[k] = true
	}
	if len(suspects) == 0 {
		return false, nil
	}
	search := exclusionSearch{snap: snap, schema: model.Schemas[0], links: links, seen: map[engine.Object]bool{}}
	err = d.each(func(r engine.Relationship) error {
		if !suspects[effect.KindOf(&r)] {
			return nil
		}
		return search.add(r.Resource)
	})
	if err == nil {
		err = search.run(ctx)
	}
	if errors.Is(err, errMayBeExcluded) {
		return true, nil
	}
	return false, err
}

// exclusionSearch follows stored links from objects to the resources that depend on them. Leaving a
// group gives access only if that group, or one that contains it, is banned somewhere.
type exclusionSearch struct {
	snap   *replica.Snapshot
	schema *schema.Schema
	links  []effect.Kind // those on a path to an exclusion
	seen   map[engine.Object]bool
	open   []engine.Object
}

// maxSearchedObjects bounds the memory of a search. Above it, the comparison decides.
const maxSearchedObjects = 10_000

var errMayBeExcluded = errors.New("an exclusion may depend on the object")

func (e *exclusionSearch) add(o engine.Object) error {
	if e.seen[o] {
		return nil
	}
	if len(e.seen) == maxSearchedObjects || hasExclusion(e.schema.Type(o.Type)) {
		return errMayBeExcluded
	}
	e.seen[o] = true
	e.open = append(e.open, o)
	return nil
}

func (e *exclusionSearch) run(ctx context.Context) error {
	for len(e.open) > 0 {
		o := e.open[0]
		e.open = e.open[1:]
		var filters []store.Filter
		for _, link := range e.links {
			if link.SubjectType != o.Type {
				continue
			}
			if !scope.Of(ctx).Type(link.Type) { // the result must not reveal which objects have such a link
				return errMayBeExcluded
			}
			subject := &store.SubjectFilter{Type: o.Type, ID: o.ID, Relation: &link.SubjectRelation}
			filters = append(filters, store.Filter{ResourceType: link.Type, Relation: link.Relation, Subject: subject})
		}
		err := eachMatch(ctx, e.snap, filters, func(link engine.Relationship) error { return e.add(link.Resource) })
		if err := cmp.Or(err, Pause(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// hasExclusion reports whether a permission of a type can grow when one of its operands shrinks.
func hasExclusion(t *schema.Type) bool {
	return slices.ContainsFunc(t.Members, func(r *schema.Relation) bool { return inverts(r.Expr) })
}

func inverts(x schema.Expr) bool {
	switch x := x.(type) {
	case *schema.Exclusion:
		return true
	case *schema.ArrowExpr:
		return x.All
	case *schema.Union:
		return slices.ContainsFunc(x.Of, inverts)
	case *schema.Intersection:
		return slices.ContainsFunc(x.Of, inverts)
	}
	return false
}
