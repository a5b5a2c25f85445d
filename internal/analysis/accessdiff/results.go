package accessdiff

import (
	"cmp"

	"github.com/pemba-authz/pemba/engine"
)

// CheckedAs returns the subject to check for that of a difference. For the wildcard, it has
// an id that no relationship can name.
func CheckedAs(subject engine.Subject) engine.Subject {
	if subject.IsWildcard() {
		subject.ID = "(anybody else)"
	}
	return subject
}

// compareResource appends the changes of a resource.
func (r *run) compareResource(found []Change, resource engine.Object, targets []target) ([]Change, error) {
	if r.Resource.ID != "" && r.Subject.ID == "" {
		r.race = r.newRace(resource, targets)
		defer r.race.close()
	}
	o := r.object(resource)
	for i := range targets {
		if r.trim() {
			o = r.object(resource)
		}
		q := question{run: r, target: &targets[i], Change: Change{Resource: resource, Permission: targets[i].Relation, subjects: targets[i].kind}}
		if r.race != nil {
			r.race.compare(&q, o, i)
		} else {
			q.compare(o)
		}
		if r.err != nil {
			return nil, r.err
		}
		if len(q.classes) > 0 {
			found = append(found, q.Change)
		}
	}
	r.release(o)
	_, narrowed := r.accessible[resource.Type]
	stored := o.stored || (narrowed && resource != r.Subject) // access to another object takes a relationship
	if len(found) > 0 && !stored && r.Resource.ID == "" {
		if ok, err := r.exists(resource); !ok {
			return nil, err
		}
	}
	return found, r.step()
}

// question compares one target on one resource.
type question struct {
	*run
	Change
	target *target
}

// failed extends engine.State by the outcome of a check without a result.
const failed = engine.Yes + 1

// partition divides all subjects by their outcome.
type partition [failed + 1]set

func (q *question) compare(o *object) {
	sides, ok := q.askEngine()
	if !ok {
		sides, ok = q.evaluateSets(o)
	}
	if ok {
		q.classifyAll(sides)
	}
}

// classifyAll adds the differences between the outcomes on both sides.
func (q *question) classifyAll(sides [2]partition) {
	if sides[before] == sides[after] && sides[before][engine.Conditional] == nobody && sides[before][failed] == nobody {
		return
	}
	for was := range failed + 1 {
		for is := range failed + 1 {
			if was != is || was == engine.Conditional || was == failed {
				q.classify(was, is, q.and(q.and(sides[before][was], sides[after][is]), q.subjects.selected))
			}
		}
	}
}

// evaluateSets returns the outcomes on both sides, or false if it finds that they cannot differ.
func (q *question) evaluateSets(o *object) (sides [2]partition, ok bool) {
	unknown := nobody
	tooDeep := false
	for side, f := range q.target.formulas {
		c := q.evaluate(f, o)
		v := c.value.get()
		if int(c.height) > cmp.Or(q.Before.Limits.Depth, engine.DefaultDepth) {
			v.unknown = everybody
			tooDeep = true
		}
		sides[side] = partition{v.possible.not(), q.minus(v.possible, v.allowed), v.allowed}
		unknown = q.or(unknown, v.unknown)
	}
	unknown = q.and(unknown, q.subjects.selected)
	if unknown != nobody {
		mayDiffer := q.below(forChanges).changed || q.reachDiffers(q.target) || (tooDeep && q.probeDiffers())
		if !mayDiffer {
			return sides, false
		}
		for side := range sides {
			q.check(side, &sides[side], unknown)
		}
	}
	return sides, true
}

// probeDiffers reports whether the engines disagree about a subject without relationships, or
// about the selected one. An operand or relationship that grants nothing can still decide whether
// a walk reaches the depth limit: it can cause pruning, or be the shortest path to a set. To
// check every member instead would take time proportional to resources times subjects.
func (q *question) probeDiffers() bool {
	probe := q.subjects.selected
	if q.Subject.ID == "" {
		probe = q.and(probe, q.setOf(stranger))
	}
	var sides [2]partition
	for side := range sides {
		q.check(side, &sides[side], probe)
	}
	for outcome, subjects := range sides[before] {
		if q.minus(subjects, sides[after][outcome]) != nobody {
			return true
		}
	}
	return false
}

func (q *question) below(p purpose) summary {
	return q.summarize(vertexKey{p, q.subjects, q.Change.Resource, q.target.names}).summary
}

// check replaces the outcomes of some subjects by those that the engine finds.
func (q *question) check(side int, p *partition, subjects set) {
	if !q.defines(side, q.target) {
		return
	}
	named := subjects
	if subjects.complement {
		named = q.and(subjects, q.or(q.below(forMembers).subjects, q.setOf(stranger)))
	}
	for outcome := range p {
		p[outcome] = q.minus(p[outcome], subjects)
	}
	var numbers [len(p)][]uint32
	q.errors[side] = map[uint32]error{}
	for n := range named.listed.all {
		answer, err := q.sides[side].Check(q.ctx, q.Change.Resource, q.target.names[side], CheckedAs(q.subjects.subjectOn(side, q.subjects.ids.At(n))))
		if err != nil && engine.Unanswerable(err) {
			answer.State = failed
			q.errors[side][n] = err
			err = nil
		}
		q.fail(cmp.Or(err, q.step()))
		if q.err != nil {
			return
		}
		numbers[answer.State] = append(numbers[answer.State], n)
		if n == stranger {
			p[answer.State] = q.or(p[answer.State], q.minus(subjects, named))
		}
	}
	for outcome := range p {
		p[outcome] = q.or(p[outcome], q.setOf(numbers[outcome]...))
	}
}

// classify adds the subjects with two outcomes, as far as these make a difference.
func (q *question) classify(was, is engine.State, subjects set) {
	kind := Unsure
	switch {
	case subjects == nobody:
	case was == is:
		if suspects := q.below(forChanges).subjects; !suspects.has(stranger) {
			subjects = q.and(subjects, suspects)
		}
	case was == failed || is == failed:
	case was < is:
		kind = Gained
	default:
		kind = Lost
	}
	if subjects != nobody {
		q.classes = append(q.classes, class{kind, [2]engine.State{was, is}, subjects})
	}
}
