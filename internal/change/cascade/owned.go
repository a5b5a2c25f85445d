package cascade

import (
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
)

// An owning relation is a link that points down: its subjects belong to its resource, as a project's
// role bindings do. Such an object does not name its tenant, so only the references to it can show
// whose it is.
//
// Invariants:
//
//   - An owned object is shared, and so kept, if a surviving object has any relationship to it.
//     It is also shared if it names another tenant, as that tenant's user or team may, or a parent
//     that leads to one.
//   - Any object is shared if a surviving object owns it, however it was reached.
//   - What only a shared object leads to is neither deleted nor listed.
//
// So naming a relation by mistake, such as that to a global role, takes nothing that another tenant uses.

// NamesOwned reports whether a relationship is a link from an owner. A wildcard is no object, and
// another tenant is never owned, except by its own type, as in a hierarchy of organizations.
func (s *Set) NamesOwned(r *engine.Relationship) bool {
	isTenant := r.Subject.Type == s.Root.Type && r.Resource.Type != s.Root.Type
	return !r.Subject.IsWildcard() && !isTenant &&
		slices.ContainsFunc(s.owning.byResource[r.Resource.Type], func(k effect.Kind) bool { return k.Relation == r.Relation })
}

// eachOwned visits the objects that an object owns.
func (s *Set) eachOwned(o engine.Object, visit func(engine.Object)) {
	if s.owning.byResource[o.Type] == nil {
		return
	}
	for link := range s.fromObject(s.owning, o) {
		if link.Trait.Alive(s.Now) && s.NamesOwned(&link) {
			visit(link.Subject.Object)
		}
	}
}

func (s *Set) isOwned(n uint32) bool { return n > 0 && s.states[n].owned }

// shares reports whether a relationship of a surviving object keeps its subject, which would be deleted.
func (s *Set) shares(r *engine.Relationship) bool {
	if s.owning.bySubject[r.Subject.Type] == nil || !s.Has(r.Subject.Object) {
		return false
	}
	n, _ := s.reached.Find(r.Subject.Object.String())
	return n > 0 && s.isReference(r, n)
}

// isReference reports whether a relationship to the reached object n shares it.
func (s *Set) isReference(r *engine.Relationship, n uint32) bool {
	return r.Trait.Alive(s.Now) && (s.isOwned(n) || s.NamesOwned(r)) && !s.Has(r.Resource)
}

// sharing returns a relationship that shares a reached object, if there is one.
func (s *Set) sharing(n uint32) (_ engine.Relationship, found bool) {
	o := s.object(int(n))
	if s.owning.bySubject[o.Type] != nil {
		for r := range s.toObject(s.all, o) {
			if s.isReference(&r, n) {
				return r, true
			}
		}
	}
	if s.isOwned(n) {
		for r := range s.fromObject(s.toTenants(), o) {
			if s.namesOtherTenant(&r) {
				return r, true
			}
		}
	}
	return engine.Relationship{}, false
}

// linkKinds returns the kinds that can be links to a parent: an arrow follows them, or no permission
// uses them. A grant to a user is neither. The caller must leave out usersets.
func (s *Set) linkKinds() []effect.Kind {
	model := effect.Model{Schemas: s.Schemas}
	links := slices.Clone(model.Links().Kinds)
	granting := model.Granting()
	excluding := model.Excluding()
	for _, typeName := range slices.Sorted(maps.Keys(s.all.byResource)) {
		for _, k := range s.all.byResource[typeName] {
			// In a store every relation can be checked, so none is unused.
			isUnused := (!granting[k] && !excluding[k]) || (k.SubjectType == s.Root.Type && strings.HasSuffix(k.Relation, ":"))
			if isUnused && !slices.Contains(links, k) {
				links = append(links, k)
			}
		}
	}
	return links
}

// kindsToTenants returns the kinds whose subject has the type of the root, and the links that lead to one.
func (s *Set) kindsToTenants() kinds {
	found := kinds{byResource: map[string][]effect.Kind{}}
	for _, k := range s.all.bySubject[s.Root.Type] {
		found.byResource[k.Type] = append(found.byResource[k.Type], k)
	}
	links := s.linkKinds()
	for grown := true; grown; {
		grown = false
		for _, k := range links {
			leads := k.SubjectRelation == "" && found.byResource[k.SubjectType] != nil
			if leads && !slices.Contains(found.byResource[k.Type], k) {
				found.byResource[k.Type] = append(found.byResource[k.Type], k)
				grown = true
			}
		}
	}
	return found
}

// namesOtherTenant reports whether a relationship has a surviving object of the root's type as its
// subject, or an unreached one that leads to it. A grant to that tenant's members, which is a userset, does not count.
func (s *Set) namesOtherTenant(r *engine.Relationship) bool { return s.leadsOutside(r, s.Has) }

// leadsOutside is namesOtherTenant for a tenant that has these objects.
func (s *Set) leadsOutside(r *engine.Relationship, inTenant func(engine.Object) bool) bool {
	seen := map[engine.Object]bool{}
	for todo := []engine.Relationship{*r}; len(todo) > 0; todo = todo[1:] {
		link := &todo[0]
		o := link.Subject.Object
		if link.Subject.Relation != "" || link.Subject.IsWildcard() || !link.Trait.Alive(s.Now) || seen[o] {
			continue
		}
		if o.Type == s.Root.Type && !inTenant(o) {
			return true
		}
		if !slices.Contains(s.toTenants().byResource[link.Resource.Type], effect.KindOf(link)) {
			continue
		}
		seen[o] = true
		if _, reached := s.reached.Find(o.String()); !reached {
			todo = slices.AppendSeq(todo, s.fromObject(s.toTenants(), o))
		}
	}
	return false
}

// hasOwned reports whether an object is deleted, and an owner has led to it.
func (s *Set) hasOwned(o engine.Object) bool {
	if s.owning.bySubject[o.Type] == nil {
		return false
	}
	n, reached := s.reached.Find(o.String())
	return reached && s.isOwned(n) && s.states[n].fate == deleted
}

// OwnsAny reports whether an object owns another.
func (s *Set) OwnsAny(o engine.Object) (found bool) {
	s.eachOwned(o, func(engine.Object) { found = true })
	return found
}

// listShared lists the kept objects again, without those that only a shared object leads to.
func (s *Set) listShared() {
	clear(s.Kept)
	s.KeptBy = nil
	for n := range s.states {
		if s.states[n].fate == kept {
			s.states[n].fate = beyond
		}
	}
	var todo []uint32
	add := func(o engine.Object) {
		if n, _ := s.reached.Find(o.String()); s.states[n].fate == beyond {
			s.states[n].fate = kept
			todo = append(todo, n)
		}
	}
	for _, o := range s.deletedObjects {
		s.eachChild(o, add)
		s.eachOwned(o, add)
	}
	for i := 0; i < len(todo) && s.Err() == nil; i++ {
		o := s.object(int(todo[i]))
		if reference, isShared := s.sharing(todo[i]); isShared {
			s.states[todo[i]].fate = shared
			s.Shared[o.Type]++
			s.SharedBy = withExample(s.SharedBy, reference)
			continue
		}
		s.listKept(o)
		s.eachChild(o, add)
		s.eachOwned(o, add)
	}
}

// listKept lists an object that has a surviving parent.
func (s *Set) listKept(o engine.Object) {
	s.Kept[o.Type]++
	for link := range s.fromObject(s.parents, o) {
		if link.Trait.Alive(s.Now) && !s.Has(link.Subject.Object) {
			s.KeptBy = withExample(s.KeptBy, link)
			return
		}
	}
}

func withExample(examples []engine.Relationship, r engine.Relationship) []engine.Relationship {
	if len(examples) == maxExamples {
		return examples
	}
	return append(examples, r.Key())
}
