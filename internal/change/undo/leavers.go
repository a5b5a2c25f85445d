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

// A revocation that was never sent has no record. But a subject who left has usually lost other
// relationships too. The plan grants nothing to such a subject, unless the selection includes it.

// Leaver is a subject whose grants are skipped, because it has since lost another relationship.
type Leaver struct {
	Subject engine.Object
	Updates uint64 // that are skipped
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
	kind := effect.KindOf(&e.key)
	if e.have.action(e.want, now) == effect.Remove && p.granting[kind] && !p.bans[kind] {
		return false
	}
	return p.willGrant(e, now)
}

// trackLosses records the grants that an unselected revision deleted, unless they have been written again.
// A grant that was deleted with its resource or by an undo says nothing about its subject.
func (p *Plan) trackLosses(src Source, r *Record, by cause) error {
	_, isPart := p.commands.find(r.Revision)
	renames := (r.Schema && p.config.Namespace == "") || Moved(r.Metadata)
	all := store.Select(store.Filter{Namespace: p.config.Namespace})
	undoes := r.Label.ID != 0 && r.Metadata[metadataKey] != nil
	withinTenant := p.subjectDeletions.byRevision[r.Revision].covers                    // it says nothing about other tenants
	if isPart || renames || undoes || withinTenant || r.Count(all)[store.Delete] == 0 { // counting is much cheaper than decoding
		return nil
	}
	covered := coveredResources(r)
	for c := range r.Changes(all) {
		lost := c.Relationship.Key()
		if lost.Subject.IsWildcard() || c.Op != store.Delete || !c.Before.Alive(r.Time) {
			continue
		}
		if !p.grants(&lost, effect.Add) || p.bans[effect.KindOf(&lost)] {
			continue
		}
		_, found := p.findSubject(lost.Subject.Object)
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
			p.noteLoss(lost, by)
		}
	}
	return nil
}

func (p *Plan) noteLoss(lost engine.Relationship, by cause) {
	p.saveSubject(lost.Subject.Object, subjectState{lostBy: by, lostAt: p.addDetail(entryKey(lost))})
	p.hasLosses = true
	p.unsettled = true
}

// trackRepeatedOffboarding counts a repetition of the mistake as a loss, if it deletes one subject or
// member. It may be a job's next run, but the subject may also have left meanwhile.
func (p *Plan) trackRepeatedOffboarding(r *Record) {
	if !p.repeatsWithoutEffect(r) {
		return
	}
	d, found := deletedSubject(r, p.config.Namespace)
	if !found || d.Others || d.cascades || d.Subject.ID == "" {
		return
	}
	for e := range p.ofSubject(d.Subject) {
		if e.matches && e.want.stored && !e.have.stored && !p.isStructural(&e.key) {
			p.noteLoss(e.key, p.newCause(r.Revision, r.Time, r.author()))
			return
		}
	}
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
		followed = followed || isBareLink(s, relation, s.Type(r.Subject.Type))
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

// isBareLink reports whether no permission uses a relation, and its subject has users, as a tenant does.
// Such a relation exists for cascades.
func isBareLink(s *schema.Schema, relation *schema.Relation, subject *schema.Type) bool {
	isUser := func(a *schema.Allowed) bool { return len(a.Type.Members) == 0 }
	hasUsers := func(r *schema.Relation) bool { return slices.ContainsFunc(r.Allowed, isUser) }
	return subject != nil && slices.ContainsFunc(subject.Members, hasUsers) && len(s.NeededBy(relation)) == 0
}

// losers yields the subjects that have a loss, in order.
func (p *Plan) losers(yield func(engine.Object, subjectState) bool) {
	if !p.hasLosses {
		return
	}
	for key, value := range p.rows(p.subjects, nil, "") {
		var subject engine.Object
		split(key, &subject.Type, &subject.ID)
		if s := decodeSubject(value); s.lostBy.exists() && !yield(subject, s) {
			return
		}
	}
}

func (p *Plan) ofSubject(subject engine.Object) iter.Seq[*entry] {
	return p.matching(store.Filter{Namespace: p.config.Namespace, Subject: &store.SubjectFilter{Type: subject.Type, ID: subject.ID}})
}

// skipLeavers still restores a leaver's bans. Without them, the rest of the plan could be unsafe, and
// one leaver would keep everybody out.
func (p *Plan) skipLeavers(src Source, now time.Time) {
	if p.selection.IncludeLeavers {
		return
	}
	for subject, s := range p.losers {
		if slices.Contains(p.selection.Included, subject) || s.lostBy.revision <= p.firstChangeOf(subject) {
			continue
		}
		for e := range p.ofSubject(subject) {
			if !e.matches || e.revoked.exists() || !p.benefits(e, now) { // settle skips a revoked one for good
				continue
			}
			if p.isStructural(&e.key) || p.isBanAdded(e, now) || p.joinsBannedGroup(src, e, now) {
				continue
			}
			e.leaver = true
			p.withhold(e, s.lostBy, now)
		}
	}
}

func (p *Plan) firstChangeOf(subject engine.Object) store.Revision {
	since := p.seen
	for e := range p.ofSubject(subject) {
		if e.matches {
			since = min(since, e.since)
		}
	}
	return since
}

// banKinds returns those that are bans in every schema that has them. A ban can also count as granting,
// because it can be checked. The members of a group are no ban: that depends on the group.
func (p *Plan) banKinds() map[effect.Kind]bool {
	kinds := map[effect.Kind]bool{}
	for _, s := range p.config.Schemas {
		bans := effect.Bans(s)
		for _, r := range s.Relations() {
			for _, a := range r.Allowed {
				k := effect.AllowedKind(r, a)
				isBan, known := kinds[k]
				kinds[k] = bans[r] && !p.isUserset(r) && (isBan || !known)
			}
		}
	}
	return kinds
}

func (p *Plan) isUserset(r *schema.Relation) bool {
	return slices.ContainsFunc(p.links, func(k effect.Kind) bool { return k.SubjectType == r.Type.Name && k.SubjectRelation == r.Name })
}

func (p *Plan) isBanAdded(e *entry, now time.Time) bool {
	return p.bans[effect.KindOf(&e.key)] && e.have.action(e.want, now) == effect.Add
}

// joinsBannedGroup reports whether an entry restores the membership of a group that only bans refer to.
func (p *Plan) joinsBannedGroup(src Source, e *entry, now time.Time) bool {
	return e.have.action(e.want, now) == effect.Add && p.isInBannedGroup(p.newView(src, now), &e.key)
}

func (p *Plan) isInBannedGroup(planned *view, membership *engine.Relationship) (banned bool) {
	if !p.excluding[effect.KindOf(membership)] {
		return false
	}
	for _, k := range p.links {
		if k.SubjectType != membership.Resource.Type {
			continue
		}
		for range p.resourcesOf(planned, membership.Resource, k) {
			if !p.bans[k] {
				return false
			}
			banned = true
			break
		}
	}
	return banned
}

// Leavers counts the leavers, and returns the first in order. The caller checks Err.
func (p *Plan) Leavers(limit int) (count int, first []Leaver) {
	now := p.config.Now()
	for subject, s := range p.losers {
		var updates uint64
		for e := range p.ofSubject(subject) {
			if e.leaver && e.next(now) == Conflicted {
				updates++
			}
		}
		if updates == 0 {
			continue
		}
		count++
		if len(first) < limit {
			first = append(first, Leaver{subject, updates, Loss{splitEntryKey(p.detail(s.lostAt)), p.head(s.lostBy)}})
		}
	}
	return count, first
}

func compareObjects(a, b engine.Object) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.ID, b.ID))
}

// checkSubjects refuses a misspelled type, which would exclude or include nobody.
func (p *Plan) checkSubjects() error {
	for _, subject := range slices.Concat(p.selection.Excluded, p.selection.Included) {
		verb := "include"
		if p.selection.excludes(subject) {
			verb = "exclude"
		}
		if !slices.ContainsFunc(p.config.Schemas, func(s *schema.Schema) bool { return s.Type(subject.Type) != nil }) {
			return refuse("cannot %s %s: its type is not defined", verb, subject)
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
