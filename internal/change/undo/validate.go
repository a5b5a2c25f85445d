package undo

import (
	"cmp"
	"errors"
	"iter"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

const (
	updateBytes     = 512 // that a dry run needs for an update, besides its ids and caveat
	exampleSubjects = 10  // in a *store.ConstraintError
)

// Validate passes all updates to a dry run, in batches of about maxBytes, and returns the first
// refusal. Constraints connect the relationships of one resource, so a batch has whole resources
// where they fit. Validate itself checks the constraints of larger ones.
func (p *Plan) Validate(src engine.Reader, maxBytes int, dryRun func([]store.Update) error) error {
	var (
		batch    []store.Update
		bytes    int
		resource engine.Object // the last of the batch
		divided  bool          // it spans batches
	)
	flush := func(complete bool) error {
		divided = divided || !complete
		err := dryRun(batch)
		batch = nil
		bytes = 0
		if e, ok := errors.AsType[*store.ConstraintError](err); ok && divided && e.Resource == resource {
			err = nil // the other batches may resolve it
		}
		if err == nil && divided && complete {
			divided = false
			err = p.newView(src, p.config.Now()).checkConstraints(p.config.Schemas, resource)
		}
		return cmp.Or(p.Err(), err)
	}
	for u, size := range p.sizedUpdates {
		complete := u.Relationship.Resource != resource
		if bytes > maxBytes || (complete && (divided || bytes > maxBytes/2)) {
			if err := flush(complete); err != nil {
				return err
			}
		}
		resource = u.Relationship.Resource
		batch = append(batch, u)
		bytes += updateBytes + size
	}
	return flush(true)
}

// checkConstraints judges a sample of a resource that violates a constraint exactly if the whole does.
func (v *view) checkConstraints(schemas []*schema.Schema, resource engine.Object) error {
	for _, s := range schemas {
		t := s.Type(resource.Type)
		if t == nil || len(t.Constraints) == 0 {
			continue
		}
		sample := v.sample(t, resource)
		if violations := engine.NewMemory(sample...).Violations(s); len(violations) > 0 {
			return constraintError(violations[0])
		}
	}
	return nil
}

func constraintError(v engine.Violation) error {
	e := &store.ConstraintError{Constraint: v.Constraint.Name, Kind: v.Constraint.Kind, Resource: v.Resource}
	e.Subjects = v.Subjects[:min(len(v.Subjects), exampleSubjects)]
	for _, r := range v.Constraint.Relations {
		e.Relations = append(e.Relations, r.Name)
	}
	return e
}

// sample returns the first relationships of each relation, and the first that exclude each other.
func (v *view) sample(t *schema.Type, resource engine.Object) (sample []engine.Relationship) {
	for _, relation := range t.Members {
		for _, allowed := range relation.Allowed {
			sample = appendExamples(sample, v.stored(resource, effect.AllowedKind(relation, allowed)))
		}
	}
	for _, c := range t.Constraints {
		if c.Kind == schema.Exclusive {
			sample = appendExamples(sample, v.overlapping(resource, c))
		}
	}
	return sample
}

func appendExamples(to []engine.Relationship, from iter.Seq[engine.Relationship]) []engine.Relationship {
	limit := len(to) + 2*exampleSubjects
	for r := range from {
		to = append(to, r)
		if len(to) == limit {
			break
		}
	}
	return to
}

// stored yields the keys of a resource's relationships with one type of subjects.
func (v *view) stored(resource engine.Object, k effect.Kind) iter.Seq[engine.Relationship] {
	return func(yield func(engine.Relationship) bool) {
		r := engine.Relationship{Resource: resource, Relation: k.Relation}
		r.Subject.Type = k.SubjectType
		r.Subject.Relation = k.SubjectRelation
		for {
			page, more, err := v.Subjects(resource, k.Relation, k.SubjectType, k.SubjectRelation, r.Subject.ID)
			v.fail(err)
			for _, e := range page {
				r.Subject.ID = e.ID
				if !yield(r) {
					return
				}
			}
			if err != nil || !more {
				return
			}
		}
	}
}

// overlapping yields each written relationship whose subject is also in another relation of a
// constraint, followed by that other relationship.
func (v *view) overlapping(resource engine.Object, c *schema.Constraint) iter.Seq[engine.Relationship] {
	return func(yield func(engine.Relationship) bool) {
		for e := range v.scan(objectKey(resource), "") {
			own := slices.IndexFunc(c.Relations, func(r *schema.Relation) bool { return r.Name == e.key.Relation })
			if own < 0 || !v.applies(e) || !e.want.alive(v.now) {
				continue
			}
			for i, relation := range c.Relations {
				if i == own {
					continue
				}
				other := engine.Relationship{Resource: resource, Relation: relation.Name, Subject: e.key.Subject}
				_, stored, err := v.Find(resource, other.Relation, other.Subject)
				v.fail(err)
				if stored && (!yield(e.key) || !yield(other)) {
					return
				}
			}
		}
	}
}
