package store

import (
	"bytes"
	"cmp"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
)

// emptyRanges remembers where scans have stepped over many keys without finding a stored one, so that
// later scans seek past them. Those keys are tombstones or, while a log is applied again, keys of
// later revisions. The result of a scan does not depend on it.
//
// Invariant: no key in a range is stored at any revision from the range's since to written. So a write
// cuts its keys out of the ranges before it begins, and only a scan at written may add a range.
type emptyRanges struct {
	minKeys int           // a shorter run is not remembered
	writes  atomic.Uint64 // counts the calls of beginWrite; changed under mu

	mu      sync.Mutex
	written Revision      // of the newest write that has begun
	ranges  []*emptyRange // sorted and disjoint
	bytes   int
}

// emptyRange has the keys in [from, to), neither of which is ever modified.
type emptyRange struct {
	from, to []byte
	since    Revision
	used     uint64 // the number of writes at its last use
}

const (
	emptyRangesBytes   = 2 << 20
	emptyRangeOverhead = 96
)

func (r *emptyRange) size() int { return len(r.from) + len(r.to) + emptyRangeOverhead }

// beginWrite must be called before entries are written, and with none when a database starts.
func (e *emptyRanges) beginWrite(rev Revision, entries []entry) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.writes.Add(1)
	e.written = max(e.written, rev)
	for i := 0; i < len(entries) && len(e.ranges) > 0; i++ {
		if !entries[i].remove {
			e.cut(entries[i].key)
		}
	}
}

// search returns the index of the first range that ends after a key, and whether it has the key.
func (e *emptyRanges) search(key []byte) (int, bool) {
	i := sort.Search(len(e.ranges), func(i int) bool { return bytes.Compare(e.ranges[i].to, key) > 0 })
	return i, i < len(e.ranges) && bytes.Compare(e.ranges[i].from, key) <= 0
}

func (e *emptyRanges) cut(key []byte) {
	i, found := e.search(key)
	if !found {
		return
	}
	after := *e.ranges[i]
	after.from = afterKey(slices.Clip(key))
	before := *e.ranges[i]
	before.to = after.from[:len(key)]
	e.replace(i, i+1, &before, &after)
}

// replace replaces ranges[i:j], and evicts the least recently used half if all exceed their memory.
func (e *emptyRanges) replace(i, j int, with ...*emptyRange) {
	with = slices.DeleteFunc(with, func(r *emptyRange) bool { return bytes.Equal(r.from, r.to) })
	e.bytes += rangesSize(with) - rangesSize(e.ranges[i:j])
	e.ranges = slices.Replace(e.ranges, i, j, with...)
	if e.bytes <= emptyRangesBytes {
		return
	}
	slices.SortStableFunc(e.ranges, func(a, b *emptyRange) int { return cmp.Compare(a.used, b.used) })
	e.ranges = slices.Delete(e.ranges, 0, len(e.ranges)/2)
	slices.SortFunc(e.ranges, func(a, b *emptyRange) int { return bytes.Compare(a.from, b.from) })
	e.bytes = rangesSize(e.ranges)
}

func rangesSize(ranges []*emptyRange) (n int) {
	for _, r := range ranges {
		n += r.size()
	}
	return n
}

// add records that a scan at rev found no key in [first, last], unless a write has begun since.
func (e *emptyRanges) add(first, last []byte, rev Revision, writes uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if rev != e.written || writes != e.writes.Load() {
		return
	}
	merged := &emptyRange{from: bytes.Clone(first), to: afterKey(slices.Clip(last)), since: rev, used: writes}
	i, overlaps := e.search(first)
	if overlaps {
		merged.from = e.ranges[i].from
	}
	j, overlaps := e.search(last)
	if overlaps {
		merged.to = e.ranges[j].to
		j++
	}
	e.replace(i, j, merged)
}

// around returns the bounds of the range that has a key at a revision; nil if there is none.
func (e *emptyRanges) around(key []byte, rev Revision) (from, to []byte) {
	e.mu.Lock()
	defer e.mu.Unlock()
	i, found := e.search(key)
	if !found || rev < e.ranges[i].since || rev > e.written {
		return nil, nil
	}
	r := e.ranges[i]
	r.used = e.writes.Load()
	return r.from, r.to
}

// absentRun is the keys that a scan has passed since its last stored key or seek.
type absentRun struct {
	empty  *emptyRanges
	rev    Revision
	writes uint64 // when the scan began

	keys        int
	first, last []byte // in the direction of the scan
}

func (e *emptyRanges) newRun(rev Revision) absentRun {
	return absentRun{empty: e, rev: rev, writes: e.writes.Load()}
}

func (r *absentRun) add(key []byte) {
	if r.keys == 0 {
		r.first = append(r.first[:0], key...)
	}
	r.last = append(r.last[:0], key...)
	r.keys++
}

// skip returns a key to seek to, or nil. It looks for one only when the steps have cost as much as a
// seek, so that many small ranges cannot slow a scan down.
func (r *absentRun) skip(backward bool) []byte {
	if r.keys == 0 || r.keys%min(keysBeforeSeek, r.empty.minKeys) != 0 {
		return nil
	}
	from, to := r.empty.around(r.last, r.rev)
	switch {
	case !backward:
		return to
	case bytes.Equal(from, r.last):
		return nil
	}
	return from
}

func (r *absentRun) end(backward bool) {
	switch {
	case r.keys < r.empty.minKeys:
	case backward:
		r.empty.add(r.last, r.first, r.rev, r.writes)
	default:
		r.empty.add(r.first, r.last, r.rev, r.writes)
	}
	r.keys = 0
}
