package undo

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/effect"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/internal/accessdiff"
	"github.com/pemba-authz/pemba/server/store"
)

// omitted has the restrictions, such as bans, that the selected change lifted outside the filter.
// They are not restored, so settle treats them like skipped ones. As for a scoped key, the selected
// revisions of one actor count as one change. Their entries are always considered absent.
type omitted struct {
	*tables
	by     cause // the first revision that lifted one
	lifted int
}

// restrictions returns filters for the relationships that can restrict what the plan grants.
func (p *Plan) restrictions() (filters []store.Filter) {
	if len(p.selection.Filters) == 0 || len(p.excluding) == 0 {
		return nil
	}
	granted := p.granted()
	for k := range p.excluding {
		dependents := p.dependents(accessdiff.Name{Type: k.Type, Relation: k.Relation})
		inScope := p.config.Scope.Writes(k.Type, k.Relation) // otherwise see checkRemainders
		if inScope && slices.ContainsFunc(dependents, func(r *schema.Relation) bool { return granted[r] }) {
			filters = append(filters, store.Filter{Namespace: p.config.Namespace, ResourceType: k.Type, Relation: k.Relation})
		}
	}
	return filters
}

func (p *Plan) collectOmitted(ctx context.Context, src Source) error {
	filters := p.restrictions()
	if len(filters) == 0 {
		return nil
	}
	p.omitted.tables = newTables(p.scratch, p.pause)
	selector := store.Select(filters...)
	for _, selected := range p.selection.Ranges {
		for r, err := range src.Records(ctx, selected.First-1, p.config.Pause) {
			if err != nil {
				return err
			}
			if r.Revision > selected.Last {
				break
			}
			if p.actors[r.Actor] && !r.Expiry {
				p.omit(src, r, selector)
			}
		}
	}
	p.omitted.entries.Seal(p.pause)
	p.unsettled = p.unsettled || p.omitted.lifted > 0
	return p.omitted.Err()
}

func (p *Plan) omit(src Source, r *store.RecordReader, restrictions store.Selector) {
	for c := range r.Changes(restrictions) {
		key := c.Relationship.Key()
		if p.selection.matches(c) || !p.excluding[effect.KindOf(&key)] {
			continue
		}
		trait, stored, err := src.Find(key.Resource, key.Relation, key.Subject)
		p.fail(err)
		if stored && trait == nil { // it applies unconditionally
			continue
		}
		p.omitted.insert(c, r.Revision, true) // also a creation, after which a delete lifts nothing
		if c.Op != store.Create {
			p.omitted.lifted++
			p.omitted.by = cmp.Or(p.omitted.by, p.newCause(r.Revision, r.Time, r.Actor))
		}
	}
}

// withOmitted restores the omitted restrictions in the first state of a comparison.
func (p *Plan) withOmitted(c accessdiff.Comparison, now time.Time) accessdiff.Comparison {
	restored := p.omitted.newView(c.Before.Reader, now, Outcome.writes)
	skipped := c.Streamed
	c.Before.Reader = restored
	c.Indexes = append(slices.Clip(c.Indexes), restored)
	c.Streamed = func(yield func(engine.Relationship, error) bool) {
		for key, err := range skipped {
			if !yield(key, err) || err != nil {
				return
			}
		}
		restored.changed(yield)
	}
	return c
}

// readsPerOmitted is the budget of compareReached, for each restriction that it avoids comparing.
const readsPerOmitted = 4

// compareReached is compare for one resource at a time, of those whose access the plan changes.
// Restoring a few relationships then does not compare the restrictions of all other tenants. It
// shares no work between resources, so it gives up when its budget is used.
func (g *gains) compareReached(ctx context.Context, c accessdiff.Comparison, current *engine.Engine) (complete bool) {
	planned := g.planned
	if g.plan.omitted.lifted == 0 {
		return false
	}
	planned.maxReads = planned.reads + readsPerOmitted*g.plan.omitted.lifted
	defer func() { planned.maxReads = 0 }()
	reached := c
	reached.Before = *current
	reached.Streamed = planned.changed
	defer reached.Close()
	c.Streamed = nil
	c.Unlisted = true
	err := reached.Run(ctx, engine.Object{}, func(resource engine.Object, found []accessdiff.Change) error {
		if len(found) == 0 {
			return cmp.Or(ctx.Err(), g.plan.config.Pause(ctx))
		}
		c.Resource = resource
		return g.compare(ctx, c, current)
	})
	return err == nil && planned.budgetErr() == nil // compare reports any lasting error
}
