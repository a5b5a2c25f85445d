package store

import (
	"errors"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
)

// Keeper returns nil.
//
// Deprecated: the graph index has replaced the caches.
func (sn *Snapshot) Keeper() engine.Keeper { return nil }

// Kinds is the argument of Snapshot.Unchanged.
//
// Deprecated: use Snapshot.Changes.
type Kinds struct{}

// Kinds returns nil, which means that the database notes no changes.
//
// Deprecated: use Changes.
func (sn *Snapshot) Kinds([]Kind) *Kinds { return nil }

// Tells returns false.
//
// Deprecated: use Changes.
func (sn *Snapshot) Tells(*Kinds) bool { return false }

// Unchanged returns false, which means that it is not certain.
//
// Deprecated: use Changes.
func (sn *Snapshot) Unchanged(Revision, *Kinds, *engine.Subject) bool { return false }

// First implements engine.Scanner.
//
// Deprecated: use Subjects.
func (sn *Snapshot) First(resource engine.Object, relation, subjectType, subjectRelation string, limit int) ([]engine.Entry, bool, error) {
	return sn.page(graph.Down, resource, graph.Kind{Type: resource.Type, Relation: relation, SubjectType: subjectType, SubjectRelation: subjectRelation}, "", max(limit, 0))
}

// Holders implements engine.Scanner.
//
// Deprecated: use Resources.
func (sn *Snapshot) Holders(subjectType, subjectRelation string, ids []string, resourceType, relation string) ([]engine.Page, error) {
	const maxEntries = 4096
	var pages []engine.Page
	for entries := 0; len(pages) < len(ids) && entries < maxEntries; {
		subject := engine.Subject{Object: engine.Object{Type: subjectType, ID: ids[len(pages)]}, Relation: subjectRelation}
		page, more, err := sn.Resources(subject, resourceType, relation, "")
		if err != nil {
			return nil, err
		}
		pages = append(pages, engine.Page{Entries: page, More: more})
		entries += len(page)
	}
	return pages, nil
}

// Summarize returns errors.ErrUnsupported.
//
// Deprecated: it served the engine's search by prefix, and took an internal type.
func (sn *Snapshot) Summarize(any) (any, bool, error) { return nil, false, errors.ErrUnsupported }
