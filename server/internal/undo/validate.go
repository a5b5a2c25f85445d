package undo

import (
	"context"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/store"
)

// validate refuses a plan that the store would reject halfway.
func (p *Plan) validate(ctx context.Context, src Source) error {
	now := p.config.Now()
	for group := range p.resources(now) {
		var written []engine.Relationship
		for _, e := range group {
			if u := e.update(e.next(now)); u.Op != store.Delete {
				if err := p.config.Validate(u.Relationship); err != nil {
					return refuse("the schema no longer allows %s: %v; restore the schema first, or undo the rest with a filter", e.key, err)
				}
				written = append(written, u.Relationship)
			}
		}
		if err := p.checkConstraints(ctx, src, group[0].key.Resource, written, now); err != nil {
			return err
		}
		if err := p.config.Pause(ctx); err != nil {
			return err
		}
	}
	return nil
}

// checkConstraints checks the state of a resource after the undo.
func (p *Plan) checkConstraints(ctx context.Context, src Source, resource engine.Object, written []engine.Relationship, now time.Time) (refusal error) {
	t := p.config.Schema.Type(resource.Type)
	if t == nil || len(t.Constraints) == 0 {
		return nil
	}
	result := written
	for r, err := range src.Relationships(ctx, store.Filter{ResourceType: resource.Type, ResourceID: resource.ID}, nil) {
		if err != nil {
			return err
		}
		if e := p.byKey[r.Key()]; e == nil || !e.next(now).writes() {
			result = append(result, r)
		}
	}
	slices.SortFunc(result, engine.Relationship.Compare)
	judge := engine.ConstraintJudge{
		Constraints: func(t *schema.Type) []*schema.Constraint { return t.Constraints },
		Violated: func(v engine.Violation) {
			refusal = refuse("the undo would violate constraint %q of %s; also select the later changes to that resource, or correct it first", v.Constraint.Name, resource)
		},
	}
	for _, r := range result {
		judge.Add(t, r)
	}
	judge.Done()
	return refusal
}
