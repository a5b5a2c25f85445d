package store

import (
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// gate holds back the relationships of a resource until those have arrived that its
// at_least_one constraints require.
type gate struct {
	sn        *Snapshot
	schema    *schema.Schema
	resources map[engine.Object]*waiting // of types with such constraints
	empty     map[*schema.Type]*gaps     // by type, because most imported resources are new
	held      int                        // number of relationships that wait
}

// waiting is a resource. Its relationships wait while constraints are missing one.
type waiting struct {
	missing  []*schema.Constraint
	together []engine.Relationship // relationships that the constraints needed
	rest     []engine.Relationship
}

func newGate(sn *Snapshot, s *schema.Schema) *gate {
	return &gate{sn: sn, schema: s, resources: map[engine.Object]*waiting{}, empty: map[*schema.Type]*gaps{}}
}

// admit adds a relationship, and returns those that can be written now: first those
// that must be in one transaction, then the rest.
func (g *gate) admit(r engine.Relationship) (together, rest []engine.Relationship, err error) {
	t := g.schema.Type(r.Resource.Type)
	if t == nil || !slices.ContainsFunc(t.Constraints, demanding) {
		return []engine.Relationship{r}, nil, nil
	}
	w := g.resources[r.Resource]
	if w == nil {
		if w, err = g.newWaiting(t, r.Resource); err != nil {
			return nil, nil, err
		}
		g.resources[r.Resource] = w
	}
	if len(w.missing) == 0 {
		return []engine.Relationship{r}, nil, nil
	}
	before := len(w.missing)
	w.missing = slices.DeleteFunc(w.missing, func(c *schema.Constraint) bool { return c.Relations[0].Name == r.Relation })
	g.held++
	if len(w.missing) < before {
		w.together = append(w.together, r)
	} else {
		w.rest = append(w.rest, r)
	}
	if len(w.missing) == 0 {
		together, rest = w.together, w.rest
		g.held -= len(together) + len(rest)
		w.together, w.rest = nil, nil
	}
	if g.held > maxImportHeld {
		err = fmt.Errorf("%d relationships wait for others that constraints require; import those first: %w", g.held, g.leftover())
	}
	return together, rest, err
}

func demanding(c *schema.Constraint) bool { return c.Kind == schema.AtLeastOne }

// newWaiting finds the constraints that a resource does not satisfy yet.
func (g *gate) newWaiting(t *schema.Type, resource engine.Object) (*waiting, error) {
	w := &waiting{}
	free := g.free(t, resource)
	for _, c := range t.Constraints {
		if !demanding(c) {
			continue
		}
		if free {
			w.missing = append(w.missing, c)
			continue
		}
		s, err := g.sn.view.scan(setPrefix(nil, resource, c.Relations[0].Name))
		if err != nil {
			return nil, err
		}
		s.seek(nil)
		if !s.valid() {
			w.missing = append(w.missing, c)
		}
		s.close()
	}
	return w, nil
}

// free reports whether it is known that a resource has no stored relationships.
func (g *gate) free(t *schema.Type, resource engine.Object) bool {
	gaps := g.empty[t]
	if gaps == nil {
		gaps = g.sn.db.backend.gaps(g.sn.rev, gapsWorth)
		g.empty[t] = gaps
	}
	defer gaps.close() // otherwise it would keep files from being removed while the import goes on
	return gaps.freePrefix(resourcePrefix(nil, resource))
}

// leftover returns an error for the first resource that still waits, nil if there
// is none.
func (g *gate) leftover() error {
	var first *ConstraintError
	for resource, w := range g.resources {
		if len(w.missing) == 0 {
			continue
		}
		if first == nil || resource.String() < first.Resource.String() {
			first = newConstraintError(w.missing[0], resource, nil)
		}
	}
	if first == nil {
		return nil
	}
	return first
}
