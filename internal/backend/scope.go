package backend

import (
	"context"

	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/schema"
)

// MayReveal refuses to show how a permission is computed if that involves a type outside the
// caller's scope. s must be the schema of the revision that is read, which only a handler knows.
func MayReveal(ctx context.Context, s *schema.Schema, typeName, permission string) error {
	key := scope.Of(ctx)
	if key.AllTypes() {
		return nil
	}
	if r := s.Relation(typeName, permission); r != nil {
		for _, needed := range s.Needs(r) {
			if !key.Type(needed.Type.Name) {
				return key.RefuseType("%s#%s depends on other types, so it can be checked but not explained, expanded or materialized", typeName, permission)
			}
		}
	}
	return nil
}
