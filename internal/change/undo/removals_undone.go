package undo

import (
	"context"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// A removal is undone if a later undo names it, and the member is back in the tenant. Naming it is not
// enough: that undo may have left the member out, by a filter, as a leaver or because of a conflict.
// What else it skipped does not matter.

// membership is what a removal and its repetitions have in common.
type membership struct {
	member, tenant engine.Object
}

// withoutUndone drops the removals that have been undone since.
func (p *Plan) withoutUndone(ctx context.Context, src Source, planned *view, removals []removal) ([]removal, error) {
	if err := p.readRetractions(ctx, src); err != nil {
		return nil, err
	}
	var undone related
	for _, u := range p.retractions.undos {
		for m, revisions := range p.removalsNamedBy(u, removals) {
			reinstated, err := p.isReinstated(ctx, src, planned, m, revisions, u)
			if err != nil {
				return nil, err
			}
			if reinstated {
				undone.add(revisions)
			}
		}
	}
	return slices.DeleteFunc(removals, func(m removal) bool { return undone.has(m.by.revision) }), nil
}

// removalsNamedBy returns the first revision of each run of the removals of which an undo names any transaction.
func (p *Plan) removalsNamedBy(u *laterUndo, removals []removal) map[membership][]store.Revision {
	parts := p.retractions.partsOf(u.named)
	named := map[membership][]store.Revision{}
	for _, m := range removals {
		revision := m.by.revision
		if revision < u.own[len(u.own)-1].Last && (u.named.has(revision) || parts.has(revision)) {
			key := membership{member: m.member, tenant: m.tenant}
			named[key] = append(named[key], revision)
		}
	}
	return named
}

// isReinstated reports whether the memberships that a removal deleted are stored again, and this plan
// keeps them. Those that the undo created may have been deleted since, unless that undo was undone.
func (p *Plan) isReinstated(ctx context.Context, src Source, planned *view, m membership, revisions []store.Revision, u *laterUndo) (bool, error) {
	deleted, err := p.deletedMemberships(ctx, src, m, revisions)
	if err != nil || len(deleted) == 0 {
		return false, err
	}
	var missing []engine.Relationship
	for _, key := range deleted {
		_, stored, err := src.Find(key.Resource, key.Relation, key.Subject)
		if err != nil {
			return false, err
		}
		if !stored {
			missing = append(missing, key)
			continue
		}
		if _, stays, err := planned.Find(key.Resource, key.Relation, key.Subject); !stays {
			return false, err
		}
	}
	if len(missing) == 0 {
		return true, nil
	}
	if p.retractions.isUndone(u) {
		return false, nil
	}
	created, err := p.changesOf(ctx, src, m.member, related{u.own}, store.Create)
	if err != nil {
		return false, err
	}
	return !slices.ContainsFunc(missing, func(key engine.Relationship) bool { return !created[key] }), nil
}

// deletedMemberships returns what a removal deleted on the tenant itself, because its other objects may
// be gone for other reasons. For a guest, who had nothing there, it returns everything.
func (p *Plan) deletedMemberships(ctx context.Context, src Source, m membership, revisions []store.Revision) ([]engine.Relationship, error) {
	var removal related
	removal.add(revisions) // only the first transaction of a run has the filters
	removal.add(nil, p.retractions.partsOf(removal).ranges...)
	deleted, err := p.changesOf(ctx, src, m.member, removal, store.Delete)
	if err != nil {
		return nil, err
	}
	var direct []engine.Relationship
	for key := range deleted {
		if key.Resource == m.tenant {
			direct = append(direct, key)
		}
	}
	if len(direct) == 0 {
		return slices.Collect(maps.Keys(deleted)), nil
	}
	return direct, nil
}

// changesOf returns the member's relationships that some revisions created or deleted. It omits those
// that have expired by now, because no undo restores them.
func (p *Plan) changesOf(ctx context.Context, src Source, member engine.Object, revisions related, op store.Op) (map[engine.Relationship]bool, error) {
	subject := &store.SubjectFilter{Type: member.Type, ID: member.ID}
	changes := store.Select(store.Filter{Namespace: p.config.Namespace, Subject: subject})
	now := p.config.Now()
	keys := map[engine.Relationship]bool{}
	for r, err := range revisions.records(ctx, src, p.config, p.first.revision, src.Revision()) {
		if err != nil {
			return nil, err
		}
		for c := range r.Changes(changes) {
			if c.Op == op && c.Relationship.Trait.Alive(now) {
				keys[c.Relationship.Key()] = true
			}
		}
		if err := r.Err(); err != nil {
			return nil, err
		}
	}
	return keys, nil
}
