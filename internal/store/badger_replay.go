package store

import (
	"bytes"

	"github.com/dgraph-io/badger/v4"
)

// withoutStored omits the entries that the database already has at their revision. A start applies
// the log again, and the duplicates take space until a compaction, which a full disk prevents.
// Looking for them costs more than writing them, so it is done only when space is short.
//
// After a missing entry, every removal is written again. A crash may have kept a removal but lost an
// earlier version from the same group, which a compaction would uncover if it were in a newer table.
func (b *backend) withoutStored(rev Revision, entries []entry) []entry {
	if rev > b.recovered || b.dir == "" || b.roomFor(b.config.MinFree) == nil {
		return entries
	}
	txn := b.db.NewTransactionAt(uint64(rev), false)
	defer txn.Discard()
	versions := txn.NewIterator(badger.IteratorOptions{AllVersions: true})
	defer versions.Close()
	var missing []entry
	for _, e := range entries {
		versions.Seek(e.key)
		if !versions.Valid() || !e.storedAs(versions.Item(), rev) {
			b.replayHasGap.Store(true)
			missing = append(missing, e)
		} else if e.remove && b.replayHasGap.Load() {
			missing = append(missing, e)
		}
	}
	return missing
}

func (e *entry) storedAs(item *badger.Item, rev Revision) (same bool) {
	if !bytes.Equal(item.Key(), e.key) || Revision(item.Version()) != rev || item.IsDeletedOrExpired() != e.remove {
		return false
	}
	err := item.Value(func(value []byte) error {
		same = e.remove || (item.UserMeta() == e.mark && bytes.Equal(value, e.value))
		return nil
	})
	return same && err == nil
}
