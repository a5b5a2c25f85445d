package spicedb

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/permsets"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/schema"
)

// callerSets is permissionSets within the caller's scope. The scope is applied at every revision,
// because a new schema can lead a permission into other types.
func (s *API) callerSets(ctx context.Context) *permsets.Source {
	source := s.permissionSets()
	if !scope.Of(ctx).AllTypes() {
		source.Select = func(current *schema.Schema, list permsets.List) (permsets.List, error) {
			list = visibleSets(ctx, list)
			return list, mayRevealSets(ctx, current, list)
		}
	}
	return source
}

// visibleSets narrows the cluster's list as the schema is narrowed.
func visibleSets(ctx context.Context, list permsets.List) permsets.List {
	key := scope.Of(ctx)
	return slices.DeleteFunc(slices.Clone(list), func(p permsets.Permission) bool {
		return !key.Type(p.ResourceType) || !key.Type(p.SubjectType)
	})
}

func mayRevealSets(ctx context.Context, current *schema.Schema, list permsets.List) error {
	for _, p := range list {
		if err := backend.MayReveal(ctx, current, p.ResourceType, p.Permission); err != nil {
			return err
		}
	}
	return nil
}
