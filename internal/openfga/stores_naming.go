package openfga

import (
	"context"
	"fmt"
	"iter"

	"github.com/pemba-authz/pemba/engine"
	keyscope "github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
)

// StoresNaming yields the caller's stores that have a tuple with o as its object or user, each as
// its id and its quoted name.
func StoresNaming(ctx context.Context, snap *store.Snapshot, o engine.Object) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		key := keyscope.Of(ctx)
		for found, err := range storesAfter(ctx, snap, "") {
			named := false
			if err == nil && key.Store(found.id) {
				named, err = found.Space.names(ctx, snap, o)
			}
			if err != nil {
				yield("", err)
				return
			}
			if named && !yield(fmt.Sprintf("%s (%q)", found.id, found.Name), nil) {
				return
			}
		}
	}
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
