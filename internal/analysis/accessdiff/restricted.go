package accessdiff

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
)

// Sets pay off when many resources and subjects share them. A comparison for one subject asks
// the engine first, which reads only the smaller side of a tenant guard. For one resource, its
// lookups race the sets (race.go).
//
// After any error, the sets are evaluated instead: a lookup names only its first result without an
// answer, and cannot continue beyond a limit. The differences are the same either way, except
// where a subject has no access on either side and its check reaches the depth limit.

// lookupContext ends after half of the remaining time, so that slow lookups cannot keep a call
// from advancing its cursor.
func lookupContext(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, time.Until(deadline)/2)
}

// defines reports whether a side has a target's permission and kind of subjects. If not, it denies them all.
func (r *run) defines(side int, t *target) bool {
	s := r.sides[side].Schema
	k := t.kind
	return t.formulas[side] != nil && s.Type(k.Type) != nil && (k.Relation == "" || s.Relation(k.Type, k.relations[side]) != nil)
}

// subjectOn returns a subject under the names of a side.
func (k *subjectKind) subjectOn(side int, id string) engine.Subject {
	return Name{k.Type, k.relations[side]}.subject(id)
}

// findAccessible fills r.accessible, if one subject is selected.
func (r *run) findAccessible(targets [][]target, resume engine.Object) {
	if r.Subject.ID == "" || r.Resource.ID != "" {
		return
	}
	r.accessible = map[string][]string{}
	reached := map[string]int{}
	for o := range r.reached {
		reached[o.Type]++
	}
	available := r.maxBytes() / 4
	for _, ofType := range targets {
		typeName := ofType[0].Type
		if typeName < resume.Type || (r.reached != nil && reached[typeName] == 0) {
			continue
		}
		// A lookup would also find what the subject may do in other tenants.
		if r.Within != nil || (r.reached != nil && reached[typeName] <= r.MaxChecked) {
			r.accessible[typeName], _ = r.resourceSources(typeName)
			continue
		}
		s := resourceSearch{run: r, ids: map[string]bool{}, available: available, alternative: reached[typeName]}
		if typeName == resume.Type {
			s.from = resume.ID
		}
		if s.addAll(ofType) {
			r.accessible[typeName] = slices.Sorted(maps.Keys(s.ids))
			available = s.available
		}
	}
}

// resourceSearch collects the resources of one type to which the selected subject has access.
type resourceSearch struct {
	*run
	from        string
	ids         map[string]bool
	available   int64 // bytes
	alternative int   // the resources above the change; 0 if they are unknown
}

// addAll reports whether it has found them all.
func (s *resourceSearch) addAll(targets []target) bool {
	for i := range targets {
		for side := range s.sides {
			if s.defines(side, &targets[i]) && !s.add(side, &targets[i]) {
				return false
			}
		}
	}
	return true
}

func (s *resourceSearch) add(side int, t *target) bool {
	e := *s.sides[side]
	if s.alternative > 0 { // a small write must stay cheap for a subject with access to everything
		e.Limits.Candidates = s.alternative
		e.Limits.Reads = s.alternative * len(e.Schema.Relations())
	}
	for found, err := range e.LookupResources(s.lookups, t.Type, t.names[side], t.kind.subjectOn(side, s.Subject.ID), s.from) {
		if !s.continues(err) {
			return false
		}
		if s.ids[found.ID] || (s.reached != nil && !s.reached[engine.Object{Type: t.Type, ID: found.ID}]) {
			continue
		}
		s.ids[found.ID] = true
		s.available -= int64(entryBytes + len(found.ID))
		if s.available < 0 {
			return false
		}
	}
	return true
}

// continues counts a result of a lookup as a step, and reports whether to use it.
func (r *run) continues(err error) bool {
	r.fail(r.step())
	return err == nil && r.err == nil && r.lookups.Err() == nil
}

// askEngine returns the outcomes of one selected subject, or false if the sets have to be evaluated.
func (q *question) askEngine() (sides [2]partition, ok bool) {
	_, narrowed := q.accessible[q.target.Type]
	if q.Subject.ID == "" || (!narrowed && q.run.Resource.ID == "") {
		return sides, false
	}
	return q.askBothSides(q.target, q.checkSubject)
}

// askBothSides returns the outcomes on both sides, or false if one of them has no answer.
func (r *run) askBothSides(t *target, ask func(t *target, side int) (partition, bool)) (sides [2]partition, ok bool) {
	for side := range sides {
		if !r.defines(side, t) {
			sides[side][engine.No] = everybody
			continue
		}
		sides[side], ok = ask(t, side)
		if !ok {
			return sides, false
		}
	}
	return sides, true
}

func (q *question) checkSubject(t *target, side int) (p partition, ok bool) {
	answer, err := q.sides[side].Check(q.ctx, q.Change.Resource, t.names[side], t.kind.subjectOn(side, q.Subject.ID))
	q.fail(q.step())
	p[answer.State] = t.kind.selected
	return p, err == nil
}
