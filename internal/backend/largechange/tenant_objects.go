package largechange

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/change/cascade"
	"github.com/pemba-authz/pemba/schema"
)

// TenantObjects returns, by stored type, the sorted ids of the objects that belong to a tenant in
// either of two views, which may be the same. They include those with a second parent outside it.
// The tenant, and each relation of the cascade, need only exist in one view. The caller must have a
// turn of long work.
func (s *Runner) TenantObjects(ctx context.Context, before, after *backend.ReadView, c Cascade) (map[string][]string, error) {
	ids := map[string][]string{}
	var refusal error // of a view without the tenant
	found := false
	for _, side := range slices.Compact([][2]*backend.ReadView{{before, after}, {after, before}}) {
		v, other := side[0], side[1]
		if lacksType(v, other, c.Root.Type) {
			continue
		}
		t, err := s.findUnchecked(ctx, v, c.withoutLinksOnlyIn(other, v))
		if err != nil {
			return nil, err
		}
		exists := cascade.BoundaryOf(t.Set).RootExists()
		err = t.checkWhole(ctx)
		if exists && err == nil {
			err = s.addObjects(t, ids)
		}
		failure := t.Err()
		t.Close()
		if failure != nil || (exists && err != nil) {
			return nil, cmp.Or(failure, err)
		}
		found = found || exists
		refusal = cmp.Or(refusal, err)
	}
	if !found {
		return ids, refusal
	}
	for typeName, list := range ids {
		slices.Sort(list)
		ids[typeName] = slices.Compact(list)
	}
	return ids, nil
}

// lacksType reports whether only the other view can have objects of a type.
func lacksType(v, other *backend.ReadView, name string) bool {
	if v.Store != nil {
		return v.Store.Empty && !other.Store.Empty
	}
	return v.Engine.Schema.Type(name) == nil && other.Engine.Schema.Type(name) != nil
}

// withoutLinksOnlyIn returns the cascade for the view v. In a store, the names of all models count.
func (c Cascade) withoutLinksOnlyIn(other, v *backend.ReadView) Cascade {
	isMissing := func(name string) bool {
		return v.Store == nil && !definesLink(v.Engine.Schema, name) && definesLink(other.Engine.Schema, name)
	}
	c.Relations = slices.DeleteFunc(slices.Clone(c.Relations), isMissing)
	c.Owns = slices.DeleteFunc(slices.Clone(c.Owns), isMissing)
	return c
}

func definesLink(s *schema.Schema, name string) bool {
	typeName, relation, _ := strings.Cut(name, "#")
	return s.Relation(typeName, relation) != nil
}

func (s *Runner) addObjects(t *Tenant, ids map[string][]string) error {
	bytes := 0
	for o := range t.Reached {
		ids[o.Type] = append(ids[o.Type], strings.Clone(o.ID))
		bytes += idBytes + len(o.ID)
		if bytes > s.requestMemory() {
			return s.tenantTooLarge()
		}
	}
	return nil
}

// idBytes is the memory for an id in a list, besides its text.
const idBytes = 32

// requestMemory is one request's share of the memory limit, in bytes.
func (s *Runner) requestMemory() int {
	return int(cmp.Or(max(s.Limits.Engine.CandidateBytes, 0), backend.MaxRequestMemory))
}

func (s *Runner) tenantTooLarge() error {
	return &engine.LimitError{What: "bytes of memory for the objects of the tenant", Limit: int64(s.requestMemory()), Setting: s.Limits.Engine.CandidateBytesSetting}
}
