package openfga

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/store"
)

// checkForgottenRelation refuses to delete team:hr where that matches nothing, the model
// does not allow it, and team:hr#member would stay. deleted are the other deletes of the
// request.
func (v *view) checkForgottenRelation(ctx context.Context, f store.Filter, deleted []store.TupleUpdate) error {
	if f.Subject == nil || f.Subject.Relation == nil || *f.Subject.Relation != "" {
		return nil
	}
	if v.model != nil && v.allowsObjects(f.ResourceType, f.Relation, f.Subject.Type) {
		return nil // without a read
	}
	for _, err := range v.snap.Tuples(ctx, f, nil) {
		return err // it matches
	}
	f.Subject = &store.SubjectFilter{Type: f.Subject.Type, ID: f.Subject.ID}
	for found, err := range v.snap.Tuples(ctx, f, nil) {
		if err != nil {
			return err
		}
		stays := found.Relationship.Key()
		if v.model == nil {
			if v.model, err = v.findModel(ctx, v.Newest); err != nil {
				return err
			}
		}
		if !v.allowsObjects(stays.Resource.Type, stays.Relation, stays.Subject.Type) &&
			!slices.ContainsFunc(deleted, func(u store.TupleUpdate) bool { return u.Relationship.Key() == stays }) {
			plain := v.prefix.Plain(stays)
			return invalid("the delete matches nothing, and would leave the tuple '%s': specify the user as '%s'", plain, plain.Subject)
		}
	}
	return nil
}

// allowsObjects reports whether a relation takes subjects of a type without a relation.
func (v *view) allowsObjects(resourceType, relation, subjectType string) bool {
	r := v.model.Schema.Relation(resourceType, relation)
	return r != nil && slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Type.Name == subjectType && a.Relation == nil })
}

// checkLenientDeletes applies that to the deletes that on_missing would let pass.
func (v *view) checkLenientDeletes(ctx context.Context, deletes []store.TupleUpdate) error {
	for i := range deletes {
		if r := &deletes[i].Relationship; deletes[i].Lenient {
			f := store.Filter{
				Namespace: v.Space.namespace(), ResourceType: r.Resource.Type, ResourceID: r.Resource.ID, Relation: r.Relation,
				Subject: &store.SubjectFilter{Type: r.Subject.Type, ID: r.Subject.ID, Relation: &r.Subject.Relation},
			}
			if err := v.checkForgottenRelation(ctx, f, deletes); err != nil {
				return err
			}
		}
	}
	return nil
}
