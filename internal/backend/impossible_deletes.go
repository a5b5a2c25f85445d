package backend

import (
	"context"
	"fmt"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// A delete that can match nothing, such as team:hr for team:hr#member, would report success
// and leave the access in place. It is refused before it is proposed, so entries in the log
// keep their meaning.

// impossibleDelete refuses a delete whose subject the relation allows in no form.
func impossibleDelete(s *schema.Schema, updates []store.Update) error {
	for i := range updates {
		if r := &updates[i].Relationship; updates[i].Op == store.Delete && !storable(s, r) {
			return fmt.Errorf("update %d: cannot delete %s: %w", i, r.Key(), engine.Validate(s, r.Key()))
		}
	}
	return nil
}

// storable reports whether the schema allows r with any caveat or expiration.
func storable(s *schema.Schema, r *engine.Relationship) bool {
	relation := s.Relation(r.Resource.Type, r.Relation)
	return relation != nil && slices.ContainsFunc(relation.Allowed, func(a *schema.Allowed) bool {
		return a.Wildcard == r.Subject.IsWildcard() && isKind(a, r.Subject.Type, r.Subject.Relation)
	})
}

func isKind(a *schema.Allowed, typeName, relation string) bool {
	return a.Type.Name == typeName && ((a.Relation == nil && relation == "") || (a.Relation != nil && a.Relation.Name == relation))
}

// isLiteralDelete reports whether the call is SpiceDB's DeleteRelationships, which accepts a
// filter that can match nothing. Pemba's commands and clients delete by filter through its own calls.
func isLiteralDelete(ctx context.Context) bool {
	c := CallOf(ctx)
	return c != nil && c.Method == v1.PermissionsService_DeleteRelationships_FullMethodName
}

// checkDeleteFilter refuses a filter that can match nothing because of its subject's
// relation, while that subject is stored with another. Other filters that match nothing
// are accepted: programs clean up after a subject by trying every type.
func (a *admission) checkDeleteFilter(ctx context.Context, f store.Filter) error {
	if f.Relation != "" && !slices.ContainsFunc(a.stored.Relations(), func(r *schema.Relation) bool { return r.Name == f.Relation && !r.IsPermission() }) {
		return FailedPrecondition("the filter can match nothing: no type has a relation %q; if it was renamed, use the new name", f.Relation)
	}
	if f.Subject == nil || f.Subject.Relation == nil {
		return nil
	}
	relation := *f.Subject.Relation
	for _, t := range a.stored.Types() {
		if f.ResourceType != "" && f.ResourceType != t.Name {
			continue
		}
		for _, r := range t.Members {
			selected := f.Relation == "" || f.Relation == r.Name
			if selected && slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return isKind(a, f.Subject.Type, relation) }) {
				return nil
			}
		}
	}
	f.Subject = &store.SubjectFilter{Type: f.Subject.Type, ID: f.Subject.ID}
	view := ReadView{Snap: a.snap, Engine: engine.Engine{Now: a.Now()}, ClockFault: a.Replica.ClockFault()}
	return view.Relationships(ctx, f, "", func(stored engine.Relationship) (bool, error) {
		asked := stored.Key()
		asked.Subject.Relation = relation
		return false, fmt.Errorf("the filter can match nothing, and would leave %s: %w", stored.Key(), engine.Validate(a.stored, asked))
	})
}
