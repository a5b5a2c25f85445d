package store

import (
	"cmp"
	"errors"

	"github.com/dgraph-io/badger/v4"
)

// view reads at one revision. It is safe for concurrent use and need not be closed.
type view struct {
	txn     *badger.Txn
	backend *backend
}

func (b *backend) view(rev Revision) view {
	return view{txn: b.db.NewTransactionAt(uint64(rev), false), backend: b}
}

// fault returns why data that was read may be wrong, nil if it is right.
func (v view) fault() error { return v.backend.fault() }

// revision returns the revision that the view is at.
func (v view) revision() Revision { return Revision(v.txn.ReadTs()) }

// stored is a value with its metadata.
type stored struct {
	value   []byte
	mark    byte
	version Revision // the revision that wrote it
}

// get returns a copy of the value of a key.
func (v view) get(key []byte) (stored, bool, error) { return v.getAppend(nil, key) }

// getAppend is get with the value appended to buf.
func (v view) getAppend(buf, key []byte) (stored, bool, error) {
	if err := v.fault(); err != nil {
		return stored{}, false, err
	}
	item, err := v.item(key)
	if fault := v.fault(); fault != nil {
		return stored{}, false, fault
	}
	if errors.Is(err, badger.ErrKeyNotFound) {
		return stored{}, false, nil
	}
	if err != nil {
		return stored{}, false, &StorageError{Op: "reading", Err: err}
	}
	if item.UserMeta() == overflowMark {
		it, err := v.overflowed(key)
		if err != nil {
			return stored{}, false, err
		}
		defer it.Close()
		item = it.Item()
	}
	found, present, err := readItem(item)
	if present {
		found.value = append(buf, found.value...)
	}
	return found, present, cmp.Or(v.fault(), err)
}

func (v view) item(key []byte) (_ *badger.Item, err error) {
	defer v.recoverStopped(&err)
	return v.txn.Get(key)
}

// recoverStopped turns the panic of a read from a stopped database into its fault. Badger has
// no memory table if it could not create a log for one, and then every read panics. Asking
// for the fault first is not enough: the read may be waiting for Badger's lock at that moment.
func (v view) recoverStopped(err *error) {
	if fault := v.fault(); fault != nil && recover() != nil {
		*err = fault
	}
}

// iterator returns an iterator over all versions up to the view's revision, as they are stored. It
// needs no prefetching, because values are stored beside their keys.
func (v view) iterator(o badger.IteratorOptions) (_ *badger.Iterator, err error) {
	defer v.recoverStopped(&err)
	o.AllVersions = true
	return v.txn.NewIterator(o), nil
}

// readItem returns a version, unless it is a removal. The value is valid as long as the item.
func readItem(item *badger.Item) (found stored, present bool, _ error) {
	if isRemoval(item) {
		return stored{}, false, nil
	}
	found = stored{mark: item.UserMeta(), version: Revision(item.Version())}
	if item.ValueSize() == 0 {
		return found, true, nil
	}
	err := item.Value(func(value []byte) error {
		found.value = value
		return nil
	})
	if err != nil {
		return stored{}, false, &StorageError{Op: "reading", Err: err}
	}
	return found, true, nil
}

func isRemoval(item *badger.Item) bool {
	return item.IsDeletedOrExpired() || item.UserMeta() == removalMark
}

// itemSize returns roughly the stored size of a version in bytes.
func itemSize(item *badger.Item) int64 { return item.KeySize() + item.ValueSize() + entryOverhead }
