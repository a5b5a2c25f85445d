package store

import (
	"bytes"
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
	err = item.Value(func(value []byte) error {
		buf = append(buf, value...)
		return nil
	})
	if err != nil {
		return stored{}, false, &StorageError{Op: "reading", Err: err}
	}
	return stored{value: buf, mark: item.UserMeta(), version: Revision(item.Version())}, true, nil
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

// scan reads the keys with one prefix in order. It must not be used concurrently.
type scan struct {
	it     *badger.Iterator
	prefix []byte

	// With current, the scan itself skips old versions and removed keys. Badger would step
	// through every version, so that reads would pay for the history.
	current bool
	skipped []byte // buffer for the key that it leaves
	steps   int    // versions that it has stepped over
}

// keysBeforeSeek is the number of keys or versions that a scan steps over before it seeks, which
// costs about as much.
const keysBeforeSeek = 8

// scan returns a scan without a position: call seek first.
func (v view) scan(prefix []byte) (*scan, error) {
	s, err := v.scanVersions(prefix)
	if err == nil {
		s.current = true
	}
	return s, err
}

// scanBack returns a scan in descending order.
func (v view) scanBack(prefix []byte) (*scan, error) {
	return v.newScan(badger.IteratorOptions{Prefix: prefix, Reverse: true})
}

// scanVersions returns a scan of all versions up to the view's revision, removals
// included, the newest of each key first.
func (v view) scanVersions(prefix []byte) (*scan, error) {
	return v.newScan(badger.IteratorOptions{Prefix: prefix, AllVersions: true})
}

// newScan needs no prefetching, because values are stored beside their keys.
func (v view) newScan(o badger.IteratorOptions) (_ *scan, err error) {
	defer v.recoverStopped(&err)
	return &scan{it: v.txn.NewIterator(o), prefix: o.Prefix}, nil
}

// present seeks in a scan of versions, and returns the first key from there on that
// is stored at a revision; nil if there is none. After most versions of other keys,
// it returns the key that it has reached.
func (s *scan) present(from []byte, rev Revision, most int) []byte {
	s.seek(from)
	var removed []byte
	for ; s.valid() && most > 0; s.next() {
		if s.version() <= rev && !bytes.Equal(s.key(), removed) {
			if !s.removed() {
				break
			}
			removed = append(removed[:0], s.key()...)
		}
		most--
	}
	if !s.valid() {
		return nil
	}
	return bytes.Clone(s.key())
}

// seek goes to the first key at or after key; nil means the first key of the
// prefix.
func (s *scan) seek(key []byte) {
	if key == nil {
		key = s.prefix
	}
	s.it.Seek(key)
	s.skipRemoved()
}

func (s *scan) next() {
	if !s.current {
		s.it.Next()
		return
	}
	s.skipKey()
	s.skipRemoved()
}

func (s *scan) skipRemoved() {
	for s.current && s.it.Valid() && s.removed() {
		s.skipKey()
	}
}

// skipKey goes to the newest version of the next key.
func (s *scan) skipKey() {
	s.skipped = append(s.skipped[:0], s.key()...)
	for range keysBeforeSeek {
		s.steps++
		if s.it.Next(); !s.it.Valid() || !bytes.Equal(s.key(), s.skipped) {
			return
		}
	}
	s.it.Seek(afterKey(s.skipped))
}

// advance goes to the first key at or after a later one, without a seek if it is near.
func (s *scan) advance(key []byte) {
	for range keysBeforeSeek {
		if s.skipKey(); !s.valid() || bytes.Compare(s.key(), key) >= 0 {
			return
		}
	}
	s.seek(key)
}

func (s *scan) valid() bool { return s.it.ValidForPrefix(s.prefix) }
func (s *scan) close()      { s.it.Close() }

// key returns the current key. It is valid until the scan moves.
func (s *scan) key() []byte { return s.it.Item().Key() }

// version returns the revision that wrote the current entry.
func (s *scan) version() Revision { return Revision(s.it.Item().Version()) }

// removed reports whether the current version removes its key.
func (s *scan) removed() bool { return s.it.Item().IsDeletedOrExpired() }

// size returns roughly the stored size of the current entry in bytes.
func (s *scan) size() int64 { return s.it.Item().EstimatedSize() + entryOverhead }

// mark returns the user byte of the current entry.
func (s *scan) mark() byte { return s.it.Item().UserMeta() }

// value returns the current value. It is valid until the scan moves.
func (s *scan) value() ([]byte, error) {
	item := s.it.Item()
	if item.ValueSize() == 0 {
		return nil, nil
	}
	var value []byte
	err := item.Value(func(v []byte) error {
		value = v
		return nil
	})
	if err != nil {
		return nil, &StorageError{Op: "reading", Err: err}
	}
	return value, nil
}
