package backend

import (
	"context"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
)

// Contextual has the relationships that hold for one request. A nil *Contextual has none.
type Contextual struct {
	Relationships []engine.Relationship

	usedContext bool // see engine.Engine.AddContextual
	logged      bool // a record of the decision log lists them
}

// ToContextual converts the contextual relationships of a request.
func (s *Backend) ToContextual(messages []*v1.Relationship) (*Contextual, error) {
	if len(messages) == 0 {
		return nil, nil
	}
	if len(messages) > s.Limits.Contextual {
		return nil, apiconv.Oversized("the request has %d contextual relationships; at most %d are allowed (--max-contextual-relationships)", len(messages), s.Limits.Contextual)
	}
	c := &Contextual{Relationships: make([]engine.Relationship, len(messages))}
	for i, m := range messages {
		var err error
		c.Relationships[i], err = apiconv.ToRelationship(m)
		if err != nil {
			return nil, fmt.Errorf("contextual relationship %d: %w", i, err)
		}
	}
	return c, nil
}

// AddContextual validates relationships against the view's schema, and makes them hold in its
// Engine. The engine then neither reads nor fills the result cache.
func (a *ReadView) AddContextual(ctx context.Context, c *Contextual) error {
	if c == nil {
		return nil
	}
	for i := range c.Relationships {
		r := &c.Relationships[i]
		if i > 0 && sameKind(r, &c.Relationships[i-1]) {
			continue
		}
		err := engine.Validate(a.Engine.Schema, *r)
		if err == nil && r.Trait != nil {
			err = checkRounded(ctx, a.Engine.Schema, r.Trait.Caveat, r.Trait.Context)
		}
		if err != nil {
			return fmt.Errorf("contextual relationship %d: %w", i, err)
		}
	}
	a.Contextual = c
	var err error
	c.usedContext, err = a.Engine.AddContextual(c.Relationships)
	return err
}

// sameKind reports whether a schema allows either both relationships or neither.
func sameKind(a, b *engine.Relationship) bool {
	return a.Trait == nil && b.Trait == nil && a.Resource.Type == b.Resource.Type && a.Relation == b.Relation &&
		a.Subject.Type == b.Subject.Type && a.Subject.Relation == b.Subject.Relation && a.Subject.IsWildcard() == b.Subject.IsWildcard()
}

// SetContext replaces the caveat context of the view's Engine.
func (a *ReadView) SetContext(values map[string]any) error {
	a.Engine.Context = values
	if a.Contextual == nil || !a.Contextual.usedContext {
		return nil
	}
	a.Engine.Reader = a.Snap
	_, err := a.Engine.AddContextual(a.Contextual.Relationships)
	return err
}

// Record adds the relationships to a record of the decision log. Only the first record of a
// request lists them, because a bulk check would repeat them thousands of times.
func (c *Contextual) Record(r *decisionlog.Record) {
	if c == nil {
		return
	}
	r.ContextualCount = len(c.Relationships)
	if !c.logged {
		r.Contextual = c.Relationships
		c.logged = true
	}
}
