package store

import (
	"slices"
	"sort"
	"strings"
	"sync"
)

const (
	// storesPrefix begins the keys of the documents that describe OpenFGA stores.
	storesPrefix = "fga/stores/"

	// maxStoreChanges bounds a storeLog to about a megabyte.
	maxStoreChanges = 1 << 14
)

// storeLog lists the recent changes to the documents under storesPrefix, so that an index of them
// can catch up without reading the records of all other writes.
//
// Invariant: changes has every such change in (from, through], in the order of revisions.
type storeLog struct {
	mu      sync.Mutex
	from    Revision
	through Revision
	changes []storeChange
}

type storeChange struct {
	rev Revision
	key string
}

// note must be called before readers see the revision.
func (l *storeLog) note(r *ChangeRecord) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.Previous != l.through { // a replay writes revisions without noting them
		l.from = r.Previous
	}
	l.through = r.Revision
	for _, d := range r.Documents {
		if strings.HasPrefix(d.Key, storesPrefix) {
			l.changes = append(l.changes, storeChange{r.Revision, strings.Clone(d.Key)})
		}
	}
	if len(l.changes) > maxStoreChanges {
		dropped := len(l.changes) - maxStoreChanges/2
		l.from = max(l.from, l.changes[dropped-1].rev)
		l.changes = slices.Clone(l.changes[dropped:])
	}
}

// between returns the keys that changed in (after, to], if it knows all of them.
func (l *storeLog) between(after, to Revision) (keys []string, known bool) {
	if after == to {
		return nil, true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if after < l.from || to > l.through {
		return nil, false
	}
	first := sort.Search(len(l.changes), func(i int) bool { return l.changes[i].rev > after })
	for _, c := range l.changes[first:] {
		if c.rev > to {
			break
		}
		keys = append(keys, c.key)
	}
	return keys, true
}

// StoresMark identifies a state for ChangedStores. A revision alone would not, because loading a
// dump replaces the history.
type StoresMark struct {
	Revision Revision
	log      *storeLog
}

// StoresMark returns the mark of the snapshot. It remains valid after Close.
func (sn *Snapshot) StoresMark() StoresMark {
	return StoresMark{Revision: sn.rev, log: sn.db.stores}
}

// ChangedStores returns the sorted keys of the OpenFGA stores' documents that were written or deleted
// between the snapshot and an earlier or later state. It does not read the database. known is false
// for the zero mark, for one of another history, and if too many have changed since.
func (sn *Snapshot) ChangedStores(other StoresMark) (keys []string, known bool) {
	if other.log == nil || other.log != sn.db.stores {
		return nil, false
	}
	keys, known = other.log.between(min(other.Revision, sn.rev), max(other.Revision, sn.rev))
	slices.Sort(keys)
	return slices.Compact(keys), known
}
