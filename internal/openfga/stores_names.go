package openfga

import (
	"context"
	"iter"
	"slices"
	"strings"
	"sync"

	keyscope "github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
)

// storeNames finds stores by name. The first search builds it, and each later one reads only the
// stores that have changed since.
//
// Invariant: unless mark is zero, the maps have exactly the stores of that state.
type storeNames struct {
	mu    sync.Mutex
	mark  store.StoresMark
	ids   map[string][]string // sorted, by name
	names map[string]string   // by id
}

// storesAfter is like the function of that name, but may omit any store except the first few that
// have the name and are in the caller's scope.
func (n *storeNames) storesAfter(ctx context.Context, snap *store.Snapshot, name, after string, few int) iter.Seq2[*knownStore, error] {
	ids, err := n.candidates(ctx, snap, name, after, few)
	if err != nil { // the scan reports it, unless the page ends before the unreadable store
		return storesAfter(ctx, snap, after)
	}
	return func(yield func(*knownStore, error) bool) {
		for _, id := range ids {
			found := &knownStore{id: id}
			version, err := get(snap, StoresPrefix+id, &found.storeDocument)
			if version == 0 && err == nil {
				continue
			}
			if !yield(found, err) {
				return
			}
		}
	}
}

// candidates returns the sorted ids for storesAfter.
func (n *storeNames) candidates(ctx context.Context, snap *store.Snapshot, name, after string, few int) ([]string, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	uncertain, err := n.catchUp(ctx, snap)
	if err != nil {
		n.mark = store.StoresMark{}
		return nil, err
	}
	few += len(uncertain) // each of them may be in the index in vain
	ids := slices.DeleteFunc(uncertain, func(id string) bool { return id <= after })
	named := n.ids[name]
	first, found := slices.BinarySearch(named, after)
	if found {
		first++
	}
	scope := keyscope.Of(ctx)
	for _, id := range named[first:] {
		if few == 0 {
			break
		}
		if scope.Store(id) {
			ids = append(ids, id)
			few--
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// catchUp brings the index to the snapshot. If a concurrent call has already taken it further, it
// returns the ids of the stores that have changed in between.
func (n *storeNames) catchUp(ctx context.Context, snap *store.Snapshot) (uncertain []string, err error) {
	keys, known := snap.ChangedStores(n.mark)
	if !known {
		return nil, n.build(ctx, snap)
	}
	var changed []string
	for _, key := range keys {
		if id := strings.TrimPrefix(key, StoresPrefix); IsID(id) {
			changed = append(changed, id)
		}
	}
	if snap.Revision() < n.mark.Revision {
		return changed, nil
	}
	for _, id := range changed {
		var doc storeDocument
		version, err := get(snap, StoresPrefix+id, &doc)
		if err != nil {
			return nil, err
		}
		n.remove(id)
		if version != 0 {
			n.add(id, doc.Name)
		}
	}
	n.mark = snap.StoresMark()
	return nil, nil
}

func (n *storeNames) build(ctx context.Context, snap *store.Snapshot) error {
	n.mark = snap.StoresMark()
	n.ids = map[string][]string{}
	n.names = map[string]string{}
	return forEach(storesAfter(ctx, snap, ""), func(found *knownStore) error {
		n.add(found.id, found.Name)
		return nil
	})
}

func (n *storeNames) add(id, name string) {
	at, _ := slices.BinarySearch(n.ids[name], id)
	n.ids[name] = slices.Insert(n.ids[name], at, id)
	n.names[id] = name
}

func (n *storeNames) remove(id string) {
	name, ok := n.names[id]
	if !ok {
		return
	}
	delete(n.names, id)
	at, _ := slices.BinarySearch(n.ids[name], id)
	n.ids[name] = slices.Delete(n.ids[name], at, at+1)
	if len(n.ids[name]) == 0 {
		delete(n.ids, name)
	}
}
