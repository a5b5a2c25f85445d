package undo

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// A revocation that was refused or never sent has no record, so it cannot become a conflict. But
// a subject who left has usually lost other relationships too. The plan reports such subjects,
// and the caller decides whether to exclude them.

// Leaver is a subject to whom the undo grants access, and who has since lost another relationship.
type Leaver struct {
	Subject engine.Object
	Updates uint64 // that benefit it
	Loss
}

// Loss is the last relationship that a subject has lost, and the revision that deleted it.
type Loss struct {
	Relationship engine.Relationship
	By           *store.RecordHead
}

// benefits reports whether the update of an entry can grant access to its subject. Deleting a
// mistaken membership does not count, even if that group is banned somewhere: a leaver must lose it.
func (p *Plan) benefits(e *entry, now time.Time) bool {
	if e.have.action(e.want, now) == effect.Remove && p.granting[effect.KindOf(&e.key)] {
		return false
	}
	return p.willGrant(e, now)
}

// trackLosses records the grants that an unselected revision deleted, unless they have been written again or
// the caller's key cannot see them. A grant that was deleted with its resource says nothing about its subject.
func (p *Plan) trackLosses(src Source, r *Record, by cause) error {
	_, isPart := p.commands.find(r.Revision)
	renames := (r.Schema && p.config.Namespace == "") || r.Metadata[moveKey] != nil
	all := store.Select(store.Filter{Namespace: p.config.Namespace})
	if isPart || renames || r.Count(all)[store.Delete] == 0 { // counting is much cheaper than decoding
		return nil
	}
	covered := coveredResources(r)
	for c := range r.Changes(all) {
		lost := c.Relationship.Key()
		if lost.Subject.IsWildcard() || c.Op != store.Delete || !c.Before.Alive(r.Time) {
			continue
		}
		if !p.grants(&lost, effect.Add) || !p.config.Scope.Type(lost.Resource.Type) || !p.config.Scope.Type(lost.Subject.Type) {
			continue
		}
		subject, found := p.findSubject(lost.Subject.Object)
		if !found || p.isStructural(&lost) {
			continue
		}
		if covered[lost.Resource] {
			remains, err := p.hasGrants(src, lost.Resource) // as after a replacement of its members
			if err != nil {
				return err
			}
			if !remains {
				continue
			}
		}
		_, stored, err := src.Find(lost.Resource, lost.Relation, lost.Subject)
		if err != nil {
			return err
		}
		if !stored {
			subject.lostBy = by
			subject.lostAt = p.addDetail(entryKey(lost))
			p.saveSubject(lost.Subject.Object, subject)
		}
	}
	return nil
}

// coveredResources returns those that a revision has deleted or replaced as a whole.
func coveredResources(r *Record) map[engine.Object]bool {
	covered := map[engine.Object]bool{}
	for _, d := range r.deletions() {
		if f := d.Filter; f.ResourceID != "" && f.Relation == "" && f.Subject == nil {
			covered[engine.Object{Type: f.ResourceType, ID: f.ResourceID}] = true
		}
	}
	return covered
}

func (p *Plan) hasGrants(src Source, resource engine.Object) (bool, error) {
	for k := range p.granting {
		if k.Type != resource.Type {
			continue
		}
		page, _, err := src.Subjects(resource, k.Relation, k.SubjectType, k.SubjectRelation, "")
		if err != nil || len(page) > 0 {
			return len(page) > 0, err
		}
	}
	return false, nil
}

// isStructural reports whether the subject of a relationship is a group or a parent, which cannot leave.
func (p *Plan) isStructural(r *engine.Relationship) bool {
	if r.Subject.Relation != "" {
		return true
	}
	followed := false
	for _, s := range p.config.Schemas {
		relation := s.Relation(r.Resource.Type, r.Relation)
		if relation == nil {
			continue
		}
		for _, member := range relation.Type.Members {
			for _, leaf := range engine.Leaves(member) {
				if arrow, ok := leaf.(*schema.ArrowExpr); ok && arrow.Left == relation {
					if member.Reaches(r.Subject.Type, "") { // a user, as in owner->manager
						return false
					}
					followed = true
				}
			}
		}
	}
	return followed
}

// Leavers counts the leavers of the updates, planned or written, and returns the first in order.
// The caller checks Err.
func (p *Plan) Leavers(limit int) (count int, first []Leaver) {
	if p.subjects == nil { // nothing was lost
		return 0, nil
	}
	for key, value := range p.rows(p.subjects, nil, "") {
		s := decodeSubject(value)
		if !s.lostBy.exists() {
			continue
		}
		var subject engine.Object
		split(key, &subject.Type, &subject.ID)
		updates, since := p.benefitsOf(subject)
		if updates == 0 || s.lostBy.revision <= since {
			continue
		}
		count++
		if len(first) < limit {
			first = append(first, Leaver{subject, updates, Loss{splitEntryKey(p.detail(s.lostAt)), p.head(s.lostBy)}})
		}
	}
	return count, first
}

// benefitsOf counts the updates that benefit a subject, and returns its first selected change.
func (p *Plan) benefitsOf(subject engine.Object) (updates uint64, since store.Revision) {
	now := p.config.Now()
	since = p.seen
	for e := range p.matching(store.Filter{Namespace: p.config.Namespace, Subject: &store.SubjectFilter{Type: subject.Type, ID: subject.ID}}) {
		if !e.matches {
			continue
		}
		since = min(since, e.since)
		if e.benefited || p.benefits(e, now) {
			updates++
		}
	}
	return updates, since
}

func compareObjects(a, b engine.Object) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.ID, b.ID))
}

// checkExcluded refuses a misspelled type, which would exclude nobody.
func (p *Plan) checkExcluded() error {
	for _, subject := range p.selection.Excluded {
		if !slices.ContainsFunc(p.config.Schemas, func(s *schema.Schema) bool { return s.Type(subject.Type) != nil }) {
			return refuse("cannot exclude %s: its type is not defined", subject)
		}
	}
	return nil
}

// exclude skips the updates that would benefit an excluded subject. The others remain, such as
// its bans. An addition that can also restrict, such as a membership of a group that may be banned,
// is a conflict: only the caller knows whether skipping it leaves a ban lifted.
func (p *Plan) exclude(entries iter.Seq[*entry]) {
	if !p.Excludes() {
		return
	}
	now := p.config.Now()
	for e := range entries {
		if !p.selection.excludes(e.key.Subject.Object) || !p.benefits(e, now) {
			continue
		}
		p.withholds = p.withholds || p.grants(&e.key, e.want.action(e.have, now))
		e.excluded = true
		p.affected[e.key.Subject.Object] = true
		p.unsettled = true
		if e.have.action(e.want, now)&effect.Add != 0 && p.excluding[effect.KindOf(&e.key)] {
			e.other = p.exclusion()
		}
		p.save(e)
	}
}

// Excludes reports whether the selection has excluded subjects.
func (p *Plan) Excludes() bool { return len(p.selection.Excluded) > 0 }

// Unaffected returns the excluded subjects that the undo would not have benefited.
func (p *Plan) Unaffected() []engine.Object {
	return slices.DeleteFunc(slices.Clone(p.selection.Excluded), func(o engine.Object) bool { return p.affected[o] })
}
