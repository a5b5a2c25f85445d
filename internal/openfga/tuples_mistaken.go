package openfga

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// checkForgottenRelation refuses to delete team:hr where that matches nothing, the model
// does not allow it, and team:hr#member would stay.
func (v *View) checkForgottenRelation(ctx context.Context, f store.Filter) error {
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
			if err = v.useModel(ctx, v.Newest); err != nil {
				return err
			}
		}
		if !v.allowsObjects(stays.Resource.Type, stays.Relation, stays.Subject.Type) {
			plain := v.prefix.Plain(stays)
			return Invalid("the delete matches nothing, and would leave the tuple '%s': specify the user as '%s'", plain, plain.Subject)
		}
	}
	return nil
}

// remainingUsersets returns the usersets of a filter's user, such as team:hr#member for team:hr, that
// have tuples which the filter would otherwise match. A new team of that name would inherit them.
// Tuples that match one of the other filters do not count.
func (v *View) remainingUsersets(ctx context.Context, f store.Filter, models []*schema.Schema, others ...store.Filter) (usersets []string, _ error) {
	if !omitsUsersets(f) {
		return nil, nil
	}
	user := f.Subject
	for _, relation := range usersetRelations(models, v.prefix.Type(user.Type)) {
		f.Subject = &store.SubjectFilter{Type: user.Type, ID: user.ID, Relation: &relation}
		for r, err := range v.snap.Relationships(ctx, f, nil) {
			if err != nil {
				return nil, err
			}
			if !matchesAny(others, &r) {
				usersets = append(usersets, v.prefix.Plain(r).Subject.String())
				break
			}
		}
	}
	return usersets, nil
}

// omitsUsersets reports whether a filter selects a user, but not its usersets.
func omitsUsersets(f store.Filter) bool {
	return f.Subject != nil && f.Subject.Relation != nil && *f.Subject.Relation == ""
}

// usersetRelations returns the relations of a type that any model allows in a userset. The type
// has no prefix, and the models may have any.
func usersetRelations(models []*schema.Schema, typeName string) []string {
	names := map[string]bool{}
	for _, s := range models {
		for _, r := range s.Relations() {
			for _, a := range r.Allowed {
				if _, name, _ := strings.Cut(a.Type.Name, ":"); name == typeName && a.Relation != nil {
					names[a.Relation.Name] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// allowsObjects reports whether a relation takes subjects of a type without a relation. The names
// are stored ones.
func (v *View) allowsObjects(resourceType, relation, subjectType string) bool {
	r := v.model.Schema.Relation(v.sharedType(resourceType), relation)
	subjectType = v.sharedType(subjectType)
	return r != nil && slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Type.Name == subjectType && a.Relation == nil })
}
