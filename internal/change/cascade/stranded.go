package cascade

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/schema"
)

// A delete removes the links by which forgotten objects could be found, so a repetition with their
// relation would come too late. Such an object is stranded, unless it still leads to a parent of the
// root: a document of an organization stays there when a team that it names is deleted.

// Stranding examines what the delete of a set would leave behind. The caller must check the Err of the set.
type Stranding struct {
	Boundary
	granting map[effect.Kind]bool
	arrows   kinds                  // without usersets
	parents  map[engine.Object]bool // of the root

	// outside are some objects that lead to none of parents. With links in both directions, each
	// search would otherwise visit all forgotten objects.
	outside map[engine.Object]bool
}

// StrandingOf takes a set after Find.
func StrandingOf(s *Set) *Stranding {
	model := effect.Model{Schemas: s.Schemas}
	arrows := toParents(model.Links().Kinds)
	arrows.byResource = map[string][]effect.Kind{}
	for _, all := range arrows.bySubject {
		for _, k := range all {
			arrows.byResource[k.Type] = append(arrows.byResource[k.Type], k)
		}
	}
	st := &Stranding{Boundary: BoundaryOf(s), granting: model.Granting(), arrows: arrows, parents: map[engine.Object]bool{}, outside: map[engine.Object]bool{}}
	upward := slices.DeleteFunc(slices.Clone(s.all.byResource[s.Root.Type]), func(k effect.Kind) bool {
		return k.SubjectRelation != "" || arrows.bySubject[k.SubjectType] == nil || st.isDirectGrant(k)
	})
	for r := range s.read(upward, s.Root.ID, "") {
		if r.Trait.Alive(s.Now) && !s.Has(r.Subject.Object) {
			st.parents[r.Subject.Object] = true
		}
	}
	return st
}

// RootHoldsGrant reports whether the root has access of its own, as a user has, so that its delete is a revocation.
func (st *Stranding) RootHoldsGrant() bool {
	s := st.set
	grants := slices.DeleteFunc(slices.Clone(s.all.bySubject[s.Root.Type]), func(k effect.Kind) bool { return !st.isDirectGrant(k) })
	return st.anyAlive(s.read(grants, "", s.Root.ID))
}

// isDirectGrant reports whether a kind gives access to its subject itself, and is no link.
func (st *Stranding) isDirectGrant(k effect.Kind) bool {
	arrows := st.arrows.bySubject[k.SubjectType]
	if !st.granting[k] || k.SubjectRelation != "" || slices.Contains(arrows, k) {
		return false
	}
	canBeParent := arrows != nil || st.set.all.byResource[k.SubjectType] != nil
	if !canBeParent || !strings.HasSuffix(k.Relation, ":") {
		return true
	}
	// In a store every relation can be checked, also one that only names a parent. Nothing else uses that.
	return slices.ContainsFunc(st.set.Schemas, func(s *schema.Schema) bool {
		r := s.Relation(k.Type, k.Relation)
		return r != nil && len(s.NeededBy(r)) > 1
	})
}

// Links is Forgotten for the stranded objects. It also yields whether each keeps a grant.
func (st *Stranding) Links() iter.Seq2[engine.Relationship, bool] {
	return func(yield func(engine.Relationship, bool) bool) {
		stays := func(o engine.Object) bool { return st.hasOtherTop(o) || st.StaysInside(o) }
		st.eachForgotten(stays, func(link engine.Relationship, isForgotten func(engine.Object) bool) bool {
			return yield(link, st.keepsGrant(link.Resource, isForgotten))
		})
	}
}

// hasOtherTop reports whether an object has a parent of another type than the root's that can itself have
// none, such as the organization of a document that is shared with a deleted team.
func (st *Stranding) hasOtherTop(o engine.Object) bool {
	s := st.set
	for link := range s.fromObject(st.arrows, o) {
		parent := link.Subject.Object
		canHaveParent := slices.ContainsFunc(s.all.byResource[parent.Type], func(k effect.Kind) bool {
			return k.SubjectRelation == "" && !st.isDirectGrant(k)
		})
		if link.Trait.Alive(s.Now) && parent.Type != s.Root.Type && !canHaveParent && !s.Has(parent) && st.holdsOthers(parent, o) {
			return true
		}
	}
	return false
}

// holdsOthers tells a parent from the role binding of one object, and from a role, which has only wildcards.
func (st *Stranding) holdsOthers(parent, child engine.Object) bool {
	s := st.set
	for link := range s.toObject(st.arrows, parent) {
		if link.Resource != child && link.Trait.Alive(s.Now) && !s.Has(link.Resource) {
			return st.HasMore(parent, true)
		}
	}
	return false
}

// keepsGrant does not count the links between forgotten objects, which give nothing by themselves.
func (st *Stranding) keepsGrant(o engine.Object, isForgotten func(engine.Object) bool) bool {
	s := st.set
	for r := range s.ofObject(o, false) {
		isInner := r.Subject.Relation == "" && isForgotten(r.Subject.Object)
		if r.Trait.Alive(s.Now) && st.granting[effect.KindOf(&r)] && !s.Deletes(r) && !isInner {
			return true
		}
	}
	return false
}

// StaysInside reports whether an object is a parent of the root, or leads to one through surviving objects.
func (st *Stranding) StaysInside(o engine.Object) bool {
	s := st.set
	if len(st.parents) == 0 || st.outside[o] {
		return false
	}
	seen := map[engine.Object]bool{o: true}
	for todo := []engine.Object{o}; len(todo) > 0; todo = todo[1:] {
		if st.parents[todo[0]] {
			return true
		}
		for link := range s.fromObject(st.arrows, todo[0]) {
			parent := link.Subject.Object
			if link.Trait.Alive(s.Now) && !seen[parent] && !st.outside[parent] && !s.Has(parent) {
				seen[parent] = true
				todo = append(todo, parent)
			}
		}
	}
	const maxRemembered = 10_000
	if len(seen) > 1 {
		if len(st.outside) > maxRemembered {
			clear(st.outside)
		}
		maps.Copy(st.outside, seen)
	}
	return false
}
