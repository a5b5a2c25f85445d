package largechange

import (
	"context"
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/change/cascade"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// A cascade never reads out, deletes or records the relationships from outside to an owned object,
// because they share it. So owning a type needs no rights to the types that refer to it.

// Ownership describes the objects to which a cascade's objects point.
type Ownership struct {
	Owned, Shared map[string]uint64 // by type
	SharedBy      []engine.Relationship
	Unowned       Links // see cascade.Boundary.Unowned
}

// ownedThrough returns the types for which cascade.Set.NamesOwned accepts a relation.
func (t *cascadeTarget) ownedThrough(r *schema.Relation) (types []*schema.Type) {
	for _, a := range r.Allowed {
		isTenant := a.Type.Name == t.root.Type && r.Type.Name != t.root.Type
		if !a.Wildcard && !isTenant {
			types = append(types, t.typeNamed(a.Type.Name))
		}
	}
	return types
}

func (t *cascadeTarget) ownedTypes() []*schema.Type {
	var types []*schema.Type
	for _, r := range t.owning {
		types = append(types, t.ownedThrough(r)...)
	}
	return distinctTypes(types)
}

// references returns the relations that can refer to an owned object, which include the owning ones.
func (t *cascadeTarget) references() (all []*schema.Relation) {
	owned := t.ownedTypes()
	for _, r := range t.schemas[0].Relations() {
		if slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return !a.Wildcard && slices.Contains(owned, a.Type) }) {
			all = append(all, r)
		}
	}
	return all
}

// checkOwnedInScope covers the types that a request does not name, but whose objects a result does.
func (t *cascadeTarget) checkOwnedInScope(key *scope.Scope) error {
	for _, r := range t.owning {
		if slices.ContainsFunc(t.ownedThrough(r), func(owned *schema.Type) bool { return !key.Type(owned.Name) }) {
			return key.RefuseType("%s can own objects of other types", r)
		}
	}
	return nil
}

// admitOwned requires that the caller could delete the relationships of each owned type by a filter.
func (s *Runner) admitOwned(ctx context.Context, t *cascadeTarget) error {
	for _, owned := range t.ownedTypes() {
		if !slices.ContainsFunc(owned.Members, func(r *schema.Relation) bool { return !r.IsPermission() }) {
			continue
		}
		tx := s.Deleting(store.Filter{ResourceType: owned.Name})
		if err := s.CheckWrite(ctx, &tx); err != nil {
			return fmt.Errorf("cannot delete the objects of the type %s that %s owns: %w", owned.Name, t.root, err)
		}
	}
	return nil
}

// ownership leaves out the types that the caller may not read. The caller must check set.Err.
func (t *cascadeTarget) ownership(ctx context.Context, set *cascade.Set) *Ownership {
	isVisible := t.visible(ctx)
	o := &Ownership{Owned: set.Owned, Shared: set.Shared, Unowned: Links{}}
	for _, r := range set.SharedBy {
		if isVisible(r.Resource.Type) && isVisible(r.Subject.Type) {
			o.SharedBy = append(o.SharedBy, r)
		}
	}
	matters := isVisible
	if t.member != nil { // a role that only lists permissions has nothing to remove
		holders := t.typesLeadingToMember()
		matters = func(name string) bool { return holders[name] && isVisible(name) }
	}
	for link := range cascade.BoundaryOf(set).Unowned(matters) {
		o.Unowned.add(t.Store, link)
	}
	return o
}

// typesLeadingToMember returns those whose objects can name the member, directly or through others.
func (t *cascadeTarget) typesLeadingToMember() map[string]bool {
	types := map[string]bool{}
	leads := func(a *schema.Allowed) bool {
		return !a.Wildcard && (a.Type.Name == t.member.Type || (types[a.Type.Name] && a.Type.Name != t.root.Type))
	}
	for before := -1; before < len(types); {
		before = len(types)
		for _, r := range t.schemas[0].Relations() {
			if slices.ContainsFunc(r.Allowed, leads) {
				types[r.Type.Name] = true
			}
		}
	}
	return types
}
