package backend

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// portalUser is the one reserved type whose objects stay in the portal after they have left.
const portalUser = "user"

// ObjectDelete returns the transaction that deletes an object as resource and as subject.
//
// Only the portal deletes its own relationships. For one of its objects, the transaction therefore
// covers the other types, and kept reports whether the portal still has some. That is allowed only
// for a user: any other object must first be deleted in the portal.
func (s *Backend) ObjectDelete(ctx context.Context, o engine.Object) (_ store.Transaction, kept bool, _ error) {
	asResource := store.Filter{ResourceType: o.Type, ResourceID: o.ID}
	asSubject := store.Filter{Subject: &store.SubjectFilter{Type: o.Type, ID: o.ID}}
	portal, err := s.LocalReserved(ctx)
	if err != nil {
		return store.Transaction{}, false, err
	}
	reserved := portal.Types()
	if !slices.Contains(reserved, o.Type) {
		return s.Deleting(asResource, asSubject), false, nil
	}
	view, err := s.NewReadView(ctx, apiconv.FullyConsistent, nil)
	if err != nil {
		return store.Transaction{}, false, err
	}
	defer view.Close()
	if portal.Conflicts != nil && portal.Conflicts(ctx, view.Snap.Snapshot) {
		return s.Deleting(asResource, asSubject), false, nil
	}
	inPortal := []store.Filter{asResource}
	var outside []store.Filter
	for _, t := range view.Engine.Schema.Types() {
		f := asSubject
		f.ResourceType = t.Name
		switch {
		case !slices.ContainsFunc(t.Members, func(r *schema.Relation) bool { return selects(&f, r) }):
		case slices.Contains(reserved, t.Name):
			inPortal = append(inPortal, f)
		default:
			outside = append(outside, f)
		}
	}
	kept, err = matchesAny(ctx, view.Snap, inPortal)
	if err == nil && kept && o.Type != portalUser {
		err = reservedType(o.Type)
	}
	return s.Deleting(outside...), kept, err
}

// Deleting returns a transaction that deletes the matches of each filter, within the limit for deletes.
func (s *Backend) Deleting(filters ...store.Filter) (tx store.Transaction) {
	for _, f := range filters {
		tx.Deletes = append(tx.Deletes, store.FilterDelete{Filter: f, Limit: s.Limits.Delete})
	}
	return tx
}

func matchesAny(ctx context.Context, snap *replica.Snapshot, filters []store.Filter) (bool, error) {
	for _, f := range filters {
		for _, err := range snap.Relationships(ctx, f, nil) {
			return err == nil, err
		}
	}
	return false, nil
}
