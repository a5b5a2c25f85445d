package openfga

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/replica"
	keyscope "github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// StatesAt is StateAt for a comparison of two revisions, between which the store or the given
// model may have been created, or the store deleted. A side that lacks the model uses the other's.
// A deleted store stays inaccessible to its tenant's key.
func (s *Service) StatesAt(ctx context.Context, snaps [2]*replica.Snapshot, id, modelID string) (states [2]*State, _ error) {
	if s == nil || snaps[0].Revision() == snaps[1].Revision() {
		t, err := s.StateAt(ctx, snaps[0], id, modelID)
		return [2]*State{t, t}, err
	}
	now, err := s.answering(ctx, id)
	if err != nil && !IsNotFound(err) {
		return states, err
	}
	var known [2]*knownStore
	for i, snap := range snaps {
		if known[i], err = s.findStore(snap.Snapshot, id); err != nil && !IsNotFound(err) {
			return states, err
		}
	}
	last := 1 // the side that has every model
	if known[1] == nil || (known[0] != nil && snaps[0].Revision() > snaps[1].Revision()) {
		last = 0
	}
	other := 1 - last
	if known[last] == nil {
		return states, absentAt(id, snaps[last])
	} else if known[other] != nil && known[other].Space != known[last].Space {
		return states, Invalid("store '%s' was deleted and imported again between the revisions: compare each with a revision at which it was absent", id)
	}
	deleted := now == nil || now.Space != known[last].Space
	if deleted && !keyscope.Of(ctx).AllStores() {
		return states, storeNotFound(id)
	}
	if states[last], err = s.stateOf(ctx, snaps[last], known[last], modelID); err != nil {
		return states, err
	}
	states[last].deleted = deleted
	states[other] = new(*states[last])
	states[other].Empty = known[other] == nil || known[other].Newest == ""
	if states[other].Empty {
		return states, nil
	}
	then, err := s.stateOf(ctx, snaps[other], known[other], "")
	if err == nil && modelID == "" {
		states[other].Model = then.Model
	}
	return states, err
}

// ChangedStores returns the caller's stores whose tuples or newest model changed between two
// revisions, by id. A store without a model counts as absent.
func (s *Service) ChangedStores(ctx context.Context, older, newer *replica.Snapshot) (changed []*pembav1.RelatedComparison, _ error) {
	if s == nil || older.Revision() == newer.Revision() {
		return nil, nil
	}
	stores := map[string][2]storeDocument{}
	key := keyscope.Of(ctx)
	for i, snap := range []*replica.Snapshot{older, newer} {
		for found, err := range storesAfter(ctx, snap.Snapshot, "") {
			if err := cmp.Or(err, s.config.Engine.Pause(ctx)); err != nil {
				return nil, err
			}
			if pair := stores[found.id]; found.Newest != "" && key.Store(found.id) {
				pair[i] = found.storeDocument
				stores[found.id] = pair
			}
		}
	}
	if len(stores) == 0 {
		return nil, nil
	}
	written := map[store.Namespace]bool{}
	err := forEach(newer.Records(ctx, older.Revision(), s.config.Engine.Pause), func(r *store.RecordReader) error {
		for c := range r.Changes(store.AllTuples) {
			name := c.Relationship.Resource.Type
			written[store.Namespace(name[:strings.IndexByte(name, ':')+1])] = true
		}
		return nil
	})
	for _, id := range slices.Sorted(maps.Keys(stores)) {
		if was, is := stores[id][0], stores[id][1]; was.Space != is.Space || was.Newest != is.Newest || written[is.Space.namespace()] {
			changed = append(changed, &pembav1.RelatedComparison{StoreId: id, StoreName: cmp.Or(is.Name, was.Name)})
		}
	}
	return changed, err
}

// Name returns the name of the store.
func (t *State) Name() string { return t.known.Name }
