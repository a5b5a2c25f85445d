// Package importgate orders relationships so that an import can be split into
// transactions: those that a resource's at_least_one constraints require come first and
// together, wherever they are in the input.
package importgate

import (
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// MaxHeld is the number of waiting relationships above which an import must stop waiting.
const MaxHeld = 1_000_000

// Unsatisfied returns those of a resource's constraints that stored data does not satisfy.
type Unsatisfied func(*schema.Type, engine.Object, []*schema.Constraint) ([]*schema.Constraint, error)

// Gate holds back the relationships of a resource until the required ones have arrived.
type Gate struct {
	schema      *schema.Schema
	unsatisfied Unsatisfied
	resources   map[engine.Object]*waiting // of types with such constraints
	order       []engine.Object            // by their first relationship
	held        int
	single      [1]engine.Relationship // saves an allocation for each group of one
}

// waiting is a resource. Its relationships wait while a constraint is missing one.
type waiting struct {
	missing        []*schema.Constraint
	together, rest []engine.Relationship
}

// New returns a gate. If unsatisfied is nil, it assumes that nothing is stored.
func New(s *schema.Schema, unsatisfied Unsatisfied) *Gate {
	return &Gate{schema: s, unsatisfied: unsatisfied, resources: map[engine.Object]*waiting{}}
}

// Admit adds a relationship, and returns those that can be written now: first those that
// must be in one transaction, then the rest. They are valid until the next call.
func (g *Gate) Admit(r engine.Relationship) (together, rest []engine.Relationship, err error) {
	g.single[0] = r
	w := g.resources[r.Resource]
	if w == nil {
		t := g.schema.Type(r.Resource.Type)
		missing := required(t)
		if len(missing) == 0 {
			return g.single[:], nil, nil
		}
		if g.unsatisfied != nil {
			if missing, err = g.unsatisfied(t, r.Resource, missing); err != nil {
				return nil, nil, err
			}
		}
		w = &waiting{missing: missing}
		g.resources[r.Resource] = w
		g.order = append(g.order, r.Resource)
	}
	before := len(w.missing)
	if before == 0 {
		return g.single[:], nil, nil
	}
	g.held++
	w.missing = slices.DeleteFunc(w.missing, func(c *schema.Constraint) bool { return c.Relations[0].Name == r.Relation })
	if len(w.missing) < before {
		w.together = append(w.together, r)
	} else {
		w.rest = append(w.rest, r)
	}
	if len(w.missing) == 0 {
		together, rest = g.release(w)
	}
	return together, rest, nil
}

// Held returns the number of waiting relationships.
func (g *Gate) Held() int { return g.held }

// Waiting yields each waiting resource and its first unsatisfied constraint, in input order.
func (g *Gate) Waiting(yield func(engine.Object, *schema.Constraint) bool) {
	for _, resource := range g.order {
		if w := g.resources[resource]; len(w.missing) > 0 && !yield(resource, w.missing[0]) {
			return
		}
	}
}

func (g *Gate) release(w *waiting) (together, rest []engine.Relationship) {
	together = w.together
	rest = w.rest
	g.held -= len(together) + len(rest)
	*w = waiting{}
	return together, rest
}

func required(t *schema.Type) []*schema.Constraint {
	if t == nil {
		return nil
	}
	var all []*schema.Constraint
	for _, c := range t.Constraints {
		if c.Kind == schema.AtLeastOne {
			all = append(all, c)
		}
	}
	return all
}
