package store

import "sync/atomic"

// Which sets get a member list. Making one costs more than a check, and may be in vain. So a
// set must have been walked several times first, and all lists together may cost only a
// part of what the walks have cost, plus what lists have saved. The unit is a read.

const (
	fewestWalks = 4       // of a set before it gets a list
	fewestReads = 32      // of these walks together
	againWalks  = 64      // before a list is replaced that is still right for most subjects
	retryReads  = 1 << 18 // before a set is tried again that could not be listed

	walksShare = 8      // lists may cost an eighth of the walks
	savedByHit = 2      // the least that an answer from a list saves
	mostCredit = 50_000 // about 25 ms

	// refusalWeight is what counts as wasted when a set gets no list for lack of room. So
	// a full table is dropped at last, and then fills with the sets that are in use now.
	refusalWeight = 4
)

type listBudget struct {
	credit atomic.Int64 // that making lists may still cost
	wasted atomic.Int64 // bytes of lists that were replaced or have lost their shape
	full   atomic.Bool
	eager  bool // every set gets a list at once; for tests
}

// walkCount is what the walks of one set have cost. Sets that share a slot overwrite each
// other's count, so only those that are walked often reach a count that matters. Concurrent walks
// may count as one.
type walkCount struct {
	tag    uint32 // of the set's hash
	failed bool   // it could not be listed, or its list is still being made
	walks  uint8  // 7 bits
	reads  int    // 24 bits
}

func (s *listSlot) count(hash uint64) walkCount {
	n, tag := s.walks.Load(), uint32(hash>>32)
	if uint32(n>>32) != tag {
		return walkCount{tag: tag}
	}
	return walkCount{tag, n>>31&1 != 0, uint8(n >> 24 & 0x7f), int(n & (1<<24 - 1))}
}

func (s *listSlot) setCount(c walkCount) {
	s.walks.Store(uint64(c.tag)<<32 | uint64(flags(c.failed))<<31 | uint64(min(c.walks, 0x7f))<<24 | uint64(min(c.reads, 1<<24-1)))
}

// walked counts a walk of a set at a revision, and reports whether it should get a list now.
func (t *lists) walked(rev Revision, k listKey, reads int) bool {
	slot, hash := t.slot(k)
	c := slot.count(hash)
	c.walks++
	c.reads += reads + 1
	if !t.eager && !c.due(slot.find(k), rev) {
		slot.setCount(c)
		return false
	}
	slot.setCount(walkCount{tag: c.tag})
	if t.full.Load() {
		if t.wasted.Add(refusalWeight) > t.most/4 {
			t.clear()
		}
		return false
	}
	if t.earn(int64(c.reads/walksShare)) <= 0 && !t.eager {
		return false
	}
	slot.setCount(walkCount{tag: c.tag, failed: true}) // so that it is not attempted twice at once
	return true
}

// due reports whether a set has been walked enough. old is its list, if it has one.
func (c walkCount) due(old *list, rev Revision) bool {
	switch {
	case c.failed:
		return c.reads >= retryReads
	case old != nil && old.found > rev: // a new list would not be kept
		return false
	case old != nil && old.reshaped.Load() == never:
		return c.walks >= againWalks
	}
	return c.walks >= fewestWalks && c.reads >= fewestReads
}

// earn adds to the credit, and returns it.
func (b *listBudget) earn(reads int64) int64 {
	if credit := b.credit.Load(); reads == 0 || credit >= mostCredit {
		return credit
	}
	return b.credit.Add(min(reads, mostCredit))
}

// listed counts an attempt to make the list of a set.
func (t *lists) listed(k listKey, reads int, failed bool) {
	t.credit.Add(-int64(reads))
	slot, hash := t.slot(k)
	slot.setCount(walkCount{tag: uint32(hash >> 32), failed: failed})
}
