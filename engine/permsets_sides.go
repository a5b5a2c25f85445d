package engine

import (
	"cmp"
	"errors"

	"github.com/pemba-authz/pemba/schema"
)

// The members of a restricted shape are among the subjects of each of its sides: the shape itself, and
// every union that its restriction requires. As in a lookup without the graph (lookup_walk_race.go), the
// sides race with growing budgets, and only the subjects of the first that finishes are checked.
// The sides are on different objects, so they cannot be the operands of one lookup.

// side lists subjects. Unless limit is 0, it returns errTooMany instead of more than so many.
type side func(limit int) (map[string]certainty, error)

// smallestSide returns the subjects that may be members of a restricted shape, or exceptions to its
// wildcard. The caller must not change them.
func (r *SetReader) smallestSide(n node, g *restrictedShape, t *schema.Type, limit int) (map[string]certainty, error) {
	sides := []side{func(limit int) (map[string]certainty, error) { return r.grantedSide(n, g, t, limit) }}
	for _, clause := range g.restriction.clauses(requires) {
		sides = append(sides, func(limit int) (map[string]certainty, error) { return r.requiredSide(clause, t, limit) })
	}
	const growth = 4
	maxBudget := cmp.Or(limit, r.Engine.Limits.withDefaults().Candidates)
	for budget := max(r.Engine.thresholds().MaxOneByOne, 1); len(sides) > 0; budget *= growth {
		last := len(sides) == 1 || budget >= maxBudget
		if last {
			budget = limit
		}
		var unfinished []side
		for _, list := range sides {
			named, err := list(budget)
			switch {
			case errors.Is(err, errTooMany):
				unfinished = append(unfinished, list)
			case err != nil:
				return nil, err
			case named[Wildcard] == absent:
				return named, nil
			}
		}
		if last && len(unfinished) > 0 {
			return nil, errTooMany
		}
		sides = unfinished
	}
	return r.allSides(n, g, t, limit)
}

// grantedSide lists the shape without its restriction. Of a set that is split by bans, all subtrees share
// the members whom some ban lists, so these are selected only once.
func (r *SetReader) grantedSide(n node, g *restrictedShape, t *schema.Type, limit int) (map[string]certainty, error) {
	clauses := g.restriction.clauses(requiresListed)
	if len(clauses) == 0 {
		return r.named(n, &g.shape, t, limit)
	}
	key := listedKey{rowSet{n, restriction(clauses[0])}, t}
	if known, ok := r.listedMembers[key]; ok {
		if limit > 0 && len(known) > limit {
			return nil, errTooMany
		}
		return known, nil
	}
	named, err := r.named(n, &g.shape, t, limit)
	if err != nil {
		return nil, err
	}
	listed := map[string]certainty{}
	for id := range named {
		state, err := r.passes(key.restriction, Subject{Object: Object{t.Name, id}})
		if err != nil {
			return nil, err
		}
		if state != No {
			listed[id] = candidate
		}
	}
	r.keep(1 + len(listed))
	r.listedMembers[key] = listed
	return listed, nil
}

// listedKey identifies the subjects of one type in a set with only a requiresListed clause.
type listedKey struct {
	rowSet
	subjects *schema.Type
}

// requiredSide lists the union of a clause. One without an answer may hold anybody.
func (r *SetReader) requiredSide(clause string, t *schema.Type, limit int) (map[string]certainty, error) {
	unanswered := r.Unanswered
	named := map[string]certainty{}
	err := r.addCandidates(named, operandsOf(clause, r.Plan.schema), t, limit)
	if r.Unanswered > unanswered {
		named[Wildcard] = candidate
	}
	return named, err
}

// allSides is for a shape whose sides all have the wildcard, so that any may name an exception.
func (r *SetReader) allSides(n node, g *restrictedShape, t *schema.Type, limit int) (map[string]certainty, error) {
	named, err := r.named(n, &g.shape, t, limit)
	if err != nil {
		return nil, err
	}
	return named, r.addCandidates(named, g.restriction.sets(r.Plan.schema), t, limit)
}

func (r *SetReader) addCandidates(to map[string]certainty, sets []node, t *schema.Type, limit int) error {
	for _, set := range sets {
		err := r.eachCandidate(operation{nil, set.relation}, set.id, t, limit, func(id string, _ certainty) error {
			to[id] = candidate
			if limit > 0 && len(to) > limit {
				return errTooMany
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
