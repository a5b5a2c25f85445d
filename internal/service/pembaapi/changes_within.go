package pembaapi

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// tenantRevisions has the objects of a tenant that each revision changed.
type tenantRevisions map[store.Revision][]engine.Object

func (s *changeService) tenantRevisions(ctx context.Context, v *backend.ReadView, req *pembav1.ListChangesRequest, filters []store.Filter) (tenantRevisions, error) {
	c, err := toTenant(req.StoreId, req.Within)
	if err != nil {
		return nil, err
	}
	return s.runner.TenantChanges(ctx, v, c, filters)
}

func (t tenantRevisions) ascending() []store.Revision { return slices.Sorted(maps.Keys(t)) }

// selector restricts filters to the objects of one revision.
func (t tenantRevisions) selector(rev store.Revision, filters []store.Filter) store.Selector {
	var restricted []store.Filter
	for _, o := range t[rev] {
		for _, f := range filters {
			if cmp.Or(f.ResourceType, o.Type) == o.Type && cmp.Or(f.ResourceID, o.ID) == o.ID {
				f.ResourceType = o.Type
				f.ResourceID = o.ID
				restricted = append(restricted, f)
			}
		}
	}
	return store.Select(restricted...)
}
