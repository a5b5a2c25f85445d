package cascade

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/lib/spool"
)

// Boundary examines the links that a cascade does not follow, to find the relations that its caller
// has forgotten. It changes no object's state. The caller must check the Err of the set.
type Boundary struct{ set *Set }

// BoundaryOf takes a set after Find.
func BoundaryOf(s *Set) Boundary { return Boundary{s} }

// RootExists reports whether any relationship names the root.
func (b Boundary) RootExists() bool {
	for _, asSubject := range []bool{false, true} {
		for range b.set.ofObject(b.set.Root, asSubject) {
			return true
		}
	}
	return false
}

// RootNames reports whether the root has a relationship with an object as its subject.
func (b Boundary) RootNames(o engine.Object) bool {
	s := b.set
	toType := slices.DeleteFunc(slices.Clone(s.all.byResource[s.Root.Type]), func(k effect.Kind) bool { return k.SubjectType != o.Type })
	for r := range s.read(toType, s.Root.ID, "") {
		if r.Subject.Object == o && r.Trait.Alive(s.Now) {
			return true
		}
	}
	return false
}

// IsOrphan reports whether an object other than a tenant has neither a parent nor an owner.
func (b Boundary) IsOrphan(o engine.Object) bool {
	s := b.set
	return o.Type != s.Root.Type && !b.anyAlive(s.fromObject(s.parents, o)) && !b.anyAlive(s.toObject(s.owning, o))
}

// IsIsolated is IsOrphan for all links, also those that the cascade does not name.
func (b Boundary) IsIsolated(o engine.Object) bool {
	s := b.set
	isOwnable := s.owning.bySubject[o.Type] != nil
	return b.IsOrphan(o) && !b.anyAlive(s.fromObject(s.toTenants(), o)) && (!isOwnable || !b.anyAlive(s.toObject(s.all, o)))
}

func (b Boundary) anyAlive(links iter.Seq[engine.Relationship]) bool {
	for link := range links {
		if link.Trait.Alive(b.set.Now) {
			return true
		}
	}
	return false
}

// Unfollowed yields the links by which objects that were not reached refer to an object of the set as
// a child does: through a relation that an arrow follows, but that the cascade does not name.
func (b Boundary) Unfollowed(yield func(engine.Relationship) bool) {
	s := b.set
	links := b.unnamed((effect.Model{Schemas: s.Schemas}).Links().Kinds)
	for _, o := range s.deletedObjects {
		for link := range s.toObject(links, o) {
			if link.Trait.Alive(s.Now) && !s.Reaches(link.Resource) && !yield(link) {
				return
			}
		}
	}
}

// unnamed returns the kinds that can lead to a parent, but that the cascade does not name.
func (b Boundary) unnamed(all []effect.Kind) kinds {
	return toParents(slices.DeleteFunc(slices.Clone(all), func(k effect.Kind) bool {
		return slices.Contains(b.set.parents.byResource[k.Type], k)
	}))
}

func toParents(all []effect.Kind) kinds {
	links := kinds{bySubject: map[string][]effect.Kind{}}
	for _, k := range all {
		if k.SubjectRelation == "" {
			links.bySubject[k.SubjectType] = append(links.bySubject[k.SubjectType], k)
		}
	}
	return links
}

// Forgotten yields the objects that the cascade would reach if it named every relation that can lead
// to a parent, except for those of other tenants. Each is the resource of the link that leads to it.
func (b Boundary) Forgotten(yield func(engine.Relationship) bool) {
	stays := func(engine.Object) bool { return false }
	b.eachForgotten(stays, func(link engine.Relationship, _ func(engine.Object) bool) bool { return yield(link) })
}

// eachForgotten omits the objects that stay, and what only they lead to. visit can ask for those found so far.
func (b Boundary) eachForgotten(stays func(engine.Object) bool, visit func(link engine.Relationship, isFound func(engine.Object) bool) (more bool)) {
	s := b.set
	found := spool.Dictionary{Config: s.Scratch}
	defer func() { s.err = cmp.Or(s.err, found.Err(), found.Close()) }()
	isFound := func(o engine.Object) bool {
		_, ok := found.Find(o.String())
		return ok
	}
	follow := func(links kinds, parent engine.Object) (more bool) {
		for link := range s.toObject(links, parent) {
			if !b.leadsFromForgotten(&link, isFound) || stays(link.Resource) {
				continue
			}
			found.Add(link.Resource.String())
			if !visit(link, isFound) {
				return false
			}
		}
		return true
	}
	all := s.linkKinds()
	unnamed := b.unnamed(all)
	for _, o := range s.deletedObjects {
		if !follow(unnamed, o) {
			return
		}
	}
	links := toParents(all)
	for n := 0; n < found.Len() && found.Err() == nil; n++ {
		if !follow(links, parseObject(found.At(uint32(n)))) {
			return
		}
	}
}

// leadsFromForgotten takes a link to an object of the tenant.
func (b Boundary) leadsFromForgotten(link *engine.Relationship, isFound func(engine.Object) bool) bool {
	s := b.set
	o := link.Resource
	_, reached := s.reached.Find(o.String())
	// A tenant that points to one of these objects, as to a shared user, does not belong to it.
	isOtherTenant := o.Type == s.Root.Type && link.Subject.Type != s.Root.Type
	if reached || isOtherTenant || !link.Trait.Alive(s.Now) || isFound(o) {
		return false
	}
	// Of a type that the cascade does not know, the link to another tenant may be the grant, and this one the parent.
	isKnown := s.parents.byResource[o.Type] != nil || s.owning.bySubject[o.Type] != nil
	inTenant := func(other engine.Object) bool { return s.Has(other) || isFound(other) }
	for other := range s.fromObject(s.toTenants(), o) {
		if (isKnown || other.Relation == link.Relation) && s.leadsOutside(&other, inTenant) {
			return false
		}
	}
	return true
}

// HasMore reports whether an object has an unexpired relationship of its own that the cascade lacks.
// With named, those that have a wildcard as their subject do not count.
func (b Boundary) HasMore(o engine.Object, named bool) bool {
	for r := range b.set.ofObject(o, false) {
		if r.Trait.Alive(b.set.Now) && !b.set.Deletes(r) && (!named || !r.Subject.IsWildcard()) {
			return true
		}
	}
	return false
}

// Unowned yields the links to objects that were not reached, although only objects of the set refer to
// them, and they have relationships of their own. Their relation probably ought to be an owning one.
// It considers only relations through which access flows, by an arrow or a userset, to a type that matters.
// It ends after maxExamples links of each relation and type of subject, which suffice as advice.
func (b Boundary) Unowned(matters func(subjectType string) bool) iter.Seq[engine.Relationship] {
	s := b.set
	links := kinds{byResource: map[string][]effect.Kind{}}
	for _, k := range (effect.Model{Schemas: s.Schemas}).Links().Kinds {
		link := engine.Relationship{Resource: engine.Object{Type: k.Type}, Relation: k.Relation}
		if k.SubjectType != s.Root.Type && matters(k.SubjectType) && !s.NamesParent(&link) && !s.NamesOwned(&link) {
			links.byResource[k.Type] = append(links.byResource[k.Type], k)
		}
	}
	return func(yield func(engine.Relationship) bool) {
		verdicts := map[engine.Subject]bool{}
		open := kinds{byResource: maps.Clone(links.byResource)}
		found := map[effect.Kind]int{}
		for _, o := range s.deletedObjects {
			if len(open.byResource) == 0 {
				return
			}
			for link := range s.fromObject(open, o) {
				k := effect.KindOf(&link)
				if found[k] == maxExamples || !b.isUnowned(&link, verdicts) {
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

// isUnowned remembers its verdicts, because many links may lead to one subject.
func (b Boundary) isUnowned(link *engine.Relationship, verdicts map[engine.Subject]bool) bool {
	s := b.set
	const maxRemembered = 10_000
	subject := link.Subject
	if !link.Trait.Alive(s.Now) || subject.IsWildcard() || s.Reaches(subject.Object) {
		return false
	}
	if _, known := verdicts[subject]; !known {
		if len(verdicts) == maxRemembered {
			clear(verdicts)
		}
		// A grant to a group that has its own way to the tenant is no ownership. Forgotten yields that way.
		isGrant := subject.Relation != "" && b.hasAncestorInSet(subject.Object)
		verdicts[subject] = !isGrant && b.isExclusive(subject.Object)
	}
	return verdicts[subject]
}

// hasAncestorInSet follows all links that can lead to a parent, also those that the cascade does not name.
func (b Boundary) hasAncestorInSet(o engine.Object) bool {
	s := b.set
	seen := map[engine.Object]bool{o: true}
	for todo := []engine.Object{o}; len(todo) > 0; todo = todo[1:] {
		for link := range s.fromObject(s.toTenants(), todo[0]) {
			parent := link.Subject.Object
			isToParent := link.Subject.Relation == "" && slices.Contains(s.links(), effect.KindOf(&link))
			if !isToParent || !link.Trait.Alive(s.Now) || seen[parent] {
				continue
			}
			if s.Has(parent) {
				return true
			}
			seen[parent] = true
			todo = append(todo, parent)
		}
	}
	return false
}

// isExclusive reports whether an object has relationships, and would not be shared if it were owned.
func (b Boundary) isExclusive(o engine.Object) bool {
	s := b.set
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
