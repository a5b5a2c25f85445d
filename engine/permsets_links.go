package engine

import (
	"cmp"
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// step leads from a set to another one that is in it.
type step struct {
	rowSet
	state State
}

// then returns the path of two steps.
func (s step) then(next step) step {
	return step{rowSet{next.node, s.restriction.and(next.restriction)}, min(s.state, next.state)}
}

// steps are what a set names on its own object.
type steps struct {
	links     []step // sets that have all their members as rows of their own
	inherited []step // sets that lead on
	owns      bool   // it may have member rows
}

// links returns the sets that a followed set links to, each by its best way.
func (r *SetReader) links(followed node) (map[rowSet]State, error) {
	k := &r.Plan.kinds[followed.relation.Index]
	if k.flattened { // its members are all who are in it
		return nil, nil
	}
	if k.bare {
		if there, err := r.Mentioned(followed.object()); !there || err != nil {
			return nil, err
		}
	}
	out := map[rowSet]State{}
	seen := map[node]State{followed: Yes}
	for todo := []step{{rowSet{node: followed}, Yes}}; len(todo) > 0; todo = todo[1:] {
		at := todo[0]
		next, errSteps := r.stepsFrom(at.node)
		derived, err := r.derivedLinks(at.node)
		if err := cmp.Or(errSteps, err); err != nil {
			return nil, err
		}
		if at.node != followed && (next.owns || derived.overflow) {
			out[at.rowSet] = max(out[at.rowSet], at.state)
		}
		for s, state := range derived.links {
			out[s] = max(out[s], min(at.state, state))
		}
		for _, l := range next.links {
			if l.restriction == "" {
				out[l.rowSet] = max(out[l.rowSet], min(at.state, l.state))
			}
		}
		for _, p := range next.inherited {
			if p.restriction == "" && seen[p.node] < min(at.state, p.state) {
				seen[p.node] = min(at.state, p.state)
				todo = append(todo, at.then(p))
			}
		}
	}
	return out, nil
}

func (r *SetReader) stepsFrom(n node) (*steps, error) {
	if known := r.steps[n]; known != nil {
		return known, nil
	}
	s, err := r.ownShape(n)
	if err != nil {
		return nil, err
	}
	k := &r.Plan.kinds[n.relation.Index]
	out := &steps{owns: k.owns && (!k.restricted || r.Plan.hasMembers(&s))}
	if err := r.addSteps(out, &s, n.id, ""); err != nil {
		return nil, err
	}
	if k.inherited || k.restricted {
		r.keep(1 + len(out.links) + len(out.inherited))
		r.steps[n] = out
	}
	return out, nil
}

// hasMembers reports whether a set with a shape may have member rows.
func (p *SetPlan) hasMembers(s *shape) bool {
	for _, q := range s.relations {
		if slices.ContainsFunc(q.Allowed, func(a *schema.Allowed) bool { return a.Relation == nil && slices.Contains(p.subjects, a.Type) }) {
			return true
		}
	}
	return s.self || len(s.resolved) > 0 || slices.ContainsFunc(s.restricted, func(g restrictedShape) bool { return p.hasMembers(&g.shape) })
}

func (r *SetReader) addSteps(out *steps, s *shape, id string, under restriction) error {
	for _, q := range s.flattened {
		out.links = append(out.links, step{rowSet{node{q, id}, under}, Yes})
	}
	for _, q := range s.relations {
		for i, a := range q.Allowed {
			if err := r.follow(q, i, id, a.Relation, under, &out.links); err != nil {
				return err
			}
		}
	}
	for _, x := range s.arrows {
		for i, t := range x.Targets {
			to := &out.inherited
			if t != nil && r.Plan.kinds[t.Index].flattened {
				to = &out.links
			}
			if err := r.follow(x.Left, i, id, t, under, to); err != nil {
				return err
			}
		}
	}
	for _, g := range s.restricted {
		if err := r.addSteps(out, &g.shape, id, g.restriction.and(under)); err != nil {
			return err
		}
	}
	return nil
}

// follow adds the target of every subject of one kind in a relation.
func (r *SetReader) follow(q *schema.Relation, kind int, id string, target *schema.Relation, under restriction, to *[]step) error {
	if target == nil || !firstOfKind(q.Allowed, kind) || !r.Plan.reachable(target) {
		return nil
	}
	w := r.anyone()
	return w.each(q, id, q.Allowed[kind], func(held value, subject string) (bool, error) {
		a, err := w.answer(held)
		if err != nil && !r.noAnswer(err) {
			return true, err
		}
		if a.State != No {
			*to = append(*to, step{rowSet{node{target, subject}, under}, a.State})
		}
		return false, nil
	})
}
