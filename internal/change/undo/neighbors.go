package undo

import (
	"iter"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/schema"
)

// referenceKinds returns those whose subject is an object of a type with relations: a parent, or an
// owned object.
func referenceKinds(schemas []*schema.Schema) (kinds []effect.Kind) {
	for _, s := range schemas {
		for _, r := range s.Relations() {
			for _, a := range r.Allowed {
				k := effect.AllowedKind(r, a)
				if a.Relation == nil && !a.Wildcard && len(a.Type.Members) > 0 && !slices.Contains(kinds, k) {
					kinds = append(kinds, k)
				}
			}
		}
	}
	return kinds
}

// subjectsOf yields the subjects of a resource's relationships of one kind.
func (t *tables) subjectsOf(state engine.Reader, resource engine.Object, k effect.Kind) iter.Seq[engine.Object] {
	return t.listed(k.SubjectType, func(after string) ([]engine.Entry, bool, error) {
		return state.Subjects(resource, k.Relation, k.SubjectType, k.SubjectRelation, after)
	})
}

// resourcesOf yields the resources of a subject's relationships of one kind.
func (t *tables) resourcesOf(state engine.Reader, subject engine.Object, k effect.Kind) iter.Seq[engine.Object] {
	return t.listed(k.Type, func(after string) ([]engine.Entry, bool, error) {
		return state.Resources(engine.Subject{Object: subject, Relation: k.SubjectRelation}, k.Type, k.Relation, after)
	})
}

// listed yields the objects of all pages. Err reports a failure.
func (t *tables) listed(objectType string, list func(after string) ([]engine.Entry, bool, error)) iter.Seq[engine.Object] {
	return func(yield func(engine.Object) bool) {
		t.fail(t.pause())
		for after := ""; t.err == nil; {
			page, more, err := list(after)
			t.fail(err)
			for _, e := range page {
				if !yield(engine.Object{Type: objectType, ID: e.ID}) {
					return
				}
				after = e.ID
			}
			if !more {
				return
			}
		}
	}
}
