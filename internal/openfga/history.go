package openfga

import (
	"context"
	"strings"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// History translates the records of consecutive revisions into the events of all stores. Records
// name only spaces, so it keeps the stores that existed at the revision before.
type History struct {
	replica *replica.Replica
	spaces  map[string]space // by the id of the store
	stores  map[space]Event  // only their ids and names
}

// Event is a change of a tuple, the deletion of a store, or else a new model.
type Event struct {
	StoreID, StoreName string
	Change             *store.Change // with the names of the model
	StoreDeleted       bool
}

// NewHistory returns a History for the records after a revision.
func NewHistory(ctx context.Context, r *replica.Replica, after store.Revision) (*History, error) {
	snap, err := r.AnyClock().SnapshotAt(after)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	h := &History{replica: r, spaces: map[string]space{}, stores: map[space]Event{}}
	return h, forEach(storesAfter(ctx, snap.Snapshot, ""), func(found *knownStore) error {
		h.remember(found.id, &found.storeDocument)
		return nil
	})
}

func (h *History) remember(id string, doc *storeDocument) {
	h.spaces[id] = doc.Space
	h.stores[doc.Space] = Event{StoreID: id, StoreName: doc.Name}
}

// Advance passes the events of the next record to emit.
//
// Tuples in a space without a store have none: they are being purged, or they are being restored,
// and then have their events when the store appears.
func (h *History) Advance(ctx context.Context, record *store.RecordReader, emit func(Event) error) error {
	for change := range record.Changes(store.AllTuples) {
		if err := h.tuple(spaceOfType(change.Relationship.Resource.Type), change, emit); err != nil {
			return err
		}
	}
	for changed := range record.Documents(StoresPrefix) {
		if !Reserves(changed.Key) {
			continue
		}
		if err := h.update(ctx, record.Revision, changed.Key, emit); err != nil {
			return err
		}
	}
	for changed := range record.Documents(dataPrefix) {
		if changed.Op != store.Create || !Reserves(changed.Key) {
			continue
		}
		in := space(changed.Key[len(dataPrefix):][:spaceLength])
		e, exists := h.stores[in]
		if exists && strings.HasPrefix(changed.Key, in.models()) && strings.HasSuffix(changed.Key, partKey("/", 0)) {
			if err := emit(e); err != nil {
				return err
			}
		}
	}
	return nil
}

func (h *History) tuple(in space, change store.Change, emit func(Event) error) error {
	e, exists := h.stores[in]
	if !exists {
		return nil
	}
	change.Relationship = in.prefix().Plain(change.Relationship)
	e.Change = &change
	return emit(e)
}

// update follows a write of a store's document.
func (h *History) update(ctx context.Context, at store.Revision, key string, emit func(Event) error) error {
	snap, err := h.replica.AnyClock().SnapshotAt(at)
	if err != nil {
		return err
	}
	defer snap.Close()
	var doc storeDocument
	version, err := get(snap.Snapshot, key, &doc)
	if err != nil {
		return err
	}
	id := strings.TrimPrefix(key, StoresPrefix)
	before, existed := h.spaces[id]
	if existed && before != doc.Space {
		e := h.stores[before]
		e.StoreDeleted = true
		delete(h.stores, before)
		delete(h.spaces, id)
		if err := emit(e); err != nil {
			return err
		}
	}
	if version == 0 {
		return nil
	}
	h.remember(id, &doc)
	if before == doc.Space {
		return nil
	}
	return forEach(snap.Tuples(ctx, store.Filter{Namespace: doc.Space.namespace()}, nil), func(u store.TupleUpdate) error {
		return h.tuple(doc.Space, store.Change{Op: store.Create, Relationship: u.Relationship}, emit)
	})
}
