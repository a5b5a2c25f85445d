package cascade

import (
	"iter"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/schema"
)

// Member is a subject that leaves the objects of a Set. Those objects survive, with their links to
// their parents, so a repeated call finds them again without a journal.
type Member struct {
	engine.Object
	Schema *schema.Schema
	Bans   map[*schema.Relation]bool // its relationships in these stay
}

// selects reports whether a relationship is deleted if its resource is in the set.
func (m *Member) selects(r *engine.Relationship) bool {
	return r.Subject.Object == m.Object && !m.Bans[m.Schema.Relation(r.Resource.Type, r.Relation)]
}

// IsOwnedMember reports whether an object is the member, whom an owning relation has led to. Its own
// relationships, such as that of a user to the same account, are not the tenant's.
func (s *Set) IsOwnedMember(o engine.Object) bool {
	if s.Member == nil || o != s.Member.Object {
		return false
	}
	n, reached := s.reached.Find(o.String())
	return reached && s.isOwned(n)
}

// OfMember yields all relationships that have the member as their subject, also outside the set.
func (s *Set) OfMember() iter.Seq[engine.Relationship] { return s.ofObject(s.Member.Object, true) }

func (s *Set) eachOfMember(visit func(r engine.Relationship, own bool) error) error {
	for r := range s.OfMember() {
		if !s.Deletes(r) {
			continue
		}
		if err := visit(r, false); err != nil {
			return err
		}
	}
	return s.Err()
}

// MayDelete reports whether a relationship is deleted now, or would be once its resource has joined the set.
func (s *Set) MayDelete(r engine.Relationship) bool {
	if s.Member != nil {
		return s.Member.selects(&r)
	}
	return s.Deletes(r)
}

// Reaches reports whether an object is in the set, is kept for another parent, or is shared.
func (s *Set) Reaches(o engine.Object) bool {
	n, reached := s.reached.Find(o.String())
	return reached && (s.beyond == nil || !s.beyond[n])
}

// IsOrphan reports whether an object other than a tenant has neither a parent nor an owner.
func (s *Set) IsOrphan(o engine.Object) bool {
	if o.Type == s.Root.Type {
		return false
	}
	for _, links := range []iter.Seq[engine.Relationship]{s.fromObject(s.parents, o), s.toObject(s.owning, o)} {
		for link := range links {
			if link.Trait.Alive(s.Now) {
				return false
			}
		}
	}
	return true
}

// Reached yields the objects of the set, and those that are kept for another parent. A shared
// object, such as a global role, counts only if the member has a relationship on it.
func (s *Set) Reached(yield func(engine.Object) bool) {
	held := map[uint32]bool{}
	if s.shared != nil && s.Member != nil {
		for r := range s.OfMember() {
			n, reached := s.reached.Find(r.Resource.String())
			if reached && s.shared[n] && r.Trait.Alive(s.Now) && s.Member.selects(&r) {
				held[n] = true
			}
		}
	}
	for n := range s.kept {
		isForeign := s.beyond != nil && (s.beyond[n] || (s.shared[n] && !held[uint32(n)]))
		o := s.object(n)
		if !isForeign && !s.IsOwnedMember(o) && !yield(o) {
			return
		}
	}
}

// Unfollowed yields the links by which objects that were not reached refer to an object of the set as
// a child does: through a relation that an arrow follows, but that the cascade does not name.
func (s *Set) Unfollowed(yield func(engine.Relationship) bool) {
	links := kinds{bySubject: map[string][]effect.Kind{}}
	for _, k := range (effect.Model{Schemas: s.Schemas}).Links().Kinds {
		if k.SubjectRelation == "" && !slices.Contains(s.parents.byResource[k.Type], k) {
			links.bySubject[k.SubjectType] = append(links.bySubject[k.SubjectType], k)
		}
	}
	for n, kept := range s.kept {
		if kept {
			continue
		}
		for link := range s.toObject(links, s.object(n)) {
			if link.Trait.Alive(s.Now) && !s.Reaches(link.Resource) && !yield(link) {
				return
			}
		}
	}
}
