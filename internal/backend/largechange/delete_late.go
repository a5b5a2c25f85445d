package largechange

import (
	"hash/maphash"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// lateMatches are the matches of a paginated delete that were written after its plan was made.
// They are left to the next plan for as long as that is safe, so that writes between pages do not
// make each page read all matches.
//
// The plan's order is safe for an end that still has these matches. That end may grant more than
// the real one, but only to the subjects to which a late match can grant something. A page is
// therefore safe if it cannot increase the access of those subjects.
type lateMatches struct {
	schema              *schema.Schema
	granting, excluding map[effect.Kind]bool
	links               effect.Links

	// Objects are hashed. A collision only causes a new plan.
	seed      maphash.Seed
	everybody bool            // a match can grant access to others than its subject
	subjects  map[uint64]bool // to which a match can grant access
	resources map[uint64]bool // on which a match needs another relationship, by a constraint
}

const lateObjectBytes = 32

// newLateMatches takes the main schema, or all models of a store.
func newLateMatches(schemas ...*schema.Schema) *lateMatches {
	m := effect.Model{Schemas: schemas}
	return &lateMatches{
		schema: schemas[0], granting: m.Granting(), excluding: m.Excluding(), links: m.Links(),
		seed: maphash.MakeSeed(), subjects: map[uint64]bool{}, resources: map[uint64]bool{},
	}
}

func (l *lateMatches) objects() int { return len(l.subjects) + len(l.resources) }

func (l *lateMatches) bytes() int64 {
	if l == nil {
		return 0
	}
	return lateObjectBytes * int64(l.objects())
}

func (l *lateMatches) hash(o engine.Object) uint64 { return maphash.Comparable(l.seed, o) }

// direct reports whether a kind affects only the checks of its own subject.
func (l *lateMatches) direct(k effect.Kind) bool { return !k.Wildcard && l.links.Bit(k) == 0 }

func (l *lateMatches) add(r *engine.Relationship) {
	if t := l.schema.Type(r.Resource.Type); t != nil && requiresRelationship(t) {
		l.resources[l.hash(r.Resource)] = true
	}
	switch k := effect.KindOf(r); {
	case !l.granting[k]:
	case l.direct(k):
		l.subjects[l.hash(r.Subject.Object)] = true
	default:
		l.everybody = true
	}
}

// permit reports whether a page may be deleted before the late matches, under the current schema.
func (l *lateMatches) permit(current *schema.Schema, page []store.Update) bool {
	if current != l.schema && current.Source() != l.schema.Source() {
		return false
	}
	for i := range page {
		if r := &page[i].Relationship; l.exposes(r) || l.requires(r) {
			return false
		}
	}
	return true
}

// exposes reports whether deleting a relationship can make a late match grant access.
func (l *lateMatches) exposes(r *engine.Relationship) bool {
	switch k := effect.KindOf(r); {
	case !l.excluding[k]:
		return false
	case l.everybody:
		return true
	case l.direct(k):
		return l.subjects[l.hash(r.Subject.Object)]
	}
	return len(l.subjects) > 0
}

// requires reports whether a constraint may forbid deleting a relationship before a late match.
func (l *lateMatches) requires(r *engine.Relationship) bool {
	t := l.schema.Type(r.Resource.Type)
	if t == nil || !l.resources[l.hash(r.Resource)] {
		return false
	}
	for _, c := range t.Constraints {
		if c.Kind == schema.AtLeastOne && c.Relations[0].Name == r.Relation {
			return true
		}
	}
	return false
}
