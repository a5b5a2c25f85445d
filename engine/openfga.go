package engine

import (
	"errors"

	"github.com/pemba-authz/pemba/schema"
)

// What Engine.OpenFGA changes.

// checkSubject refuses the wildcard as the subject of a question, except by OpenFGA's rules.
func (e *Engine) checkSubject(subject Subject) error {
	if subject.IsWildcard() && !e.OpenFGA {
		return ErrWildcardSubject
	}
	return nil
}

// Conforms reports whether a relation allows a subject with this trait.
func Conforms(r *schema.Relation, subject *Subject, t *Trait) bool {
	for _, a := range r.Allowed {
		switch {
		case a.Wildcard != subject.IsWildcard() || a.Type.Name != subject.Type:
		case a.Relation == nil && subject.Relation != "", a.Relation != nil && a.Relation.Name != subject.Relation:
		case t == nil && a.Caveat == nil:
			return true
		case t != nil && a.Caveat != nil && a.Caveat.Name == t.Caveat:
			return len(t.Context) == 0 || a.Caveat.Program.CheckContext(t.Context, true) == nil
		}
	}
	return false
}

// plainly reports whether a stored relationship holds without a closer look by held.
func (w *walk) plainly(t *Trait, r *schema.Relation, subject *Subject) bool {
	return t == nil && (!w.engine.OpenFGA || Conforms(r, subject, nil))
}

// paradox is the failure of an exclusion whose right side leads back to it. That side counts
// as unknown, and an answer that depends on it is "no". If the exclusion counted as false
// instead, a second exclusion around it would grant.
var paradox = &failure{cause: errors.New("the right side of this exclusion is cyclic, so it does not grant access")}

// leadsBack reports whether relationships lead from the right side of an exclusion back to
// the set that it belongs to.
func (w *walk) leadsBack(x *schema.Exclusion, n node) (bool, error) {
	record := w.record
	w.record = nil // these reads are not part of the explanation
	defer func() { w.record = record }()
	g := w.ground
	if g == nil {
		g = &ground{walk: w, index: map[node]int{}}
	}
	w.ground = nil // an error leaves the graph incomplete
	own, side := g.add(n), len(g.sets)
	g.sets = append(g.sets, vertex{node: n})
	if err := g.expr(side, x.Minus, true); err != nil {
		return false, err
	}
	edges := g.sets[side].edges
	for _, e := range edges { // the right side is usually much smaller than the base
		if to := &g.sets[e.to]; to.number == 0 {
			if err := g.explore(to.node); err != nil {
				return false, err
			}
		}
	}
	w.ground = g
	for _, e := range edges {
		if g.sets[e.to].component == g.sets[own].component {
			return true, nil
		}
	}
	return false, nil
}
