package cascade

import (
	"iter"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// Member is a subject that leaves the objects of a Set. Those objects survive, with their links to
// their parents, so a repeated call finds them again without a journal.
type Member struct {
	engine.Object
	Schemas []*schema.Schema
	Bans    map[*schema.Relation]bool // of all Schemas
}

// IsBan reports whether a relation is a ban in every schema that has it. The member's relationships in it stay.
func (m *Member) IsBan(typeName, relation string) (isBan bool) {
	for _, s := range m.Schemas {
		if r := s.Relation(typeName, relation); r != nil {
			if !m.Bans[r] {
				return false
			}
			isBan = true
		}
	}
	return isBan
}

// selects reports whether a relationship is deleted if its resource is in the set.
func (m *Member) selects(r *engine.Relationship) bool {
	return r.Subject.Object == m.Object && !m.IsBan(r.Resource.Type, r.Relation)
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
		return s.Member.selects(&r) && !s.isKept(&r)
	}
	return s.Deletes(r)
}

// Reaches reports whether an object is in the set, is kept for another parent, or is shared.
func (s *Set) Reaches(o engine.Object) bool {
	n, reached := s.reached.Find(o.String())
	return reached && s.states[n].fate != beyond
}

// Reached yields the objects of the tenant, and whether each also has a parent outside it.
func (s *Set) Reached(yield func(o engine.Object, hasOtherParent bool) bool) {
	for n, state := range s.states {
		belongs := state.fate == deleted || state.fate == kept
		if belongs && !yield(s.object(n), state.fate == kept) {
			return
		}
	}
}
