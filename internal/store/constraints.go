package store

import (
	"bytes"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// The limits of what errors show.
const (
	maxExamples        = 10 // resources that violate a new constraint
	maxExampleSubjects = 10
)

// constraints checks the resources that the transaction changes, in the state after
// it.
func (v *validator) constraints() error {
	g := v.db.backend.gaps(v.view.revision(), len(v.changes))
	defer g.close()
	for from := 0; from < len(v.changes); {
		resource := v.changes[from].Relationship.Resource
		to := from + 1
		for to < len(v.changes) && v.changes[to].Relationship.Resource == resource {
			to++
		}
		if err := v.conflicts.add(v.constrain(g, resource, v.changes[from:to])); err != nil {
			return err
		}
		from = to
	}
	return nil
}

// constrain checks one resource, given the changes to it.
func (v *validator) constrain(g *gaps, resource engine.Object, changes []*change) error {
	if v.schema == nil {
		return nil
	}
	t := v.schema.Type(resource.Type)
	if t == nil || len(t.Constraints) == 0 {
		return nil
	}
	v.bare = g.freePrefix(resourcePrefix(nil, resource))
	defer func() { v.bare = false }()
	for _, c := range t.Constraints {
		var subjects []engine.Subject
		var violated bool
		var err error
		switch c.Kind {
		case schema.Exclusive:
			subjects, err = v.sharedBy(c, changes)
			violated = len(subjects) > 0
		case schema.AtMostOne:
			if adds(changes, c.Relations[0].Name) {
				subjects, err = v.subjectsAfter(resource, c.Relations[0].Name)
				violated = len(subjects) > 1
			}
		case schema.AtLeastOne:
			gains := func(ch *change) bool { return ch.has && ch.Relationship.Relation == c.Relations[0].Name }
			if !slices.ContainsFunc(changes, gains) {
				violated, err = v.lacks(resource, c.Relations[0].Name)
			}
		}
		if err != nil {
			return err
		}
		if violated {
			return newConstraintError(c, resource, subjects)
		}
	}
	return nil
}

func newConstraintError(c *schema.Constraint, resource engine.Object, subjects []engine.Subject) *ConstraintError {
	e := &ConstraintError{Constraint: c.Name, Kind: c.Kind, Resource: resource, Subjects: subjects}
	for _, r := range c.Relations {
		e.Relations = append(e.Relations, r.Name)
	}
	return e
}

// adds reports whether the relation gets a new relationship.
func adds(changes []*change, relation string) bool {
	return slices.ContainsFunc(changes, func(c *change) bool { return c.Op == Create && c.Relationship.Relation == relation })
}

// sharedBy returns the subjects that changes add to one of the constraint's
// relations while they are in another.
func (v *validator) sharedBy(c *schema.Constraint, changes []*change) ([]engine.Subject, error) {
	var shared []engine.Subject
	for _, ch := range changes {
		r := ch.Relationship
		if ch.Op != Create || !slices.ContainsFunc(c.Relations, func(x *schema.Relation) bool { return x.Name == r.Relation }) {
			continue
		}
		for _, other := range c.Relations {
			if other.Name == ch.Relationship.Relation {
				continue
			}
			r.Relation = other.Name
			has, err := v.hasAfter(&r)
			if err != nil {
				return nil, err
			}
			if has {
				shared = append(shared, r.Subject)
				break
			}
		}
	}
	return tidySubjects(shared), nil
}

func tidySubjects(subjects []engine.Subject) []engine.Subject {
	slices.SortFunc(subjects, engine.Subject.Compare)
	subjects = slices.Compact(subjects)
	return subjects[:min(len(subjects), maxExampleSubjects)]
}

// subjectsAfter returns the first subjects of a relation after the transaction.
func (v *validator) subjectsAfter(resource engine.Object, relation string) ([]engine.Subject, error) {
	var subjects []engine.Subject
	err := v.walkAfter(setPrefix(nil, resource, relation), func(r engine.Relationship) bool {
		subjects = append(subjects, r.Subject)
		return len(subjects) < maxExampleSubjects
	})
	return subjects, err
}

// lacks reports whether a resource has relationships, but none in the relation.
func (v *validator) lacks(resource engine.Object, relation string) (bool, error) {
	subjects, err := v.subjectsAfter(resource, relation)
	if err != nil || len(subjects) > 0 {
		return false, err
	}
	any := false
	err = v.walkAfter(resourcePrefix(nil, resource), func(engine.Relationship) bool {
		any = true
		return false
	})
	return any, err
}

// hasAfter reports whether a relationship is stored after the transaction.
func (v *validator) hasAfter(r *engine.Relationship) (bool, error) {
	key := forwardKey(nil, r)
	if c := v.change(key); c != nil {
		return c.has, nil
	}
	c := change{key: key}
	err := v.stored(&c, v.bare)
	return c.had, err
}

// walkAfter visits the relationships whose forward keys have a prefix after the
// transaction, in order and without traits, until visit returns false.
func (v *validator) walkAfter(prefix []byte, visit func(engine.Relationship) bool) error {
	var layers [][]*change // changes on top of what is stored, the newest last
	for _, f := range v.in {
		layers = append(layers, withPrefix(f.validator.changes, prefix))
	}
	layers = append(layers, withPrefix(v.changes, prefix))
	var s *scan
	if !v.bare {
		var err error
		if s, err = v.view.scan(prefix); err != nil {
			return err
		}
		defer s.close()
		s.seek(nil)
	}
	for {
		var key []byte // the smallest
		if s != nil && s.valid() {
			key = s.key()
		}
		stored := key != nil
		for _, layer := range layers {
			if len(layer) > 0 && (key == nil || bytes.Compare(layer[0].key, key) < 0) {
				key = layer[0].key
				stored = false
			}
		}
		if key == nil {
			return nil
		}
		var c *change // the newest change of the key
		for i, layer := range layers {
			if len(layer) > 0 && bytes.Equal(layer[0].key, key) {
				c = layer[0]
				layers[i] = layer[1:]
			}
		}
		if c != nil && c.has && !visit(c.Relationship) {
			return nil
		}
		if c == nil {
			r, err := splitForward(key)
			if err != nil || !visit(r) {
				return err
			}
		}
		if stored {
			s.next()
		}
	}
}

// withPrefix returns those changes whose keys have a prefix. The changes must be
// sorted.
func withPrefix(changes []*change, prefix []byte) []*change {
	from, _ := slices.BinarySearchFunc(changes, prefix, func(c *change, key []byte) int { return bytes.Compare(c.key, key) })
	to := from
	for to < len(changes) && bytes.HasPrefix(changes[to].key, prefix) {
		to++
	}
	return changes[from:to]
}

// newConstraints checks constraints that the old schema did not guarantee, on all
// relationships that are stored after the transaction.
func (v *validator) newConstraints(constraints []*schema.Constraint) error {
	refusal := &ConstraintsError{}
	for len(constraints) > 0 {
		t := constraints[0].Relations[0].Type
		others := func(c *schema.Constraint) bool { return c.Relations[0].Type != t }
		some := constraints
		if i := slices.IndexFunc(constraints, others); i > 0 {
			some = constraints[:i]
		}
		constraints = constraints[len(some):]
		if err := v.validateStored(appendParts([]byte{tableForward}, t.Name), some, refusal); err != nil {
			return err
		}
	}
	if len(refusal.Examples) > 0 {
		return refusal
	}
	return nil
}

// validateStored checks the constraints of one type on the relationships that are
// stored under a prefix after the transaction.
func (v *validator) validateStored(prefix []byte, constraints []*schema.Constraint, refusal *ConstraintsError) error {
	if len(constraints) == 0 {
		return nil
	}
	t := constraints[0].Relations[0].Type
	w := engine.ConstraintValidator{
		Constraints: func(*schema.Type) []*schema.Constraint { return constraints },
		Violated:    refusal.add,
	}
	err := v.walkAfter(prefix, func(r engine.Relationship) bool {
		w.Add(t, r)
		return !refusal.More
	})
	w.Done()
	return err
}

// add records a violation as an example, unless there are enough.
func (e *ConstraintsError) add(v engine.Violation) {
	if len(e.Examples) == maxExamples {
		e.More = true
		return
	}
	e.Examples = append(e.Examples, newConstraintError(v.Constraint, v.Resource, v.Subjects[:min(len(v.Subjects), maxExampleSubjects)]))
}
