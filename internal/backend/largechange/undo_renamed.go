package largechange

import (
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/change/undo"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// checkNotRenamed refuses an undo whose relations have had other names since a revision, because
// it would not see the revocations under those names.
func checkNotRenamed(b *backend.Backend, v *backend.ReadView, since store.Revision, plan *undo.Plan) error {
	revisions, err := v.Snap.SchemaRevisions()
	revisions = slices.DeleteFunc(revisions, func(r store.Revision) bool { return r <= since })
	if err != nil || v.Store != nil || len(revisions) < 2 {
		return err
	}
	named := map[*schema.Relation]bool{}
	for u := range plan.Updates() {
		named[v.Engine.Schema.Relation(u.Relationship.Resource.Type, u.Relationship.Relation)] = true
		named[v.Engine.Schema.Relation(u.Relationship.Subject.Type, u.Relationship.Subject.Relation)] = true
	}
	delete(named, nil)
	for _, rev := range revisions {
		snap, err := b.Replica.AnyClock().SnapshotAt(rev)
		if err != nil {
			return err
		}
		then, err := snap.Schema()
		snap.Close()
		if err != nil {
			return err
		}
		for r := range named {
			if t := then.Type(r.Type.Name); t != nil && lacks(t, r) && slices.ContainsFunc(t.Members, func(other *schema.Relation) bool { return lacks(r.Type, other) }) {
				return undoRefusal(nil, fmt.Errorf("%s had another name at revision %d, and may have been revoked under it; undo the rest with a filter", r, rev))
			}
		}
	}
	return nil
}

// lacks reports whether another version of r's type has no member of its name and kind.
func lacks(t *schema.Type, r *schema.Relation) bool {
	same := t.Relation(r.Name)
	return same == nil || same.IsPermission() != r.IsPermission()
}
