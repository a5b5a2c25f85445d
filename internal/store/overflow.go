package store

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"sync"

	"github.com/dgraph-io/badger/v4"
)

// Badger keeps all versions of a key in one table, and builds each table in memory. So a key whose
// versions exceed Thresholds.KeyHistoryBytes overflows: from some revision on, each of its versions
// is stored under a key of its own, between which a table can end. Only the backend knows this.
// Reads, scans and dumps return the same versions either way, so members need not agree on it.
//
// Invariants, for a key that overflows from revision s:
//
//   - Its newest version in its own table is a marker at s. Earlier versions stay below the marker.
//   - Every version from s on is in tableOverflow. Entries there that precede s, or whose key has no
//     marker, are left over from a power failure, and are ignored.
//   - The marker, the version at s and the entry in tableOverflowed are written atomically. A log that
//     is applied again therefore writes each version where readers look for it.
//   - A removal in tableOverflow is an ordinary value. Badger would drop a tombstone, and so
//     uncover the version before it.
//
// Badger never drops such versions. Compact does, and returns a key whose remaining history is
// short to its own table.

// User bytes that no document has.
const (
	overflowMark byte = 0x40 // of the marker
	removalMark  byte = 0x20 // of a version in tableOverflow that removes its key
)

// overflows are the keys of a database that have overflowed. Readers follow markers instead.
type overflows struct {
	mu          sync.Mutex
	since       map[string]Revision
	untilSample int64 // bytes to write before the next key is measured
}

// all returns a copy of since.
func (o *overflows) all() map[string]Revision {
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.since)
}

func (o *overflows) add(key []byte, rev Revision) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.since[string(key)] = rev
}

// sample returns the entries whose history is to be measured, about four for each limit of bytes
// written. A key is thus chosen in proportion to its growth, without any state for each key. The
// chance that it grows by n times the limit unnoticed is about e^(-4n).
func (o *overflows) sample(rev Revision, entries []entry, limit int64) (chosen []entry) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range entries {
		e := &entries[i]
		if !isRewritable(e.key) {
			continue
		}
		o.untilSample -= e.size()
		if o.untilSample > 0 {
			continue
		}
		// The interval varies, or periodic writes could always hide the same key.
		seed := binary.AppendUvarint(slices.Clone(e.key), uint64(rev))
		o.untilSample = int64(crc32.ChecksumIEEE(seed)) % (limit/2 + 1)
		if o.since[string(e.key)] == 0 {
			chosen = append(chosen, *e)
		}
	}
	return chosen
}

// route returns entries as they are stored. It does not change its argument.
func (o *overflows) route(rev Revision, entries []entry) []entry {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.since) == 0 {
		return entries
	}
	copied := false
	for i, e := range entries {
		if since, found := o.since[string(e.key)]; !found || rev < since {
			continue
		}
		if !copied {
			entries = slices.Clone(entries)
			copied = true
		}
		entries[i] = overflowEntry(e, rev)
	}
	return entries
}

// overflowEntry returns the form of a version in tableOverflow.
func overflowEntry(e entry, rev Revision) entry {
	if e.remove {
		return entry{key: overflowKey(e.key, rev), mark: removalMark}
	}
	return entry{key: overflowKey(e.key, rev), value: e.value, mark: e.mark}
}

// markerEntries returns the entries that say that a key overflows from their revision on.
func markerEntries(key []byte) []entry {
	return []entry{{key: key, mark: overflowMark}, {key: overflowedKey(key)}}
}

// loadOverflows includes the keys that overflowed after the state at which the store is opened.
func (b *backend) loadOverflows() error {
	it, err := b.view(^Revision(0)).iterator(badger.IteratorOptions{Prefix: []byte{tableOverflowed}})
	if err != nil {
		return err
	}
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		b.overflows.add(it.Item().Key()[1:], Revision(it.Item().Version()))
	}
	return nil
}

// overflowLongHistories lets those keys of a write overflow that are found to exceed the limit.
func (b *backend) overflowLongHistories(rev Revision, entries []entry) error {
	if !b.config.upgrade.isAllowed() {
		return nil
	}
	limit := b.config.Thresholds.KeyHistoryBytes
	for _, e := range b.overflows.sample(rev, entries, limit) {
		long, err := b.hasLongHistory(e.key, rev, limit)
		if err != nil {
			return err
		}
		// The format is a file, which a process without descriptors cannot write. That must
		// not stop the store, and a later sample tries again.
		if !long || b.config.upgrade.record() != nil {
			continue
		}
		if err := b.await(b.commit(rev, append(markerEntries(e.key), overflowEntry(e, rev)))); err != nil {
			return err
		}
		b.overflows.add(e.key, rev)
	}
	return nil
}

// hasLongHistory reports whether the versions in a key's own table exceed a size, and all precede a
// revision. Later ones exist while a log is applied again, and would hide a marker.
func (b *backend) hasLongHistory(key []byte, before Revision, limit int64) (_ bool, err error) {
	all := b.view(^Revision(0))
	defer all.recoverStopped(&err)
	it := all.txn.NewKeyIterator(key, badger.IteratorOptions{})
	defer it.Close()
	var size int64
	for it.Rewind(); it.Valid() && size <= limit; it.Next() {
		if Revision(it.Item().Version()) >= before {
			return false, nil
		}
		size += itemSize(it.Item())
	}
	return size > limit, nil
}

// overflowed returns an iterator at the newest version of a key whose marker the view sees.
func (v view) overflowed(key []byte) (*badger.Iterator, error) {
	it, err := v.iterator(badger.IteratorOptions{Prefix: overflowPrefix(key)})
	if err != nil {
		return nil, err
	}
	it.Seek(overflowKey(key, v.revision()))
	if !it.Valid() {
		it.Close()
		return nil, &StorageError{Op: "reading", Err: fmt.Errorf("the versions of %.200q are missing; run `pemba node verify`", key)}
	}
	return it, nil
}

// overflowBytes returns the size of the versions in tableOverflow with revisions from the given
// one to the view's.
func (v view) overflowBytes(from Revision) (n int64) {
	for key, since := range v.backend.overflows.all() {
		if since > v.revision() {
			continue
		}
		it, err := v.overflowed([]byte(key))
		if err != nil {
			return n
		}
		for ; it.Valid() && Revision(it.Item().Version()) >= from; it.Next() {
			n += itemSize(it.Item())
		}
		it.Close()
	}
	return n
}
