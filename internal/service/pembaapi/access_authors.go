package pembaapi

import (
	"cmp"
	"context"
	"reflect"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// addComparedAuthors is AddAuthors for one side of a comparison. A relationship whose caveat
// or expiration is only proposed has no author.
func addComparedAuthors(ctx context.Context, v *backend.ReadView, side engine.Reader, steps []*pembav1.ExplainStep) error {
	snap := v.Snap.Snapshot
	key := engine.Relationship.Key
	if v.Store != nil {
		key = v.Store.Prefix.StoredKey
	}
	if err := AddAuthors(ctx, snap, steps, key); err != nil {
		return err
	}
	for _, s := range steps {
		if s.Written == nil && s.WrittenBefore == nil {
			continue
		}
		r := key(keyOf(s.Relationship))
		stored, _, errStored := snap.Find(r.Resource, r.Relation, r.Subject)
		compared, _, errCompared := side.Find(r.Resource, r.Relation, r.Subject)
		if err := cmp.Or(errStored, errCompared); err != nil {
			return err
		}
		if !reflect.DeepEqual(stored, compared) {
			s.Written = nil
			s.WrittenBefore = nil
		}
	}
	return nil
}
