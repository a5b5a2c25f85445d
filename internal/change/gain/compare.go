package gain

import (
	"context"
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
	"github.com/pemba-authz/pemba/schema"
)

// maxListed is the size up to which a delete is held in memory, and evaluated on the graph index.
const maxListed = 50_000

// maxChecked is the number of resources up to which checks of a person cost less than a lookup, which
// follows a wildcard into all tenants.
const maxChecked = 64

// StrangerID stands for the subjects that no relationship names.
const StrangerID = "=_=00stranger"

var errStop = errors.New("the comparison has its result")

// comparison is one review of a delete.
type comparison struct {
	*Delete
	kept map[engine.Relationship]keptBan // by key; these are not deleted

	// revoked are keys that must not be kept, because they also grant. Both sides of a comparison lack them.
	revoked []engine.Relationship

	matches, restrictions int // of the delete, without expired ones

	listed   []engine.Relationship // the keys of the delete, unless streamed
	streamed bool
	personal bool // no restriction of the delete affects anybody but its Subject
}

// restart returns a copy that keeps nothing.
func (c *comparison) restart() *comparison {
	fresh := *c
	fresh.kept = map[engine.Relationship]keptBan{}
	fresh.revoked = slices.Clone(c.revoked)
	return &fresh
}

func (c *comparison) list(r engine.Relationship) {
	if len(c.listed) == maxListed {
		c.streamed = true
		c.listed = nil
	}
	if !c.streamed {
		c.listed = append(c.listed, r.Key())
	}
}

// changed yields the keys of the delete, including the kept ones.
func (c *comparison) changed(yield func(engine.Relationship, error) bool) {
	if c.streamed {
		c.All(func(r engine.Relationship, err error) bool { return yield(r.Key(), err) })
		return
	}
	for _, r := range c.listed {
		if !yield(r, nil) {
			return
		}
	}
}

// engine evaluates the stored state. An overlay bypasses the result cache, which a comparison would flood.
func (c *comparison) engine(s *schema.Schema) engine.Engine {
	e := c.Engine
	e.Schema = s
	e.Reader = engine.Overlay(c.Snap, nil)
	if len(c.revoked) > 0 {
		e.Reader = engine.WithoutKeys(e.Reader, c.revoked)
	}
	return e
}

// after evaluates the state after the delete, except for some relationships.
func (c *comparison) after(s *schema.Schema, kept map[engine.Relationship]keptBan) engine.Engine {
	isKept := func(key engine.Relationship) bool {
		_, ok := kept[key]
		return ok
	}
	e := c.engine(s)
	if c.streamed {
		e.Reader = engine.Without(e.Reader, func(key engine.Relationship) bool { return c.Has(key) && !isKept(key) })
	} else {
		e.Reader = engine.WithoutKeys(e.Reader, slices.DeleteFunc(slices.Clone(c.listed), isKept))
	}
	return e
}

// eachGain visits the gains of the delete without the relationships that were kept before the call.
func (c *comparison) eachGain(ctx context.Context, visit func(Gain) error) error {
	kept := c.keptNow()
	for _, m := range c.Rules.models() {
		err := c.compareUnder(ctx, &m, kept, func(g Gain, certain bool) error {
			if certain {
				return visit(g)
			}
			lifted, err := c.lifted(ctx, g)
			if len(lifted) == 0 { // the condition has only lost a grant
				return err
			}
			return visit(g)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// firstGain returns nil if nobody gains.
func (c *comparison) firstGain(ctx context.Context) (first *Gain, _ error) {
	err := c.eachGain(ctx, func(g Gain) error {
		first = &g
		return errStop
	})
	if first != nil {
		return first, nil
	}
	return nil, err
}

// compareUnder is run for the delete under one model.
func (c *comparison) compareUnder(ctx context.Context, m *model, kept map[engine.Relationship]keptBan, visit func(g Gain, certain bool) error) error {
	resources := []engine.Object{{}} // the zero object selects all
	if c.personal && !c.streamed {
		few, err := c.candidates(ctx, m, kept)
		switch {
		case errors.Is(err, errTooMany):
		case err != nil || len(few) == 0:
			return err
		default:
			resources = few
		}
	}
	diff := accessdiff.Comparison{Before: c.engine(m.schema), After: c.after(m.schema, kept), Changed: c.listed, Permissions: m.compared}
	if c.streamed {
		diff.Streamed = c.changed
	}
	if c.personal {
		diff.Subject = c.Subject
	}
	for _, o := range resources {
		diff.Resource = o
		if err := c.run(ctx, diff, visit); err != nil {
			return err
		}
	}
	return nil
}

// run visits the gains of a comparison in its Permissions.
// A gain is uncertain if the check is conditional on both sides, or had no result before.
func (c *comparison) run(ctx context.Context, diff accessdiff.Comparison, visit func(g Gain, certain bool) error) error {
	s := diff.Before.Schema
	lacksSubject := diff.Subject.Type != "" && s.Type(diff.Subject.Type) == nil // an earlier model
	if len(diff.Permissions) == 0 || lacksSubject {
		return nil
	}
	diff.Indexes = []engine.Enumerator{c.Snap}
	diff.Scratch = c.Scratch
	diff.MaxChecked = maxChecked
	defer diff.Close()
	return diff.Run(ctx, engine.Object{}, func(_ engine.Object, changes []accessdiff.Change) error {
		for i := range changes {
			for d := range changes[i].All() {
				if d.Kind == accessdiff.Lost || d.After.Err != nil || d.After.State == engine.No {
					continue
				}
				g := Gain{Resource: d.Resource, Permission: d.Permission, Subject: d.Subject.Object, schema: s}
				if err := visit(g, d.Kind == accessdiff.Gained); err != nil {
					return err
				}
			}
		}
		return ctx.Err()
	})
}

// lifted repeats the check of a gain after the delete. Unless that denies, it returns the deleted
// restrictions that the check has looked for. Without any, it allows no more than before the delete.
func (c *comparison) lifted(ctx context.Context, g Gain) ([]engine.Relationship, error) {
	var sought []engine.Relationship
	seen := map[engine.Relationship]bool{}
	e := c.engine(g.schema)
	e.Reader = engine.Without(e.Reader, func(key engine.Relationship) bool {
		if _, kept := c.kept[key]; kept || !c.Has(key) {
			return false
		}
		if c.Rules.Restricts(&key) && !seen[key] && !slices.Contains(c.revoked, key) {
			seen[key] = true
			sought = append(sought, key)
		}
		return true
	})
	subject := engine.Subject{Object: g.Subject}
	if subject.IsWildcard() {
		subject.ID = StrangerID
	}
	answer, err := e.Check(ctx, g.Resource, g.Permission, subject)
	switch {
	case engine.Unanswerable(err):
		return nil, nil
	case err != nil || answer.State == engine.No:
		return nil, err
	}
	var stored []engine.Relationship
	for _, r := range sought {
		trait, exists, err := c.Snap.Find(r.Resource, r.Relation, r.Subject)
		if err != nil {
			return nil, err
		}
		if exists && trait.Alive(e.Now) {
			r.Trait = trait
			stored = append(stored, r)
		}
	}
	return stored, nil
}
