package engine

import "github.com/pemba-authz/pemba/schema"

// What an answer depends on, and whether it may be cached.
//
// A walk that caches answers logs everything that it uses, in order: the marks of
// what it reads, whether or not it finds anything; the marks of cached answers;
// and, for what it takes from its own memo, a reference to the part of the log
// where that was computed. The answer for a set depends on everything that was
// logged since the walk came to the set, and on what those references lead to.
//
// Some answers must not be cached: those that depend on a caveat or an expiration,
// and those that depend on an assumption. When the walk comes back to a set that it
// is still answering, it assumes "no" for it (see walk in check.go). A denial
// that was found this way is only valid within this walk.

// note is an entry of the log: its kind in the two highest bits, and its content.
type note uint64

const (
	noteMark  note = iota << 62 // a mark
	noteRefer                   // a reference to an earlier part of the log: its start and end, 31 bits each
	noteOpen                    // the assumed value of an open set was used: its place on the stack
	noteBar                     // no answer that depends on this may be cached

	noteKind = note(3) << 62
)

const (
	mostNotes = 1 << 15 // in the log of a walk; after that, nothing is cached
	mostMarks = 256     // that a cached answer may depend on
	mostRead  = 2048    // notes that are read to collect the marks of one answer
)

// basis is the log of what a walk uses.
type basis struct {
	notes []note
	marks []Mark                // of the answer that is being cached
	seen  [2 * mostMarks]uint64 // a hash table of the marks in marks: the turn and the mark
	turn  uint32                // counts the answers that were cached
	left  int                   // notes that may still be read for this answer
}

// add logs a note. Once the log is full, nothing is cached any more, because its
// notes are incomplete.
func (b *basis) add(n note) {
	if len(b.notes) < mostNotes {
		b.notes = append(b.notes, n)
	}
}

func (b *basis) full() bool { return len(b.notes) >= mostNotes }

func (b *basis) mark(m Mark) { b.add(noteMark | note(m)) }

func (b *basis) open(place int32) { b.add(noteOpen | note(uint32(place))) }

func (b *basis) bar() { b.add(noteBar) }

// refer logs that the walk uses what was found between two places of the log.
func (b *basis) refer(from, to int32) {
	if from < to {
		b.add(noteRefer | note(from)<<31 | note(to))
	}
}

// recalled logs the marks of a cached answer that the walk uses.
func (b *basis) recalled(marks []Mark) {
	for _, m := range marks {
		b.mark(m)
	}
}

// length returns the place of the next note; 0 without a log.
func (b *basis) length() int32 {
	if b == nil {
		return 0
	}
	return int32(len(b.notes))
}

// since returns the marks of everything that was logged from a place on, without
// duplicates, and whether the answer may be cached. depth is the number of sets
// that were open at that place. The marks are valid until the next call.
func (b *basis) since(from int, depth int32) ([]Mark, bool) {
	if b.full() {
		return nil, false
	}
	b.marks, b.left = b.marks[:0], mostRead
	if b.turn++; b.turn == 0 {
		clear(b.seen[:])
		b.turn = 1
	}
	for _, n := range b.notes[from:] {
		ok := true
		switch n & noteKind {
		case noteMark:
			ok = b.collect(Mark(n))
		case noteRefer:
			// What was found later is logged in this part itself.
			if start, end := n.part(); start < from {
				ok = b.follow(start, end)
			}
		case noteOpen:
			ok = int32(uint32(n)) >= depth
		case noteBar:
			ok = false
		}
		if b.left--; !ok || b.left < 0 {
			return nil, false
		}
	}
	return b.marks, true
}

// follow collects the marks of an earlier part of the log. It fails if that part
// used the assumed value of a set, which is no longer open.
func (b *basis) follow(from, to int) bool {
	for _, n := range b.notes[from:to] {
		ok := false
		switch n & noteKind {
		case noteMark:
			ok = b.collect(Mark(n))
		case noteRefer:
			start, end := n.part()
			ok = start >= from || b.follow(start, end)
		}
		if b.left--; !ok || b.left < 0 {
			return false
		}
	}
	return true
}

func (n note) part() (from, to int) {
	const low = 1<<31 - 1
	return int(n >> 31 & low), int(n & low)
}

// collect adds a mark of the answer, and reports whether there was room for it.
func (b *basis) collect(m Mark) bool {
	const size = uint32(len(b.seen))
	key := uint64(b.turn)<<32 | uint64(m)
	for i := uint32(m) * 0x9e3779b1 >> 16 % size; ; i = (i + 1) % size {
		switch {
		case b.seen[i] == key:
			return true
		case uint32(b.seen[i]>>32) == b.turn:
			continue
		case len(b.marks) == mostMarks:
			return false
		}
		b.seen[i] = key
		b.marks = append(b.marks, m)
		return true
	}
}

// cachedAnswer returns the cached answer for a set, if it is still valid.
func (w *walk) cachedAnswer(r *schema.Relation, id string, hops int) (value, bool) {
	kept, ok := w.cache.Recall(r, id, &w.subject, w.mark)
	if !ok || !w.recall(hops, kept.Height) {
		return value{}, false
	}
	if hops > 0 { // otherwise it is the whole answer, and nothing else depends on it
		w.log.recalled(kept.Marks)
	}
	if kept.Yes {
		return valueYes, true
	}
	return valueNo, true
}

// recall counts the use of something cached that rests on objects up to height hops away.
// It reports false if these lie beyond the depth limit.
func (w *walk) recall(hops, height int) bool {
	if hops+height > w.limits.Depth {
		return false
	}
	w.reads++
	w.recalls++
	w.deepest, w.furthest = max(w.deepest, hops+height), max(w.furthest, hops+height)
	return true
}

// fewestNotes is the least number of notes that make it worthwhile to cache the
// answer for a set that needs no other object. A shorter walk is as quick as the
// cache.
const fewestNotes = 4

// cacheAnswer caches the answer for a set unless it must not be cached: because it
// is undecided, conditional or expires, or depends on a set that is still open
// (low), as a denial in a cycle does. depth is the number of sets that were open
// when the walk came to the set.
func (w *walk) cacheAnswer(n node, known *entry, hops int, depth int32) {
	v := &known.value
	if known.status != final || v.undecided() || v.truth != yes && v.truth != no || v.until != never || v.low != closed {
		return
	}
	if hops > 0 && known.basisTo-known.basisFrom < fewestNotes && known.reach == 0 {
		return
	}
	if marks, ok := w.log.since(int(known.basisFrom), depth); ok {
		w.cache.Keep(n.relation, n.id, &w.subject, w.mark, Kept{Yes: v.truth == yes, Height: known.reach, Marks: marks})
	}
}
