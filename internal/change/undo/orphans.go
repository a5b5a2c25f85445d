package undo

import (
	"context"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
)

// A cascade does not find an object whose link the mistake had deleted. It does cover that link, so
// the object would return as an orphan: with its grants, but without the bans of its parents. The plan
// therefore grants nothing on an object that the cascade would have deleted, nor on one whose parent
// was deleted together with bans.

// orphanSearch finds the deletion that has orphaned an object.
type orphanSearch struct {
	plan    *Plan
	planned *view
	visited map[engine.Object]cause // for one resource; zero while an object is being visited
}

// skipOrphans reports whether it has skipped anything.
func (p *Plan) skipOrphans(ctx context.Context, src Source, now time.Time) (skipped bool) {
	if !p.hasOrphaningConflict(now) {
		return false
	}
	s := orphanSearch{plan: p, planned: p.newView(src, now), visited: map[engine.Object]cause{}}
	var resource engine.Object // the entries of each are adjacent
	for e := range p.selected {
		if !p.benefits(e, now) || p.isBanAdded(e, now) {
			continue
		}
		if e.key.Resource != resource {
			resource = e.key.Resource
			clear(s.visited)
			p.fail(ctx.Err())
		}
		if by := s.causeOf(resource); by.exists() {
			p.withhold(e, by, now)
			skipped = true
		}
	}
	return skipped
}

func (p *Plan) hasOrphaningConflict(now time.Time) bool {
	if len(p.subjectDeletions.byRevision) == 0 {
		return false
	}
	for e := range p.selected {
		if p.orphans(e, now) {
			return true
		}
	}
	return false
}

// orphans reports whether an entry is a link that stays missing because its parent was deleted.
func (p *Plan) orphans(e *entry, now time.Time) bool {
	d, found := p.subjectDeletions.byRevision[e.other.revision]
	if !found || e.unsafe || e.leaver || e.have.alive(now) || !e.want.alive(now) {
		return false
	}
	if e.key.Subject.Relation != "" || !p.isStructural(&e.key) {
		return false
	}
	return d.cascades || (d.liftsBans && p.excluding[effect.KindOf(&e.key)])
}

// causeOf returns the deletion that has left an object, in any one relation, only orphans or no parents.
func (s *orphanSearch) causeOf(o engine.Object) (by cause) {
	if known, visited := s.visited[o]; visited {
		return known
	}
	s.visited[o] = cause{}
	var relations []string
	for _, k := range s.plan.references {
		if k.Type == o.Type && !by.exists() && !slices.Contains(relations, k.Relation) && s.leadsToParent(o, k) {
			relations = append(relations, k.Relation)
			by = s.causeIn(o, k.Relation)
		}
	}
	s.visited[o] = by
	return by
}

// leadsToParent guesses whether a cascade follows a relation, which it does not record. One that no
// arrow uses may be a mere reference, so it counts only for another type, and if there is no other parent.
func (s *orphanSearch) leadsToParent(o engine.Object, k effect.Kind) bool {
	p := s.plan
	if slices.Contains(p.links, k) {
		return true
	}
	for _, other := range p.references {
		if other.Type != o.Type || other.Relation == k.Relation {
			continue
		}
		for parent := range p.subjectsOf(s.planned, o, other) {
			if !s.causeOf(parent).exists() {
				return false
			}
		}
	}
	return k.SubjectType != o.Type
}

func (s *orphanSearch) causeIn(o engine.Object, relation string) (by cause) {
	p := s.plan
	for _, k := range p.references {
		if k.Type != o.Type || k.Relation != relation {
			continue
		}
		for parent := range p.subjectsOf(s.planned, o, k) {
			by = s.causeOf(parent)
			if !by.exists() {
				return cause{}
			}
		}
	}
	for e := range p.scan(join(o.Type, o.ID, relation), "") {
		if p.orphans(e, s.planned.now) {
			return e.other
		}
	}
	return by
}
