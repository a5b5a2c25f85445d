package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/effect"
	"github.com/pemba-authz/pemba/internal/spool"
	"github.com/pemba-authz/pemba/server/internal/accessdiff"
)

// gains summarizes the checks that would wrongly be allowed. Their subjects are marked in the
// plan, by subjectState.gainedIn.
type gains struct {
	plan         *Plan
	objects      *spool.Table // the resources, and their pairs with subjects if an entry connects them
	subjectTypes map[string]bool
	lastResource engine.Object
	planned      *view

	holder          engine.Object // the last one that onlyRestricts examined
	holderHasGrants bool
}

func pairKey(resource, subject engine.Object) []byte {
	return join(resource.Type, resource.ID, subject.Type, subject.ID)
}

// suspects reports whether an entry is a likely enough cause of the gains to be skipped at a distance.
func (g *gains) suspects(e *entry, distance int, now time.Time) bool {
	if distance >= maxDistance {
		return true
	}
	return g.distance(e.key) <= distance && !g.onlyRestricts(e, now)
}

// onlyRestricts reports whether an entry adds to an object to which nothing is granted, such as a
// member to a group that is only banned. Skipping it would leave that ban lifted.
func (g *gains) onlyRestricts(e *entry, now time.Time) bool {
	_, gained := g.objects.Get(objectKey(e.key.Resource))
	if gained || e.have.action(e.want, now) != effect.Add || !g.plan.excluding[effect.KindOf(&e.key)] {
		return false
	}
	if e.key.Resource != g.holder {
		g.holder = e.key.Resource
		g.holderHasGrants = g.hasGrants(g.holder)
	}
	return !g.holderHasGrants
}

func (g *gains) hasGrants(holder engine.Object) bool {
	for k, grants := range g.plan.granting {
		if !grants || k.SubjectType != holder.Type {
			continue
		}
		found, _, err := g.planned.Resources(engine.Subject{Object: holder, Relation: k.SubjectRelation}, k.Type, k.Relation, "")
		g.plan.fail(err)
		if len(found) > 0 {
			return true
		}
	}
	return false
}

// maxDistance includes every relationship.
const maxDistance = 4

// distance ranks a relationship as a cause of the gains, from 0 for the most likely.
func (g *gains) distance(r engine.Relationship) int {
	indirect := r.Subject.IsWildcard() || r.Subject.Relation != "" || !g.subjectTypes[r.Subject.Type]
	_, pair := g.objects.Get(pairKey(r.Resource, r.Subject.Object))
	_, resource := g.objects.Get(objectKey(r.Resource))
	subject, _ := g.plan.findSubject(r.Subject.Object)
	return slices.Index([]bool{pair, indirect && resource, subject.gainedIn == g.plan.comparisons, indirect, true}, true)
}

// findGains finds what the plan grants, but neither the current state nor a complete undo.
func (p *Plan) findGains(ctx context.Context, src Source, g *gains, now time.Time) error {
	current := p.config.Engine
	current.Reader = engine.Overlay(src, nil)
	current.Now = now
	current.Refuse = nil
	planned := p.newView(src, now, Outcome.writes)
	g.planned = planned
	complete := p.newView(planned, now, Outcome.skips)
	c := accessdiff.Comparison{Before: current, After: current, Indexes: []engine.Enumerator{src, planned}, Streamed: complete.changed}
	c.Scratch = p.scratch
	c.Before.Reader = complete
	c.After.Reader = planned
	if p.omitted.lifted > 0 {
		c = p.withOmitted(c, now)
	}
	for i, s := range p.config.Schemas {
		current.Schema = s
		c.Before.Schema = s
		c.After.Schema = s
		c.Permissions = nil
		for _, r := range (effect.Model{Schemas: p.config.Schemas[i : i+1]}).Roots() {
			c.Permissions = append(c.Permissions, accessdiff.Name{Type: r.Type.Name, Relation: r.Name})
		}
		if g.compareReached(ctx, c, &current) {
			continue
		}
		if err := g.compare(ctx, c, &current); err != nil {
			for !p.config.Scope.AllTypes() && errors.Unwrap(err) != nil { // the resource may be another team's
				err = errors.Unwrap(err)
			}
			return fmt.Errorf("checking the effect of skipped relationships (a filter narrows the undo): %w", err)
		}
	}
	return nil
}

func (g *gains) compare(ctx context.Context, c accessdiff.Comparison, current *engine.Engine) error {
	defer c.Close()
	return c.Run(ctx, engine.Object{}, func(_ engine.Object, found []accessdiff.Change) error {
		if err := g.planned.budgetErr(); err != nil { // an interrupted check would appear as a difference
			return err
		}
		for _, change := range found {
			for d := range change.All() {
				g.add(ctx, current, d)
			}
		}
		return cmp.Or(ctx.Err(), g.plan.config.Pause(ctx))
	})
}

// add records a difference that allows more than the current state.
func (g *gains) add(ctx context.Context, current *engine.Engine, d accessdiff.Difference) {
	if d.Kind == accessdiff.Lost || d.After.Err != nil || d.After.State == engine.No {
		return
	}
	if a, err := current.Check(ctx, d.Resource, d.Permission, accessdiff.CheckedAs(d.Subject)); err == nil && (a.State == engine.Yes || a.State == d.After.State) {
		return
	}
	g.subjectTypes[d.Subject.Type] = true
	if d.Resource != g.lastResource {
		g.lastResource = d.Resource
		g.objects.Add(objectKey(d.Resource), nil)
	}
	subject, found := g.plan.findSubject(d.Subject.Object)
	if !found {
		return
	}
	subject.gainedIn = g.plan.comparisons
	g.plan.saveSubject(d.Subject.Object, subject)
	for range g.plan.between(d.Resource, d.Subject.Object) {
		g.objects.Add(pairKey(d.Resource, d.Subject.Object), nil)
	}
}
