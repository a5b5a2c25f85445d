package store

import (
	"slices"
	"sync"
)

// requestIndex maps the terms of records (request_terms.go) to their revisions, in memory.
//
// Invariant: it has every term of every revision in (after, last]. Nothing is known of other
// revisions, so dropping the oldest blocks only makes callers read more records.
type requestIndex struct {
	maxBytes int64

	mu          sync.Mutex
	after, last Revision
	sealed      []*termBlock // ascending and immutable
	bytes       int64        // of sealed
	open        termBlock
}

// term is a hash in the upper 24 bits. A collision causes an unnecessary read.
type term uint32

const positionMask term = 0xff

// blockTerms is the number of terms from which a block is sealed.
const blockTerms = 4096

// termBlock has the terms of up to 256 revisions.
type termBlock struct {
	revisions []Revision
	terms     []term // each with a position in revisions; sorted once the block is sealed
}

func (b *termBlock) last() Revision { return b.revisions[len(b.revisions)-1] }

func (b *termBlock) size() int64 { return int64(64 + 8*cap(b.revisions) + 4*cap(b.terms)) }

// sortedCopy also reorders the terms of b.
func (b *termBlock) sortedCopy() *termBlock {
	slices.Sort(b.terms)
	b.terms = slices.Compact(b.terms)
	return &termBlock{slices.Clone(b.revisions), slices.Clone(b.terms)}
}

// appendMatches appends the revisions that have any of some sorted terms, in ascending order.
func (b *termBlock) appendMatches(revisions []Revision, wanted []term) []Revision {
	var matches [positionMask + 1]bool
	for terms := b.terms; len(terms) > 0 && len(wanted) > 0; {
		switch next := terms[0] &^ positionMask; {
		case next < wanted[0]:
			skip, _ := slices.BinarySearch(terms, wanted[0])
			terms = terms[skip:]
		case next > wanted[0]:
			skip, _ := slices.BinarySearch(wanted, next)
			wanted = wanted[skip:]
		default:
			matches[terms[0]&positionMask] = true
			terms = terms[1:]
		}
	}
	for i, rev := range b.revisions {
		if matches[i] {
			revisions = append(revisions, rev)
		}
	}
	return revisions
}

func newRequestIndex(head Revision, maxBytes int64) *requestIndex {
	return &requestIndex{after: head, last: head, maxBytes: maxBytes}
}

// add indexes the next revision.
func (x *requestIndex) add(previous, rev Revision, terms []term) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if previous > x.last { // revisions were pruned, or replayed from a backup
		x.after = previous
	}
	x.last = rev
	if len(terms) == 0 {
		return
	}
	position := term(len(x.open.revisions))
	x.open.revisions = append(x.open.revisions, rev)
	for _, t := range terms {
		x.open.terms = append(x.open.terms, t|position)
	}
	if position == positionMask || len(x.open.terms) >= blockTerms {
		x.seal()
		x.trim()
	}
}

func (x *requestIndex) seal() {
	if len(x.open.revisions) == 0 {
		return
	}
	block := x.open.sortedCopy()
	x.sealed = append(x.sealed, block)
	x.bytes += block.size()
	x.open = termBlock{}
}

// trim drops the blocks that are obsolete or exceed the memory budget.
func (x *requestIndex) trim() {
	for len(x.sealed) > 0 && (x.bytes > x.maxBytes || x.sealed[0].last() <= x.after) {
		x.after = max(x.after, x.sealed[0].last())
		x.bytes -= x.sealed[0].size()
		x.sealed[0] = nil
		x.sealed = x.sealed[1:]
	}
}

// forget drops the revisions that have left the retention.
func (x *requestIndex) forget(floor Revision) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.after = max(x.after, floor)
	x.trim()
}

// prepend takes the blocks of an index that ends where x begins, and returns where x then begins.
func (x *requestIndex) prepend(older *requestIndex) Revision {
	older.seal()
	x.mu.Lock()
	defer x.mu.Unlock()
	if older.last == x.after {
		x.after = older.after
		x.sealed = slices.Concat(older.sealed, x.sealed)
		x.bytes += older.bytes
		x.trim()
	}
	return x.after
}

// find returns the revisions in (known, last] that have any of some sorted terms, where known is
// as close to after as the index reaches.
func (x *requestIndex) find(after, last Revision, wanted []term) (revisions []Revision, known Revision) {
	x.mu.Lock()
	known = min(max(after, x.after), last)
	if x.last < last {
		known = last
	}
	blocks := slices.Concat(x.sealed, []*termBlock{x.open.sortedCopy()})
	x.mu.Unlock()
	for _, b := range blocks {
		if len(b.revisions) > 0 && b.last() > known {
			revisions = b.appendMatches(revisions, wanted)
		}
	}
	return slices.DeleteFunc(revisions, func(rev Revision) bool { return rev <= known || rev > last }), known
}
