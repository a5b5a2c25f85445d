package store

import (
	"bytes"

	"github.com/dgraph-io/badger/v4"
)

// versionScan reads all versions of the keys with one prefix up to a revision, removals included:
// keys in order, and the newest version of each first. It must not be used concurrently.
type versionScan struct {
	view     view
	it       *badger.Iterator
	overflow *badger.Iterator // while it is at a marker, the versions that this stands for
	err      error            // why those cannot be read
}

// scanVersions returns a scan without a position: call seek first.
func (v view) scanVersions(prefix []byte) (*versionScan, error) {
	it, err := v.iterator(badger.IteratorOptions{Prefix: prefix})
	return &versionScan{view: v, it: it}, err
}

// seek goes to the first key at or after key; nil means the first key of the prefix.
func (s *versionScan) seek(key []byte) {
	s.it.Seek(key)
	s.followMarker()
}

func (s *versionScan) next() {
	if s.overflow != nil {
		s.overflow.Next()
		if s.overflow.Valid() && s.overflow.Item().Version() >= s.it.Item().Version() {
			return
		}
	}
	s.it.Next()
	s.followMarker()
}

func (s *versionScan) followMarker() {
	s.closeOverflow()
	s.err = nil
	if s.it.Valid() && s.it.Item().UserMeta() == overflowMark {
		s.overflow, s.err = s.view.overflowed(s.key())
	}
}

func (s *versionScan) closeOverflow() {
	if s.overflow != nil {
		s.overflow.Close()
		s.overflow = nil
	}
}

func (s *versionScan) close() {
	s.closeOverflow()
	s.it.Close()
}

// present returns the first key from the given one on that is stored at a revision; nil if there is
// none. After most versions of other keys, it returns the key that it has reached.
func (s *versionScan) present(from []byte, rev Revision, most int) []byte {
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

func (s *versionScan) valid() bool { return s.it.Valid() && s.key()[0] < tableOverflowed }

// key returns the current key. It is valid until the scan moves.
func (s *versionScan) key() []byte { return s.it.Item().Key() }

func (s *versionScan) item() *badger.Item {
	if s.overflow != nil {
		return s.overflow.Item()
	}
	return s.it.Item()
}

// version returns the revision that wrote the current version.
func (s *versionScan) version() Revision { return Revision(s.item().Version()) }

// removed reports whether the current version removes its key.
func (s *versionScan) removed() bool { return isRemoval(s.item()) }

// size returns roughly the stored size of the current version in bytes.
func (s *versionScan) size() int64 { return itemSize(s.item()) }

// mark returns the user byte of the current version.
func (s *versionScan) mark() byte { return s.item().UserMeta() &^ removalMark }

// value returns the current value. It is valid until the scan moves.
func (s *versionScan) value() ([]byte, error) {
	if s.err != nil {
		return nil, s.err
	}
	found, _, err := readItem(s.item())
	return found.value, err
}
