package permsets

import (
	"context"
	"iter"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// snapshot limits the scans of a snapshot to one namespace.
type snapshot struct {
	*replica.Snapshot
	namespace store.Namespace
}

// GraphSource implements graph.Provider.
func (s *snapshot) GraphSource(any) graph.Source { return graph.SourceOf(s.Snapshot) }

// Relationships is that of the snapshot, within the namespace.
func (s *snapshot) Relationships(ctx context.Context, f store.Filter, after *engine.Relationship) iter.Seq2[engine.Relationship, error] {
	f.Namespace = s.namespace
	return s.Snapshot.Relationships(ctx, f, after)
}

// resources yields the objects of a type that are the resource of a relationship,
// starting with the id first.
func (s *snapshot) resources(ctx context.Context, t *schema.Type, first string) iter.Seq2[engine.Object, error] {
	return func(yield func(engine.Object, error) bool) {
		var after *engine.Relationship
		if first != "" {
			after = &engine.Relationship{Resource: engine.Object{Type: t.Name, ID: first}}
		}
		var last engine.Object
		for r, err := range s.Relationships(ctx, store.Filter{ResourceType: t.Name}, after) {
			if err != nil {
				yield(engine.Object{}, err)
				return
			}
			if r.Resource != last && r.Resource.ID >= first && !yield(r.Resource, nil) {
				return
			}
			last = r.Resource
		}
	}
}
