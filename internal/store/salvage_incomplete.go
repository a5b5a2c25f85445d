package store

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// A crash can leave parts of the revisions that were being written. Salvage then returns to the newest
// revision whose state hash matches. It never goes back beyond the pending writes of one write, or below a
// revision that was durable, because only damage explains such a mismatch.

// noteRecent keeps the state hashes of the newest records.
func (s *salvage) noteRecent(rev Revision, hash Hash) {
	s.recent[rev] = hash
	if len(s.recent) < 16*maxPendingWrites {
		return
	}
	oldest := s.recentRevisions()[0]
	maps.DeleteFunc(s.recent, func(rev Revision, _ Hash) bool { return rev < oldest })
}

// recentRevisions returns those that may have been pending and the one before them, the oldest first.
func (s *salvage) recentRevisions() []Revision {
	all := slices.Sorted(maps.Keys(s.recent))
	return all[max(len(all)-maxPendingWrites-1, 0):]
}

// omitIncomplete follows a comparison that has failed. If an earlier revision matches, it repeats it there.
func (s *salvage) omitIncomplete() error {
	candidates := slices.DeleteFunc(s.recentRevisions(), func(rev Revision) bool { return rev < s.durable })
	if len(candidates) == 0 {
		return nil
	}
	inverses, err := s.inverseHashes(candidates)
	if err != nil {
		return err
	}
	hashes := s.found
	for i, rev := range slices.Backward(candidates) {
		for index := range hashes {
			hashes[index].join(inverses[i][index])
		}
		if slices.Contains(hashes[:], s.recent[rev]) {
			s.fault(fmt.Sprintf("the revisions after %d are incomplete, as after a crash, and were left out", rev))
			s.Salvaged = Salvaged{Revision: rev, Faults: s.Faults}
			s.recorded = s.recent[rev]
			s.limit = rev
			return s.compare()
		}
	}
	return nil
}

// inverseHashes returns, for each candidate and index, what takes the state hash back to it from the
// next candidate, or from the newest versions.
func (s *salvage) inverseHashes(candidates []Revision) ([][len(indexes)]Hash, error) {
	inverses := make([][len(indexes)]Hash, len(candidates))
	var key []byte
	var histories [len(indexes)][]salvagedCopy
	finishKey := func() {
		for index, history := range histories {
			slices.SortStableFunc(history, func(a, b salvagedCopy) int { return cmp.Compare(a.version, b.version) })
			for n := 1; n < len(history); n++ {
				next, _ := slices.BinarySearch(candidates, history[n].version)
				inverse := &inverses[next-1][index]
				if history[n].present {
					inverse.remove(key, history[n].value, history[n].mark)
				}
				if history[n-1].present {
					inverse.add(key, history[n-1].value, history[n-1].mark)
				}
			}
			histories[index] = append(history[:0], salvagedCopy{}) // the first is the state at the oldest candidate
		}
	}
	addVersion := func(index byte, c salvagedCopy) {
		if c.version > candidates[0] {
			histories[index] = append(histories[index], c)
		} else if c.version >= histories[index][0].version {
			histories[index][0] = c
		}
	}
	err := s.versions.Each(func(record []byte) error {
		e := sortedEntry(record)
		if e.key[0] != tableForward && e.key[0] != tableDocuments {
			return nil
		}
		if !bytes.Equal(e.key, key) {
			finishKey()
			key = append(key[:0], e.key...)
		}
		index, c := decodeSalvaged(e.value)
		c.value = bytes.Clone(c.value)
		if e.key[0] == tableForward {
			addVersion(index, c)
		} else { // a document, such as a page of a tuple log, counts in the state hash by either index
			addVersion(0, c)
			addVersion(1, c)
		}
		return s.ctx.Err()
	})
	finishKey()
	return inverses, err
}
