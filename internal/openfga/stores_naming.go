package openfga

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
	keyscope "github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
)

// StoresNaming yields the caller's stores that have a tuple with o as its object or user, each as
// its id and its quoted name. Stores need no encoded ids, so it also looks for the decoded one.
func StoresNaming(ctx context.Context, snap *store.Snapshot, o engine.Object) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		key := keyscope.Of(ctx)
		decoded := objectid.ID.Decode(o.ID)
		ids := slices.Compact([]string{o.ID, decoded})
		for found, err := range storesAfter(ctx, snap, "") {
			id := ""
			if err == nil && key.Store(found.id) {
				id, err = found.Space.firstNamed(ctx, snap, o.Type, ids)
			}
			if err != nil {
				yield("", err)
				return
			}
			if id == "" {
				continue
			}
			description := fmt.Sprintf("%s (%q)", found.id, found.Name)
			if decoded != o.ID {
				description += fmt.Sprintf(" under the id %q", id)
			}
			if !yield(description, nil) {
				return
			}
		}
	}
}

// firstNamed returns the first of some ids that a tuple names, or "".
func (s space) firstNamed(ctx context.Context, snap *store.Snapshot, typeName string, ids []string) (string, error) {
	for _, id := range ids {
		if id == "" || id == engine.Wildcard { // as a filter, these would match others
			continue
		}
		named, err := s.names(ctx, snap, engine.Object{Type: typeName, ID: id})
		if named || err != nil {
			return id, err
		}
	}
	return "", nil
}

func (s space) names(ctx context.Context, snap *store.Snapshot, o engine.Object) (bool, error) {
	stored := string(s.prefix()) + o.Type
	for _, f := range []store.Filter{
		{Namespace: s.namespace(), Subject: &store.SubjectFilter{Type: stored, ID: o.ID}},
		{Namespace: s.namespace(), ResourceType: stored, ResourceID: o.ID},
	} {
		for _, err := range snap.Relationships(ctx, f, nil) {
			return err == nil, err
		}
	}
	return false, nil
}
