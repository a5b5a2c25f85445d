package undo

import (
	"context"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// A removal is undone if the member is back in the tenant, and only undos have put him there. Which
// revisions an undo names says nothing: it may have left the member out, or have spanned the removal
// only by its range. A member who rejoins in any other way gets nothing back.

// isUndone reports whether the memberships that a removal deleted remain after this plan, and have
// since been created only by undos.
func (p *Plan) isUndone(ctx context.Context, src Source, planned *view, m removal) (bool, error) {
	deleted, err := p.deletedMemberships(ctx, src, m)
	if err != nil || len(deleted) == 0 {
		return false, err
	}
	var memberships []store.Filter
	for _, key := range deleted {
		if _, remains, err := planned.Find(key.Resource, key.Relation, key.Subject); !remains {
			return false, err
		}
		memberships = append(memberships, store.FilterFor(p.config.Namespace, key))
	}
	rejoined, err := p.hasRejoined(ctx, src, memberships, m.by.revision)
	return err == nil && !rejoined, err
}

// hasRejoined reports whether anything but an undo has created one of some memberships after a revision.
func (p *Plan) hasRejoined(ctx context.Context, src Source, memberships []store.Filter, after store.Revision) (bool, error) {
	changed, ok, err := src.RevisionsOf(ctx, memberships)
	if err != nil {
		return false, err
	}
	var history related
	history.add(changed)
	if !ok {
		history.addAll()
	}
	changes := store.Select(memberships...)
	for r, err := range history.records(ctx, src, p.config, after, src.Revision()) {
		if err != nil {
			return false, err
		}
		isUndo := r.Label.ID != 0 && r.Metadata()[metadataKey] != nil // any client can write metadata
		rejoined := !isUndo && r.Count(changes)[store.Create] > 0
		if err := r.Err(); err != nil || rejoined {
			return rejoined, err
		}
	}
	return false, nil
}

// deletedMemberships returns what a removal deleted on the tenant itself, because its other objects may
// be gone for other reasons. For a guest, who had nothing there, it returns everything.
func (p *Plan) deletedMemberships(ctx context.Context, src Source, m removal) ([]engine.Relationship, error) {
	first := Selection{Ranges: []Range{{m.by.revision, m.by.revision}}} // only that transaction has the filters
	command, err := first.commands(ctx, src, p.config)
	if err != nil {
		return nil, err
	}
	deleted, err := p.deletesOf(ctx, src, m.member, related{command.extend(first.Ranges)})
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

// deletesOf returns the member's relationships that some revisions deleted. It omits those that have
// expired by now, because no undo restores them.
func (p *Plan) deletesOf(ctx context.Context, src Source, member engine.Object, revisions related) (map[engine.Relationship]bool, error) {
	subject := &store.SubjectFilter{Type: member.Type, ID: member.ID}
	changes := store.Select(store.Filter{Namespace: p.config.Namespace, Subject: subject})
	now := p.config.Now()
	keys := map[engine.Relationship]bool{}
	for r, err := range revisions.records(ctx, src, p.config, revisions.ranges[0].First-1, src.Revision()) {
		if err != nil {
			return nil, err
		}
		for c := range r.Changes(changes) {
			if c.Op == store.Delete && c.Relationship.Trait.Alive(now) {
				keys[c.Relationship.Key()] = true
			}
		}
		if err := r.Err(); err != nil {
			return nil, err
		}
	}
	return keys, nil
}
