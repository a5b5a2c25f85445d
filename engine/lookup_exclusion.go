package engine

import (
	"errors"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// An exclusion can remove the very group that its base grants to, as when a company is suspended.
// The ordered scan then finds nothing, and the collection reads all members only to discard them.
// So the scan searches for the survivors: the subjects that the base reaches without entering a
// removed set. If they are few, it checks only these. Other subjects are denied whatever their
// caveats evaluate to, so their stored values are not evaluated.

const (
	survivorsAfter = 2048 // reads of the collection before the first search
	survivorsShare = 8    // a search gets one read in this many
	maxRemovedSets = 16   // that are read on the right of an exclusion, nearest first
)

// listSurvivors replaces the ids that remain to be checked, or schedules a longer search.
func (s *orderedScan) listSurvivors() {
	ids, reads, err := s.survivors(max(s.collected, survivorsAfter) / survivorsShare)
	s.bounding += reads
	if limit := (*LimitError)(nil); errors.As(err, &limit) {
		s.survivorsAt = 4 * s.collected
		return
	}
	if s.survivors = nil; err == nil {
		s.pending, s.exhausted, s.bounds = idsAfter(ids, s.to), true, nil
		s.bounding, s.spent = s.bounding+s.spent, 0
	}
}

// survivors returns a sorted superset of the subjects in a set.
func (w *walk) survivors(root node, maxReads int) (ids []string, reads int, err error) {
	if !w.engine.canSubtractSets(root.relation) {
		return nil, 0, errUnclear
	}
	search := w.engine.walk(w.ctx, w.subject)
	defer search.release()
	search.limits.Reads = maxReads
	d := &descent{
		walk: search, root: root, seen: map[node]uint8{}, found: map[string]certainty{},
		wild: wildcards(root.relation, w.subject.Type, w.subject.Relation), subtracts: true, metered: true,
	}
	if err := d.collect(); err != nil {
		return nil, search.reads, err
	}
	if _, everyone := d.found[Wildcard]; everyone {
		return nil, search.reads, errUnclear
	}
	return slices.Sorted(maps.Keys(d.found)), search.reads, nil
}

// canSubtractSets reports whether r depends on an exclusion, and the request alone decides its
// caveats. Otherwise a subject on both sides can be conditional, or an error to report.
func (e *Engine) canSubtractSets(r *schema.Relation) bool {
	below, excludes := []*schema.Relation{r}, false
	for i := 0; i < len(below); i++ {
		for _, a := range below[i].Allowed {
			if a.Caveat != nil && !e.decides(a.Caveat) {
				return false
			}
		}
		excludes = excludes || hasExclusion(below[i].Plan)
		eachDependency(below[i], func(dep, via *schema.Relation) {
			for _, r := range []*schema.Relation{dep, via} {
				if r != nil && !slices.Contains(below, r) {
					below = append(below, r)
				}
			}
		})
	}
	return excludes
}

// decides reports whether the request has valid values for all parameters of a caveat.
func (e *Engine) decides(c *schema.Caveat) bool {
	if slices.ContainsFunc(c.Params, func(p schema.Param) bool { return e.Context[p.Name] == nil }) {
		return false
	}
	_, _, err := e.Evaluate(c, nil)
	return err == nil
}

func hasExclusion(x schema.Expr) bool {
	switch x := x.(type) {
	case *schema.Union:
		return slices.ContainsFunc(x.Of, hasExclusion)
	case *schema.Intersection:
		return slices.ContainsFunc(x.Of, hasExclusion)
	case *schema.Exclusion:
		return true
	}
	return false
}

// difference collects the base of an exclusion, without the sets that its right side certainly
// includes. Another path may still need those, so the base gets a descent of its own.
func (d *descent) difference(x *schema.Exclusion, n node) error {
	if err := d.walk.count(); err != nil {
		return err
	}
	removed := &descent{walk: d.walk, seen: map[node]uint8{}, wild: d.wild, metered: true, exceptions: d}
	err := removed.expr(x.Minus, n, certain)
	for i := 0; err == nil && i < min(len(removed.queue), maxRemovedSets); i++ {
		if v := removed.queue[i]; v.level == certain {
			err = removed.members(v.node, certain)
		}
	}
	if err != nil {
		return err
	}
	maps.DeleteFunc(removed.seen, func(_ node, levels uint8) bool { return levels&(1<<certain) == 0 })
	base := &descent{walk: d.walk, seen: removed.seen, found: d.found, wild: d.wild, subtracts: true, metered: true, outer: d}
	if err := base.expr(x.Base, n, candidate); err != nil {
		return err
	}
	return base.drain()
}

// except reads an exclusion on the right of another: a - (b - c) is within (a - b) + c.
func (d *descent) except(x *schema.Exclusion, n node) error {
	if err := d.expr(x.Base, n, certain); err != nil {
		return err
	}
	return d.exceptions.expr(x.Minus, n, candidate)
}
