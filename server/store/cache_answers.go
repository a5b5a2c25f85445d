package store

import (
	"hash/maphash"
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// The answers that engines gave, each with its revision and the marks of everything it
// depends on. The cache of answers is exact, like that of sets: it records for every mark
// the last revision that changed anything under it, and Apply does so before readers can
// see the revision. So an answer that was found at revision c
//
//   - is valid at c, whatever changes later;
//   - is valid at r > c if no change after c is recorded under its marks when a reader at
//     r asks, because all changes up to r are recorded by then;
//   - says nothing about revisions before c.
//
// Marks are hashes, and many marks share one record. That may reject answers that are
// still valid, but never accepts a wrong one. An answer belongs to a relation of a compiled
// schema, so another schema has other answers.

// How the bytes of the cache are divided.
const (
	answersShare = 3   // a third is for answers, including the records of changes
	bytesAMark   = 128 // bytes of the cache for each record of a mark, which takes a sixteenth of that
)

const (
	slots        = 7   // in a bucket, so that it fills a cache line
	answerWeight = 192 // bytes of an answer without its strings and marks
	bucketWeight = 64
	answerShards = 64
)

const (
	unfilteredBytes = 32 << 20 // of answers that are admitted on the first request
	seenPerBucket   = slots    // so that any working set that fits is admitted
)

type answers struct {
	seed    maphash.Seed
	from    Revision        // earlier changes are not recorded, so older answers are not kept
	noted   []atomic.Uint64 // by mark: the last revision that changed something under it
	newest  atomic.Uint64   // the last revision that changed anything
	all     atomic.Uint64   // the last revision that counts as a change under every mark
	seen    []atomic.Uint32 // fingerprints of the questions that admits refused
	buckets []bucket
	shards  [answerShards]answerShard
	most    int64 // bytes of answers in one shard
	fixed   int64 // bytes of the tables

	hits, misses, stale, evicted atomic.Uint64
}

// bucket holds answers whose hashes start with the same bits. Byte i of tags has
// some bits of the hash of the answer in slot i, 0 if the slot is free, so that
// most other answers need not be compared. The last byte has a bit for each answer
// that was used recently.
type bucket struct {
	tags  atomic.Uint64
	slots [slots]atomic.Pointer[answer]
}

// usedBits is the position of those bits.
const usedBits = 8 * slots

// answerShard is shared by writers of answers. Readers do not need it.
type answerShard struct {
	mu    sync.Mutex
	hand  int // the next bucket to search for unused answers
	bytes atomic.Int64
}

// answer is a cached answer. Only known ever changes.
type answer struct {
	hash     uint64
	relation *schema.Relation
	id       string
	subject  engine.Subject
	text     [48]byte // see copyStrings
	kept     engine.Kept
	found    Revision

	known atomic.Uint64 // the answer is known to be valid from found up to this revision
}

// newAnswers returns the cache of answers for a cache of maxBytes; nil if that is
// too small. The tables are large, so memory that is not needed yet stays
// untouched: in a cache of 6 GiB, the records of changes take 256 MiB.
func newAnswers(maxBytes int64, head Revision) *answers {
	share := maxBytes / answersShare
	a := &answers{seed: maphash.MakeSeed(), from: head}
	a.noted = make([]atomic.Uint64, floorPower(maxBytes/bytesAMark))
	a.fixed = int64(len(a.noted)) * 8
	n := (share - a.fixed) / (slots * (answerWeight + 128)) / answerShards * answerShards
	if n <= 0 {
		return nil
	}
	a.buckets = make([]bucket, n)
	a.seen = make([]atomic.Uint32, n*seenPerBucket)
	a.fixed += n*bucketWeight + int64(len(a.seen))*4
	a.most = (share - a.fixed) / answerShards
	return a
}

// floorPower returns the largest power of two up to n, at least 1.
func floorPower(n int64) int64 {
	p := int64(1)
	for 2*p <= n {
		p *= 2
	}
	return p
}

// change records that a revision changes something under a mark. Revisions come in
// order, from one goroutine.
func (a *answers) change(m engine.Mark, rev Revision) {
	if a.newest.Load() < uint64(rev) {
		a.newest.Store(uint64(rev))
	}
	a.noted[int(m)&(len(a.noted)-1)].Store(uint64(rev))
}

// changeAll is change for every mark.
func (a *answers) changeAll(rev Revision) {
	a.all.Store(uint64(rev))
	a.newest.Store(uint64(rev))
}

// changedAfter reports whether anything under a mark may have changed after a revision.
// For the head it does not read noted, which is too large for the processor's cache.
func (a *answers) changedAfter(m engine.Mark, rev Revision) bool {
	return a.newest.Load() > uint64(rev) && (a.all.Load() > uint64(rev) || a.noted[int(m)&(len(a.noted)-1)].Load() > uint64(rev))
}

// holds reports whether an answer is valid at a revision.
func (a *answers) holds(x *answer, rev Revision) bool {
	if rev < x.found {
		return false
	}
	known := x.known.Load()
	if uint64(rev) <= known {
		return true
	}
	for _, m := range x.kept.Marks {
		if a.changedAfter(m, Revision(known)) {
			return false
		}
	}
	for known < uint64(rev) && !x.known.CompareAndSwap(known, uint64(rev)) {
		known = x.known.Load()
	}
	return true
}

func (a *answers) hash(r *schema.Relation, id string, mark engine.Mark) uint64 {
	h := maphash.String(a.seed, id) ^ (uint64(mark)+uint64(r.Index)<<32)*0x9e3779b97f4a7c15
	return h ^ h>>32
}

// place returns the bucket of an answer with this hash, and its tag, which is not
// 0.
func (a *answers) place(hash uint64) (int, uint64) {
	n, _ := bits.Mul64(hash, uint64(len(a.buckets)))
	return int(n), hash&0x7f | 0x80
}

func (x *answer) is(hash uint64, r *schema.Relation, id string, subject *engine.Subject) bool {
	return x.hash == hash && x.relation == r && x.id == id && x.subject == *subject
}

// find returns the answer to a question and its slot, nil if there is none.
func (b *bucket) find(tag, hash uint64, r *schema.Relation, id string, subject *engine.Subject) (*answer, int) {
	tags := b.tags.Load()
	for i := range b.slots {
		if tags>>(8*i)&0xff != tag {
			continue
		}
		if x := b.slots[i].Load(); x != nil && x.is(hash, r, id, subject) {
			return x, i
		}
	}
	return nil, 0
}

// get returns an answer that is valid at a revision, nil if there is none.
func (a *answers) get(rev Revision, count *recalls, r *schema.Relation, id string, subject *engine.Subject, mark engine.Mark) *answer {
	hash := a.hash(r, id, mark)
	n, tag := a.place(hash)
	b := &a.buckets[n]
	x, i := b.find(tag, hash, r, id, subject)
	switch {
	case x == nil:
		count.misses.Add(1)
		return nil
	case !a.holds(x, rev):
		count.stale.Add(1)
		return nil
	}
	count.hits.Add(1)
	if used := uint64(1) << (usedBits + i); b.tags.Load()&used == 0 {
		b.tags.Or(used)
	}
	return x
}

// admits reports whether an answer is worth caching. Beyond unfilteredBytes, its question
// must have been asked before: otherwise one-time checks fill a large cache with millions
// of objects that every garbage collection has to mark.
func (a *answers) admits(hash uint64, r *schema.Relation, id string, subject *engine.Subject) bool {
	n, tag := a.place(hash)
	if a.shards[n%answerShards].bytes.Load() < unfilteredBytes/answerShards {
		return true
	}
	if stale, _ := a.buckets[n].find(tag, hash, r, id, subject); stale != nil {
		return true
	}
	// Newest first, so that questions of one bucket that alternate do not displace each other.
	// A race can lose a fingerprint, which only delays an admission.
	fingerprint := uint32(hash)
	displaced := fingerprint
	for i := range seenPerBucket {
		if displaced = a.seen[n*seenPerBucket+i].Swap(displaced); displaced == fingerprint {
			return true
		}
	}
	return false
}

// put keeps an answer that was found at a revision, unless it is not admitted, something
// that it depends on has changed since, or there is a later answer.
func (a *answers) put(rev Revision, r *schema.Relation, id string, subject *engine.Subject, mark engine.Mark, kept engine.Kept) {
	hash := a.hash(r, id, mark)
	if rev < a.from || !a.admits(hash, r, id, subject) {
		return
	}
	for _, m := range kept.Marks {
		if a.changedAfter(m, rev) {
			return
		}
	}
	x := &answer{hash: hash, relation: r, found: rev, kept: kept}
	x.kept.Marks = append(make([]engine.Mark, 0, len(kept.Marks)), kept.Marks...)
	x.setKey(id, subject)
	x.known.Store(uint64(rev))
	n, tag := a.place(x.hash)
	b, shard := &a.buckets[n], n%answerShards
	sh := &a.shards[shard]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	i, ok := b.slotFor(x, tag)
	if !ok {
		return
	}
	a.set(sh, b, i, x, tag)
	for swept := 0; sh.bytes.Load() > a.most && swept < len(a.buckets); swept++ {
		a.sweep(shard, b)
	}
}

func (x *answer) weight() int64 {
	if x == nil {
		return 0
	}
	return int64(answerWeight + len(x.id) + len(x.subject.Type) + len(x.subject.ID) + len(x.subject.Relation) + 4*len(x.kept.Marks))
}

// slotFor returns the slot for an answer: that of the same question, a free one, or
// one that was not used recently. So questions that are asked only once replace
// each other, not those that are asked again. It returns false if there is a later
// answer to the same question. The caller holds the shard's mu.
func (b *bucket) slotFor(x *answer, tag uint64) (int, bool) {
	if old, i := b.find(tag, x.hash, x.relation, x.id, &x.subject); old != nil {
		return i, old.found <= x.found
	}
	tags := b.tags.Load()
	for i := range b.slots {
		if tags>>(8*i)&0xff == 0 {
			return i, true
		}
	}
	for i := range b.slots {
		if tags>>(usedBits+i)&1 == 0 {
			return i, true
		}
	}
	b.tags.And(1<<usedBits - 1)
	return int(x.hash % slots), true // any slot
}

// set puts an answer, or nil, into a slot. The caller holds the shard's mu.
func (a *answers) set(sh *answerShard, b *bucket, i int, x *answer, tag uint64) {
	old := b.slots[i].Load()
	if old != nil && (x == nil || !old.is(x.hash, x.relation, x.id, &x.subject)) {
		a.evicted.Add(1)
	}
	sh.bytes.Add(x.weight() - old.weight())
	b.slots[i].Store(x)
	b.tags.And(^(0xff<<(8*i) | 1<<(usedBits+i)))
	b.tags.Or(tag << (8 * i))
}

// sweep removes the answers of the shard's next bucket that were not used recently,
// but skips the bucket "but". The caller holds the shard's mu.
func (a *answers) sweep(shard int, but *bucket) {
	sh, own := &a.shards[shard], len(a.buckets)/answerShards
	b := &a.buckets[sh.hand%own*answerShards+shard]
	sh.hand++
	if b == but {
		return
	}
	used := b.tags.And(1<<usedBits-1) >> usedBits
	for i := range b.slots {
		if b.slots[i].Load() != nil && used>>i&1 == 0 {
			a.set(sh, b, i, nil, 0)
		}
	}
}

// clear removes all answers, because there is a new schema.
func (a *answers) clear() {
	for shard := range a.shards {
		a.clearShard(shard)
	}
}

// clearShard does not write to empty buckets, because that would use memory for
// them.
func (a *answers) clearShard(shard int) {
	sh := &a.shards[shard]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.bytes.Load() == 0 {
		return
	}
	for k := shard; k < len(a.buckets); k += answerShards {
		b := &a.buckets[k]
		if b.tags.Load() == 0 {
			continue
		}
		for i := range b.slots {
			b.slots[i].Store(nil)
		}
		b.tags.Store(0)
	}
	sh.bytes.Store(0)
}

func (a *answers) stats() AnswerStats {
	bytes := a.fixed
	for i := range a.shards {
		bytes += a.shards[i].bytes.Load()
	}
	return AnswerStats{
		Hits: a.hits.Load(), Misses: a.misses.Load(), Stale: a.stale.Load(), Evictions: a.evicted.Load(), Bytes: uint64(bytes),
	}
}
