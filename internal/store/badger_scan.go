package store

import (
	"bytes"

	"github.com/dgraph-io/badger/v4"
)

// scan reads the keys with one prefix that are stored at a revision, in order. It must not be used
// concurrently.
//
// Its iterator returns every version of every key, and the scan selects among them. Badger would
// step over each old version, tombstone and later key itself, so that reads would pay for the history.
type scan struct {
	view     view
	it       *badger.Iterator
	end      []byte // no key from here on is stored; nil if unknown
	backward bool

	// With stopsAtAbsent, the scan also stops at some keys that are not stored, so that its
	// caller can decide to seek.
	stopsAtAbsent bool

	positioned bool
	current    []byte // the key
	found      stored
	present    bool
	err        error  // of reading the current key
	buffer     []byte // for a value that the iterator does not hold

	run   absentRun
	steps int // versions that it has stepped over
}

// keysBeforeSeek is the number of keys or versions that a scan steps over before it seeks, which
// costs about as much.
const keysBeforeSeek = 8

// scan returns a scan without a position: call seek first.
func (v view) scan(prefix []byte) (*scan, error) { return v.newScan(prefix, false) }

// scanBack returns a scan in descending order.
func (v view) scanBack(prefix []byte) (*scan, error) { return v.newScan(prefix, true) }

func (v view) newScan(prefix []byte, backward bool) (*scan, error) {
	s := &scan{view: v, backward: backward, run: v.backend.empty.newRun(v.revision())}
	if !backward && len(prefix) == 1 && prefix[0] == tableChanges && v.revision() < ^Revision(0) {
		s.end = revisionPrefix(tableChanges, v.revision()+1)
	}
	var err error
	s.it, err = v.backend.view(^Revision(0)).iterator(badger.IteratorOptions{Prefix: prefix, Reverse: backward})
	return s, err
}

// seek goes to the first key at or after key, in the direction of the scan. In ascending order, nil
// means the first key of the prefix.
func (s *scan) seek(key []byte) {
	s.endRun()
	s.it.Seek(key)
	s.settle()
}

func (s *scan) next() {
	s.leave()
	s.settle()
}

// advance goes to the first key at or after a later one, without a seek if it is near.
func (s *scan) advance(key []byte) {
	for range keysBeforeSeek {
		s.next()
		if !s.valid() || bytes.Compare(s.key(), key) >= 0 {
			return
		}
	}
	s.seek(key)
}

// settle goes from the first version of a key to the next key at which the scan stops.
func (s *scan) settle() {
	for {
		s.positioned = s.it.Valid() && (s.end == nil || bytes.Compare(s.it.Item().Key(), s.end) < 0)
		if !s.positioned {
			return
		}
		s.read()
		if s.present {
			s.endRun()
			return
		}
		s.run.add(s.current)
		if s.stopsAtAbsent {
			return
		}
		s.leave()
	}
}

// read selects the version of the iterator's key that the view sees. A key that cannot be read
// counts as present, so that value returns the error.
func (s *scan) read() {
	s.current = append(s.current[:0], s.it.Item().Key()...)
	s.present = false
	s.err = nil
	decided := true
	if s.backward {
		s.selectBackward()
	} else {
		decided = s.selectForward()
	}
	if !decided || (s.present && s.found.mark == overflowMark) {
		s.found, s.present, s.err = s.view.getAppend(s.buffer[:0], s.current)
		s.buffer = s.found.value
	}
	s.present = s.present || s.err != nil
}

// selectForward returns false if the key has too many later versions to step over.
func (s *scan) selectForward() bool {
	for range keysBeforeSeek {
		if s.seesVersion() {
			s.found, s.present, s.err = readItem(s.it.Item())
			return true
		}
		s.step()
		if !s.atCurrent() {
			return true
		}
	}
	return false
}

// selectBackward passes all versions of the key, which come oldest first.
func (s *scan) selectBackward() {
	for ; s.atCurrent(); s.step() {
		if s.seesVersion() {
			s.found, s.present, s.err = readItem(s.it.Item())
			s.buffer = append(s.buffer[:0], s.found.value...)
			s.found.value = s.buffer
		}
	}
}

// leave moves the iterator past the current key, or past a range around it that is known to be empty.
func (s *scan) leave() {
	if beyond := s.run.skip(s.backward); beyond != nil {
		s.it.Seek(beyond)
		return
	}
	for steps := 0; s.atCurrent(); steps++ {
		if steps == keysBeforeSeek {
			s.it.Seek(afterKey(s.current))
			return
		}
		s.step()
	}
}

func (s *scan) step() {
	s.steps++
	s.it.Next()
}

func (s *scan) atCurrent() bool { return s.it.Valid() && bytes.Equal(s.it.Item().Key(), s.current) }

func (s *scan) seesVersion() bool { return Revision(s.it.Item().Version()) <= s.view.revision() }

func (s *scan) endRun() { s.run.end(s.backward) }

func (s *scan) valid() bool { return s.positioned }

func (s *scan) close() {
	s.endRun()
	s.view.backend.steps.Add(int64(s.steps))
	s.it.Close()
}

// key returns the current key. It is valid until the scan moves.
func (s *scan) key() []byte { return s.current }

// version returns the revision that wrote the current entry.
func (s *scan) version() Revision { return s.found.version }

// size returns roughly the stored size of the current entry in bytes.
func (s *scan) size() int64 { return int64(len(s.current) + len(s.found.value) + entryOverhead) }

// mark returns the user byte of the current entry.
func (s *scan) mark() byte { return s.found.mark }

// value returns the current value. It is valid until the scan moves.
func (s *scan) value() ([]byte, error) {
	if len(s.found.value) == 0 {
		return nil, s.err
	}
	return s.found.value, s.err
}
