package cascade

import (
	"iter"
	"maps"
	"slices"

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

func (s *Set) markOwned(n uint32) {
	if missing := int(n) + 1 - len(s.owned); missing > 0 {
		s.owned = append(s.owned, make([]bool, missing)...)
	}
	s.owned[n] = true
}

func (s *Set) isOwned(n uint32) bool { return n > 0 && int(n) < len(s.owned) && s.owned[n] }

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

// kindsToTenants returns the kinds whose subject has the type of the root, and those that lead to one as a link
// to a parent does: an arrow follows them, or no permission uses them. A grant to a user is neither.
func (s *Set) kindsToTenants() kinds {
	found := kinds{byResource: map[string][]effect.Kind{}}
	for _, k := range s.all.bySubject[s.Root.Type] {
		found.byResource[k.Type] = append(found.byResource[k.Type], k)
	}
	model := effect.Model{Schemas: s.Schemas}
	links := slices.Clone(model.Links().Kinds)
	granting := model.Granting()
	excluding := model.Excluding()
	for _, typeName := range slices.Sorted(maps.Keys(s.all.byResource)) {
		for _, k := range s.all.byResource[typeName] {
			if !granting[k] && !excluding[k] {
				links = append(links, k)
			}
		}
	}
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
func (s *Set) namesOtherTenant(r *engine.Relationship) bool {
	seen := map[engine.Object]bool{}
	for todo := []engine.Relationship{*r}; len(todo) > 0; todo = todo[1:] {
		link := &todo[0]
		o := link.Subject.Object
		if link.Subject.Relation != "" || link.Subject.IsWildcard() || !link.Trait.Alive(s.Now) || seen[o] {
			continue
		}
		if o.Type == s.Root.Type && !s.Has(o) {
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
	return reached && s.isOwned(n) && !s.kept[n]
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
	s.beyond = slices.Clone(s.kept)
	var todo []uint32
	add := func(o engine.Object) {
		if n, _ := s.reached.Find(o.String()); s.beyond[n] {
			s.beyond[n] = false
			todo = append(todo, n)
		}
	}
	for n := 0; n < len(s.kept) && s.Err() == nil; n++ {
		if !s.kept[n] {
			s.eachChild(s.object(n), add)
			s.eachOwned(s.object(n), add)
		}
	}
	var shared []uint32
	for i := 0; i < len(todo) && s.Err() == nil; i++ {
		o := s.object(int(todo[i]))
		if reference, isShared := s.sharing(todo[i]); isShared {
			shared = append(shared, todo[i])
			s.Shared[o.Type]++
			s.SharedBy = withExample(s.SharedBy, reference)
			continue
		}
		s.listKept(o)
		s.eachChild(o, add)
		s.eachOwned(o, add)
	}
	s.shared = make([]bool, len(s.kept))
	for _, n := range shared {
		s.shared[n] = true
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

// Unowned yields the links to objects that were not reached, although only objects of the set refer to
// them, and they have relationships of their own. Their relation probably ought to be an owning one.
// It considers only relations through which access flows, by an arrow or a userset, to a type that matters.
// It ends after maxExamples links of each relation and type of subject, which suffice as advice.
func (s *Set) Unowned(matters func(subjectType string) bool) iter.Seq[engine.Relationship] {
	links := kinds{byResource: map[string][]effect.Kind{}}
	for _, k := range (effect.Model{Schemas: s.Schemas}).Links().Kinds {
		link := engine.Relationship{Resource: engine.Object{Type: k.Type}, Relation: k.Relation}
		if k.SubjectType != s.Root.Type && matters(k.SubjectType) && !s.NamesParent(&link) && !s.NamesOwned(&link) {
			links.byResource[k.Type] = append(links.byResource[k.Type], k)
		}
	}
	return func(yield func(engine.Relationship) bool) {
		exclusive := map[engine.Object]bool{}
		open := kinds{byResource: maps.Clone(links.byResource)}
		found := map[effect.Kind]int{}
		for n := 0; n < len(s.kept) && len(open.byResource) > 0; n++ {
			if s.kept[n] {
				continue
			}
			for link := range s.fromObject(open, s.object(n)) {
				k := effect.KindOf(&link)
				if found[k] == maxExamples || !s.isUnowned(&link, exclusive) {
					continue
				}
				if !yield(link) {
					return
				}
				found[k]++
				if found[k] == maxExamples {
					open.remove(k)
				}
			}
		}
	}
}

// remove removes a kind from byResource, without changing a list that is being read.
func (all kinds) remove(k effect.Kind) {
	rest := slices.DeleteFunc(slices.Clone(all.byResource[k.Type]), func(other effect.Kind) bool { return other == k })
	all.byResource[k.Type] = rest
	if len(rest) == 0 {
		delete(all.byResource, k.Type)
	}
}

// isUnowned remembers the results of isExclusive, because many links may lead to one object.
func (s *Set) isUnowned(link *engine.Relationship, exclusive map[engine.Object]bool) bool {
	const maxRemembered = 10_000
	o := link.Subject.Object
	if !link.Trait.Alive(s.Now) || link.Subject.IsWildcard() || s.Reaches(o) {
		return false
	}
	if _, known := exclusive[o]; !known {
		if len(exclusive) == maxRemembered {
			clear(exclusive)
		}
		exclusive[o] = s.isExclusive(o)
	}
	return exclusive[o]
}

// isExclusive reports whether an object has relationships, and would not be shared if it were owned.
func (s *Set) isExclusive(o engine.Object) bool {
	for r := range s.ofObject(o, true) {
		if r.Trait.Alive(s.Now) && r.Resource != o && !s.Has(r.Resource) {
			return false
		}
	}
	exists := false
	for r := range s.ofObject(o, false) {
		if s.namesOtherTenant(&r) {
			return false
		}
		exists = true
	}
	return exists
}
