package store

import (
	"hash/maphash"
	"math/bits"
	"time"
)

// keyFilter is a Bloom filter of the forward keys that are stored. It saves an import the
// reads that find nothing, in whatever order its keys come. Reading all keys takes too long
// in a large store, so only an import into a nearly empty one gets a filter, which then
// grows with it.
type keyFilter struct {
	seed   maphash.Seed
	layers [][]uint64 // each key has four bits in one word of one layer
	room   int        // keys that the last layer still takes
	spare  int64      // bytes for further layers
	used   time.Time  // of the last large transaction
}

const (
	filterRead   = 100_000 // versions that are read at most to make a filter
	filterIdle   = 10 * time.Minute
	filterShare  = 4       // it takes at most a quarter as much memory as the cache
	filterWords  = 1 << 18 // of the first layer
	filterGrowth = 8
	keysAWord    = 4 // then one key in 200 is wrongly taken for stored
)

// filterFor returns the filter for a transaction, nil if there is none. The caller holds mu.
func (s *Store) filterFor(v *validator) *keyFilter {
	d := v.db
	large := len(v.tx.Updates) >= s.config.Thresholds.FilterUpdates
	if large && d.filter == nil && !d.unfiltered {
		d.filter = s.newFilter()
		d.unfiltered = d.filter == nil
	}
	switch {
	case d.filter == nil:
	case large:
		d.filter.used = v.now
	case v.now.Sub(d.filter.used) > filterIdle:
		d.filter = nil
	}
	return d.filter
}

// newFilter returns a filter of all keys that have a version or are being written; nil if
// these are too many, or cannot be read.
func (s *Store) newFilter() *keyFilter {
	f := &keyFilter{seed: maphash.MakeSeed(), spare: s.config.CacheBytes / filterShare}
	if s.state.relationships() > filterRead || !f.grow(filterWords) {
		return nil
	}
	all := s.db().backend.view(^Revision(0))
	versions, err := all.scanVersions([]byte{tableForward})
	if err != nil {
		return nil
	}
	defer versions.close()
	versions.seek(nil)
	for n := 0; versions.valid(); versions.next() {
		n++
		if n > filterRead {
			return nil
		}
		f.add(versions.key())
	}
	for _, pendingWrite := range s.pendingWrites {
		f.addAll(pendingWrite.validator.changes)
	}
	if all.fault() != nil {
		return nil
	}
	return f
}

// grow adds a layer, and reports whether there was room for it.
func (f *keyFilter) grow(words int) bool {
	if f.spare < 8*int64(words) {
		return false
	}
	f.layers = append(f.layers, make([]uint64, words))
	f.room = keysAWord * words
	f.spare -= 8 * int64(words)
	return true
}

// place returns the index of a key's word, before it is cut to the size of a layer, and the
// key's bits in that word.
func (f *keyFilter) place(key []byte) (word int, bits uint64) {
	h := maphash.Bytes(f.seed, key)
	return int(h >> 33), 1<<(h&63) | 1<<(h>>6&63) | 1<<(h>>12&63) | 1<<(h>>18&63)
}

// add adds a key. Without room for another layer it overfills the last, which then saves
// fewer reads.
func (f *keyFilter) add(key []byte) {
	f.room--
	if f.room == 0 {
		f.grow(min(filterGrowth*len(f.layers[len(f.layers)-1]), max(int(floorPower(f.spare/8)), filterWords)))
	}
	word, bits := f.place(key)
	last := f.layers[len(f.layers)-1]
	last[word&(len(last)-1)] |= bits
}

// addAll adds the keys that a transaction creates.
func (f *keyFilter) addAll(changes []*change) {
	if f == nil {
		return
	}
	for _, c := range changes {
		if !c.had {
			f.add(c.key)
		}
	}
}

// lacks reports whether it is known that a key is not stored.
func (f *keyFilter) lacks(key []byte) bool {
	if f == nil {
		return false
	}
	word, bits := f.place(key)
	for _, layer := range f.layers {
		if layer[word&(len(layer)-1)]&bits == bits {
			return false
		}
	}
	return true
}

// floorPower returns the largest power of two up to n, and at least 1.
func floorPower(n int64) int64 { return 1 << (bits.Len64(uint64(max(n, 1))) - 1) }
