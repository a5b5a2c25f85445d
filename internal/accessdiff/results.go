package accessdiff

import (
	"cmp"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
)

// CheckedAs returns the subject to check for that of a difference. For the wildcard, it has
// an id that no relationship can name.
func CheckedAs(subject engine.Object) engine.Subject {
	if subject.ID == engine.Wildcard {
		subject.ID = "(anybody else)"
	}
	return engine.Subject{Object: subject}
}

func (r *run) compareResource(o engine.Object, targets []target) ([]Difference, error) {
	if r.weight > mostWeight {
		clear(r.vertices)
		r.weight = 0
	}
	var found []Difference
	for _, t := range targets {
		q := question{run: r, target: t, resource: o, found: found}
		if err := q.compare(); err != nil {
			return nil, err
		}
		found = q.found
	}
	if len(found) > 0 && r.reached == nil && r.Resource.ID == "" {
		if ok, err := r.exists(o); !ok {
			return nil, err
		}
	}
	return found, r.step()
}

// question compares one permission of one resource.
type question struct {
	*run
	target   target
	resource engine.Object
	suspects map[engine.Object]bool // read when first needed
	found    []Difference
}

// results are those of both sides, by subject id.
type results map[string][2]Result

func (q *question) key(p purpose) vertexKey { return vertexKey{p, q.resource, q.target.names} }

func (q *question) compare() error {
	change, err := q.summarize(q.key(forChanges))
	if err != nil || !change.changed && !q.target.reachDiffers {
		return err
	}
	shape, err := q.summarize(q.key(forHeight))
	if err != nil {
		return err
	}
	// A cycle or the depth limit can also take the result from a subject that is no suspect.
	fragile := q.target.unstratified || shape.height > cmp.Or(q.Before.Limits.Depth, engine.DefaultDepth)
	for _, subjectType := range q.target.subjectTypes {
		var all results
		switch {
		case q.Subject.ID != "":
			all, err = q.check(subjectType, []engine.Object{q.Subject})
		case fragile || slices.Contains(change.subjects, wildcard(subjectType)):
			all, err = q.checkEverybody(subjectType)
		case change.many:
			all, err = q.lookUp(subjectType)
		default:
			all, err = q.check(subjectType, change.subjects)
		}
		if err != nil {
			return err
		}
		if err := q.report(subjectType, all); err != nil {
			return err
		}
	}
	return nil
}

func wildcard(subjectType string) engine.Object {
	return engine.Object{Type: subjectType, ID: engine.Wildcard}
}

// defined reports whether a side can be asked. If not, it denies.
func (q *question) defined(side int, subjectType string) bool {
	s := q.sides[side].Schema
	return s.Type(subjectType) != nil && s.Relation(q.resource.Type, q.target.names[side]) != nil
}

// check checks those of the subjects that have the type.
func (q *question) check(subjectType string, subjects []engine.Object) (results, error) {
	all := results{}
	for _, s := range subjects {
		if s.Type != subjectType {
			continue
		}
		var pair [2]Result
		for side, e := range q.sides {
			if !q.defined(side, subjectType) {
				continue
			}
			answer, err := e.Check(q.ctx, q.resource, q.target.names[side], CheckedAs(s))
			if err != nil && !engine.Unanswerable(err) {
				return nil, err
			}
			pair[side] = Result{answer.State, err}
		}
		all[s.ID] = pair
		if err := q.step(); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (q *question) checkEverybody(subjectType string) (results, error) {
	named, err := q.allSubjects(q.key(forMembers))
	if err != nil {
		return nil, err
	}
	named[wildcard(subjectType)] = true
	return q.check(subjectType, slices.Collect(maps.Keys(named)))
}

// lookUp merges two lookups. It leaves wildcards and failures to checks, because a lookup does
// not name every subject that these concern.
func (q *question) lookUp(subjectType string) (results, error) {
	all := results{}
	for side, e := range q.sides {
		if !q.defined(side, subjectType) {
			continue
		}
		for s, err := range e.LookupSubjects(q.ctx, q.resource, q.target.names[side], subjectType, "", "") {
			if s.ID == engine.Wildcard || err != nil && engine.Unanswerable(err) {
				return q.checkEverybody(subjectType)
			}
			if err := cmp.Or(err, q.step()); err != nil {
				return nil, err
			}
			pair := all[s.ID]
			pair[side].State = s.State
			if all[s.ID] = pair; pair[before].State == engine.Yes && pair[after].State == engine.Yes {
				delete(all, s.ID)
			}
		}
	}
	return all, nil
}

// report adds the differences among the results, the wildcard's first.
func (q *question) report(subjectType string, all results) error {
	everybody, first := all[engine.Wildcard], len(q.found)
	if err := q.classify(wildcard(subjectType), everybody); err != nil {
		return err
	}
	general := len(q.found) > first
	delete(all, engine.Wildcard)
	for _, id := range slices.Sorted(maps.Keys(all)) {
		pair := all[id]
		if general {
			if pair[before].equal(everybody[before]) && pair[after].equal(everybody[after]) {
				continue
			}
			q.found[first].Exceptions = append(q.found[first].Exceptions, id)
		}
		if err := q.classify(engine.Object{Type: subjectType, ID: id}, pair); err != nil {
			return err
		}
	}
	return nil
}

// classify adds a difference if the results make one.
func (q *question) classify(subject engine.Object, pair [2]Result) (err error) {
	d := Difference{Kind: Unsure, Resource: q.resource, Permission: q.target.Relation, Subject: subject, Before: pair[before], After: pair[after]}
	switch {
	case d.Before.equal(d.After):
		if d.Before.Err == nil && d.Before.State != engine.Conditional {
			return nil
		}
		if q.suspects == nil {
			q.suspects, err = q.allSubjects(q.key(forChanges))
		}
		if !q.suspects[subject] && !q.suspects[wildcard(subject.Type)] {
			return err
		}
	case d.Before.Err != nil || d.After.Err != nil:
	case d.Before.State < d.After.State:
		d.Kind = Gained
	default:
		d.Kind = Lost
	}
	q.found = append(q.found, d)
	return nil
}
