package bulk

import (
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Deletes are the relationships that a plan deletes, with the state before it.
type Deletes struct {
	Kinds   map[effect.Kind]bool
	Filters []store.Filter                                    // that select them, if any
	Each    func(visit func(engine.Relationship) error) error // may visit others too

	Model     effect.Model
	Namespace store.Namespace
	EachMatch func(f store.Filter, visit func(engine.Relationship) error) error // reads stored relationships
	Visible   func(typeName string) bool                                        // to the caller
}

// inAnySchema reports whether any definition of a type has a property.
func (d *Deletes) inAnySchema(typeName string, has func(*schema.Type) bool) bool {
	return slices.ContainsFunc(d.Model.Schemas, func(s *schema.Schema) bool {
		t := s.Type(typeName)
		return t != nil && has(t)
	})
}

// MayGrant reports whether the deletes can give access. A client then compares access, which
// can cost far more than the deletes.
//
// Deleting all relationships of a resource leaves it no permission, whatever bans it had. That gives
// access only on a surviving resource that excludes its members.
func (d *Deletes) MayGrant() (bool, error) {
	excluding := d.Model.Excluding()
	allLinks := d.Model.Links().Kinds
	links := slices.DeleteFunc(slices.Clone(allLinks), func(link effect.Kind) bool { return !excluding[link] })
	empties := len(d.Filters) > 0 && !slices.ContainsFunc(d.Filters, func(f store.Filter) bool { return f.Relation != "" || f.Subject != nil })
	suspects := map[effect.Kind]bool{}
	for k := range d.Kinds {
		survivingLink := func(link effect.Kind) bool {
			return link.SubjectType == k.Type && !slices.Contains(d.Filters, store.Filter{Namespace: d.Namespace, ResourceType: link.Type})
		}
		if !excluding[k] {
			continue
		}
		// Only a link can change the access of others than its subject.
		if !slices.Contains(allLinks, k) && d.subjectsLoseAllAccess(k) {
			continue
		}
		if empties && !d.inAnySchema(k.Type, effect.UsesSelf) && !slices.ContainsFunc(links, survivingLink) {
			continue
		}
		if d.inAnySchema(k.Type, hasExclusion) {
			return true, nil
		}
		suspects[k] = true
	}
	if len(suspects) == 0 {
		return false, nil
	}
	search := exclusionSearch{Deletes: d, links: links, seen: map[engine.Object]bool{}}
	err := d.Each(func(r engine.Relationship) error {
		if !suspects[effect.KindOf(&r)] {
			return nil
		}
		return search.add(r.Resource)
	})
	if err == nil {
		err = search.run()
	}
	if errors.Is(err, errMayBeExcluded) {
		return true, nil
	}
	return false, err
}

// subjectsLoseAllAccess reports whether each subject that loses a relationship of this kind is left
// without any permission, whatever bans it had. A permission needs a relationship that names the
// subject, a wildcard of its type, or self.
func (d *Deletes) subjectsLoseAllAccess(k effect.Kind) bool {
	for _, f := range d.Filters {
		otherType := f.ResourceType != "" && f.ResourceType != k.Type
		onlyBySubject := f == store.Filter{Namespace: d.Namespace, Subject: f.Subject}
		if !otherType && !onlyBySubject {
			return false
		}
	}
	return len(d.Filters) > 0 && !d.allowsWildcard(k.SubjectType) && !d.inAnySchema(k.SubjectType, effect.UsesSelf)
}

// allowsWildcard reports whether any relation can hold the wildcard of a type. It ignores what is
// stored, which a key with a scope must not learn.
func (d *Deletes) allowsWildcard(typeName string) bool {
	isWildcard := func(a *schema.Allowed) bool { return a.Wildcard && a.Type.Name == typeName }
	for _, s := range d.Model.Schemas {
		for _, r := range s.Relations() {
			if slices.ContainsFunc(r.Allowed, isWildcard) {
				return true
			}
		}
	}
	return false
}

// exclusionSearch follows stored links from objects to the resources that depend on them. Leaving a
// group gives access only if that group, or one that contains it, is banned somewhere.
type exclusionSearch struct {
	*Deletes
	links []effect.Kind // those on a path to an exclusion
	seen  map[engine.Object]bool
	open  []engine.Object
}

// maxSearchedObjects bounds the memory of a search. Above it, the comparison decides.
const maxSearchedObjects = 10_000

var errMayBeExcluded = errors.New("an exclusion may depend on the object")

func (e *exclusionSearch) add(o engine.Object) error {
	if e.seen[o] {
		return nil
	}
	if len(e.seen) == maxSearchedObjects || e.inAnySchema(o.Type, hasExclusion) {
		return errMayBeExcluded
	}
	e.seen[o] = true
	e.open = append(e.open, o)
	return nil
}

func (e *exclusionSearch) run() error {
	for len(e.open) > 0 {
		o := e.open[0]
		e.open = e.open[1:]
		for _, link := range e.links {
			if link.SubjectType != o.Type {
				continue
			}
			if !e.Visible(link.Type) { // the result must not reveal which objects have such a link
				return errMayBeExcluded
			}
			subject := &store.SubjectFilter{Type: o.Type, ID: o.ID, Relation: &link.SubjectRelation}
			filter := store.Filter{Namespace: e.Namespace, ResourceType: link.Type, Relation: link.Relation, Subject: subject}
			if err := e.EachMatch(filter, func(r engine.Relationship) error { return e.add(r.Resource) }); err != nil {
				return err
			}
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
