package undo

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/store"
)

// A revision that deleted a whole subject is probably an offboarding, even if a mistake had left it
// nothing to delete. No advice may add it to a selection.

// SubjectDeletion is a revision that deleted an object, or deleted by a filter for a subject.
type SubjectDeletion struct {
	Revision store.Revision
	Actor    string
	Subject  engine.Object // the first one; it has no id if the filter had only a type
	Others   bool          // it deleted more than one
	Selected bool

	cascades  bool // it also deleted the objects that it could find below them
	covers    bool // it is a cascade or a removal, which records all that it means to revoke
	liftsBans bool // it deleted a relationship that can restrict access
	inRange   bool // the selection has it, or a wider one with the same ranges would
}

type subjectDeletions struct {
	byRevision map[store.Revision]SubjectDeletion
	byLabel    map[uint64]SubjectDeletion // only the first transactions of a cascade name its objects
}

func newSubjectDeletions() subjectDeletions {
	return subjectDeletions{byRevision: map[store.Revision]SubjectDeletion{}, byLabel: map[uint64]SubjectDeletion{}}
}

// of takes the revisions of a command in ascending order.
func (all subjectDeletions) of(r *Record, in store.Namespace) (d SubjectDeletion, found bool) {
	d, found = all.byLabel[r.Label.ID]
	if !found {
		d, found = deletedSubject(r, in)
	}
	if found && r.Label.ID != 0 && r.Label.More {
		all.byLabel[r.Label.ID] = d
	}
	d.Revision = r.Revision
	d.Actor = r.Actor
	return d, found
}

func deletedSubject(r *Record, in store.Namespace) (d SubjectDeletion, found bool) {
	for _, deletion := range r.deletions() {
		f := deletion.Filter
		offboards := coversSubject(f) || removesMember(r, deletion)
		if f.Namespace != in || !offboards {
			continue
		}
		if r.Label.ID != 0 && r.Count(store.Select(f))[store.Create] > 0 { // a replacement gave it new relationships
			continue
		}
		d.covers = d.covers || removesMember(r, deletion)
		d.cascades = d.cascades || (r.Label.ID != 0 && deletion.More && f.ResourceType == "")
		subject := engine.Object{Type: f.Subject.Type, ID: f.Subject.ID}
		if found && subject != d.Subject {
			d.Others = true
			break
		}
		d.Subject = subject
		found = true
	}
	return d, found
}

// coversSubject allows a resource type and a relation, because applications often offboard with one
// delete for each.
func coversSubject(f store.Filter) bool {
	if f.Subject == nil || f.ResourceID != "" {
		return false
	}
	return f.Subject.ID != "" || (f.ResourceType == "" && f.Relation == "")
}

// removesMember recognizes the filters with which the removal of a member covers a tenant, and
// up to 0.10.0 each of its objects. They name a subject, and stand for more than one transaction of a
// labelled change. A plain cascade's filters that name a subject have no resource, so coversSubject
// recognizes those.
func removesMember(r *Record, d store.Deletion) bool {
	return r.Label.ID != 0 && d.More && d.Filter.Subject != nil && d.Filter.Subject.ID != ""
}

// trackSubjectDeletion leaves out the unselected rest of a selected command, which is part of the mistake.
func (p *Plan) trackSubjectDeletion(r *Record) {
	d, found := p.subjectDeletions.of(r, p.config.Namespace)
	if !found {
		return
	}
	covered := p.selection.covers(r)
	if _, isPart := p.commands.find(r.Revision); isPart && !covered {
		return
	}
	d.liftsBans = !d.cascades && p.deletesRestriction(r)
	d.Selected = covered && p.ignoresRequests(r)
	d.inRange = d.Selected || (covered && p.actors[r.Actor])
	p.subjectDeletions.byRevision[r.Revision] = d
}

func (p *Plan) deletesRestriction(r *Record) bool {
	if len(p.excluding) == 0 {
		return false
	}
	for c := range r.Changes(store.Select(store.Filter{Namespace: p.config.Namespace})) {
		if c.Op == store.Delete && p.excluding[effect.KindOf(&c.Relationship)] {
			return true
		}
	}
	return false
}

// suggest sets Safe, unless that would add the deletion of a subject. It reads the ranges again,
// because the plan has skipped the revisions that do not concern its filter.
func (p *Plan) suggest(ctx context.Context, src Source, safe *Selection) error {
	if safe == nil || len(safe.Ranges) == 0 {
		p.Safe = safe
		return nil
	}
	s := *safe
	s.merge()
	for reader, err := range (&related{s.Ranges}).records(ctx, src, p.config, s.Ranges[0].First-1, src.Revision()) {
		if err != nil {
			return err
		}
		r := NewRecord(reader, p.config.Namespace)
		d, found := p.subjectDeletions.of(r, p.config.Namespace)
		adds := found && p.isAddedBy(&s, r)
		if err := reader.Err(); err != nil {
			return err
		}
		if adds {
			d.inRange = true
			p.subjectDeletions.byRevision[r.Revision] = d
			return nil
		}
	}
	p.Safe = safe
	return nil
}

// isAddedBy reports whether a wider selection has a revision that is not part of the selected commands.
func (p *Plan) isAddedBy(wider *Selection, r *Record) bool {
	if _, isPart := p.commands.find(r.Revision); isPart || !wider.covers(r) || p.ignoresRequests(r) {
		return false
	}
	return wider.selects(r) || wider.single[r.Revision] || (wider.Ineffective && p.actors[r.Actor])
}

// SubjectDeletions returns those that cause some conflicts, and the newest limit in the selected
// ranges, in ascending order.
func (p *Plan) SubjectDeletions(conflicts []Conflict, limit int) []SubjectDeletion {
	conflicting := map[store.Revision]bool{}
	for _, c := range conflicts {
		conflicting[c.By.Revision] = true
	}
	all := slices.SortedFunc(maps.Values(p.subjectDeletions.byRevision), func(a, b SubjectDeletion) int {
		return cmp.Compare(b.Revision, a.Revision)
	})
	var listed []SubjectDeletion
	for _, d := range all {
		if conflicting[d.Revision] || (d.inRange && limit > 0) {
			listed = append(listed, d)
		}
		if d.inRange {
			limit--
		}
	}
	slices.Reverse(listed)
	return listed
}

// DeletedSubject reports whether a revision that the plan has followed deleted a whole subject.
func (p *Plan) DeletedSubject(rev store.Revision) bool {
	_, found := p.subjectDeletions.byRevision[rev]
	return found
}
