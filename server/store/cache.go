package store

import (
	"hash/maphash"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/maypok86/otter/v2"
	"github.com/maypok86/otter/v2/stats"

	"github.com/pemba-authz/pemba/engine"
)

// The cache holds sets, that is, the subjects of resource#relation. For sets that are
// too large it holds the results of single lookups, and all subjects of one kind where a
// lookup has read them. It is exact: an entry is true for every revision from the one in
// "from" until a revision changes it, and Apply drops what a revision changes before
// readers can see that revision. So
//
//   - a reader at revision r may use an entry with from <= r: if a revision up to r had
//     changed it, it would be gone or have a later from;
//   - what a reader loads at r may be kept only if no revision after r has changed it.
//     The last change is recorded for groups of sets (stripes). That may reject entries
//     that are still true, but never accepts a wrong one: the stripe's lock is held while
//     the revision is compared and the entry added, and while Apply records a change and
//     drops the entry.

// A section of a set is held completely up to this number of subjects. Usersets are
// all read anyway; in larger sections, direct subjects are looked up one by one.
const (
	maxDirect   = 128
	maxUsersets = 4096
)

// traitWeight is roughly the size of a trait without a context, in bytes.
const traitWeight = 128

// stripes is the number of groups of sets.
const stripes = 1024

// CacheStats counts events since the store was opened. Hits and misses of open
// snapshots are added when these are closed.
type CacheStats struct {
	Hits, Misses, Evictions uint64 // of sets
	Entries                 int    // sets
	Bytes, MaxBytes         uint64 // of sets, answers and member lists
	Answers                 AnswerStats
}

// AnswerStats counts events of cached answers.
type AnswerStats struct {
	Hits, Misses uint64
	Stale        uint64 // found, but no longer valid
	Evictions    uint64
	Bytes        uint64
}

type cache struct {
	// held has the hashes of keys as its keys, because these are faster to hash and
	// compare than six strings. Of two entries with the same hash, the later one
	// stays.
	held    heldSets
	max     int64
	seed    maphash.Seed
	stripes [stripes]stripe

	read [1 << 15]atomic.Uint32 // counts reads of pages; see popular

	answers *answers      // nil if the cache is too small
	lists   *lists        // nil without answers
	marks   []engine.Mark // of the changes of one revision; kept for the next

	hits, misses atomic.Uint64
	evictions    evictions
}

// stripe is a group of sets.
type stripe struct {
	mu      sync.Mutex
	changed Revision // no set of the group has changed after this revision
}

// evictions counts entries that were dropped for lack of space.
type evictions struct {
	stats.NoopRecorder
	count atomic.Uint64
}

// RecordEviction implements stats.Recorder.
func (e *evictions) RecordEviction(uint32) { e.count.Add(1) }

// setKey identifies a set.
type setKey struct {
	resource engine.Object
	relation string
}

// lookupKey identifies a lookup in a set or, without a subject, the set itself.
type lookupKey struct {
	set     setKey
	subject engine.Subject
}

// cached is a set, the result of a single lookup, or a page of cache_holders.go. It is immutable.
type cached struct {
	key  lookupKey
	text [56]byte // see copyStrings
	from Revision // the revision from which on it is true

	set    engine.Set // sections sorted by type and relation
	traits int        // roughly the size of the set's traits in bytes

	found bool // result of a lookup
	trait *engine.Trait
}

// isWhole reports whether a section has all its subjects. A missing section does,
// because it has none.
func isWhole(s *engine.Section) bool { return s == nil || s.Whole }

func newCache(maxBytes int64, head Revision) (*cache, error) {
	c := &cache{max: maxBytes, seed: maphash.MakeSeed()}
	forSets := maxBytes
	if c.answers = newAnswers(maxBytes, head); c.answers != nil {
		forSets -= maxBytes / answersShare
	}
	for i := range c.stripes {
		c.stripes[i].changed = head // earlier changes are unknown
	}
	var err error
	c.held, err = otter.New(&otter.Options[uint64, *cached]{
		MaximumWeight: uint64(forSets),
		Weigher:       func(_ uint64, v *cached) uint32 { return uint32(min(v.weight(), 1<<31)) },
		StatsRecorder: &c.evictions,
	})
	if c.answers != nil {
		c.lists = newLists(c.answers, maxBytes, func(taken int64) { c.held.SetMaximum(uint64(forSets - taken)) })
	}
	return c, err
}

// heldSets is otter's cache. With that generic type in a field, every package that imports
// the store would compile it again.
type heldSets interface {
	GetIfPresent(hash uint64) (*cached, bool)
	Set(hash uint64, v *cached) (*cached, bool)
	Invalidate(hash uint64) (*cached, bool)
	SetMaximum(bytes uint64)
	EstimatedSize() int
	WeightedSize() uint64
	CleanUp()
}

// weight returns roughly the size of an entry in bytes.
func (v *cached) weight() int {
	k := &v.key
	n := 320 + len(k.set.resource.Type) + len(k.set.resource.ID) + len(k.set.relation) +
		len(k.subject.Type) + len(k.subject.ID) + len(k.subject.Relation)
	if v.trait != nil {
		n += traitWeight
	}
	for i := range v.set.Sections {
		s := &v.set.Sections[i]
		n += 64 + len(s.Type) + len(s.Relation)
		for _, e := range s.Entries {
			n += 24 + len(e.ID)
		}
	}
	return n + v.traits
}

func (c *cache) stats() CacheStats {
	if c == nil {
		return CacheStats{}
	}
	st := CacheStats{
		Hits: c.hits.Load(), Misses: c.misses.Load(), Evictions: c.evictions.count.Load(),
		Entries: c.held.EstimatedSize(), Bytes: c.held.WeightedSize(), MaxBytes: uint64(c.max),
	}
	if c.answers != nil {
		st.Answers = c.answers.stats()
		st.Bytes += st.Answers.Bytes + uint64(c.lists.bytes.Load())
	}
	return st
}

func (c *cache) hash(k setKey) uint64 { return maphash.Comparable(c.seed, k) }

// lookupHash returns the hash of a lookup, given that of its set.
func (c *cache) lookupHash(set uint64, subject engine.Subject) uint64 {
	return set ^ maphash.Comparable(c.seed, subject)
}

// mark returns the mark of a subject. That of a set is its hash.
func (c *cache) mark(subject *engine.Subject) engine.Mark {
	return engine.Mark(maphash.Comparable(c.seed, *subject))
}

// get returns an entry that is true at the snapshot's revision, nil if there is
// none.
func (c *cache) get(sn *Snapshot, hash uint64, k *lookupKey) *cached {
	v, ok := c.held.GetIfPresent(hash)
	if !ok || v.from > sn.rev || v.key != *k {
		sn.misses.Add(1)
		return nil
	}
	sn.hits.Add(1)
	return v
}

// fresh reports whether a set that is loaded at a revision may be kept.
func (c *cache) fresh(set uint64, rev Revision) bool {
	st := &c.stripes[set%stripes]
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.changed <= rev
}

// put keeps an entry that was loaded at a revision, unless the set may have changed
// since.
func (c *cache) put(set, hash uint64, k lookupKey, rev Revision, v *cached) {
	v.setKey(k)
	st := &c.stripes[set%stripes]
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.changed <= rev {
		v.from = st.changed
		c.held.Set(hash, v)
	}
}

// changed drops what a revision changes, and all answers if the revision has a new
// schema. It is called before readers see the revision.
func (c *cache) changed(rev Revision, changes []*change, schema bool) {
	if c == nil {
		return
	}
	if schema && c.answers != nil {
		c.answers.clear()
		c.lists.clear()
	}
	if len(changes) >= manyChanges && c.empty() && c.changedAll(rev) {
		return
	}
	if c.answers != nil {
		c.noteKinds(rev, changes)
	}
	marks := c.marks[:0]
	for _, ch := range changes {
		subject := ch.Relationship.Subject
		set := c.hash(setKey{ch.Relationship.Resource, ch.Relationship.Relation})
		if c.answers != nil {
			mark := engine.Mark(set)
			one, all := mark.Of(c.mark(&subject)), mark.All(subject.Relation != "")
			c.answers.change(one, rev)
			c.answers.change(all, rev)
			if marks = append(marks, all); subject.IsWildcard() {
				marks = append(marks, one)
			}
		}
		st := &c.stripes[set%stripes]
		st.mu.Lock()
		st.changed = rev
		// A section that is not whole only holds the wildcard, so other changes do
		// not affect it.
		v, ok := c.held.GetIfPresent(set)
		if ok && (subject.IsWildcard() || isWhole(v.set.Section(subject.Type, subject.Relation))) {
			c.held.Invalidate(set)
		}
		c.held.Invalidate(c.lookupHash(set, subject))
		c.held.Invalidate(c.lookupHash(set, kindOf(subject)))
		st.mu.Unlock()
	}
	if c.marks = marks; c.lists != nil {
		c.lists.changed(rev, marks)
	}
}

// With this many changes or more, an empty cache does not look at each of them. Nobody reads
// during most imports.
const manyChanges = 2000

func (c *cache) empty() bool {
	return c.held.EstimatedSize() == 0 && (c.lists == nil || c.lists.empty())
}

// changedAll records that a revision may have changed anything. That is enough if the cache
// is still empty afterwards, which it reports.
func (c *cache) changedAll(rev Revision) bool {
	if c.answers != nil {
		c.answers.changeAll(rev)
	}
	for i := range c.stripes {
		st := &c.stripes[i]
		st.mu.Lock()
		st.changed = rev
		st.mu.Unlock()
	}
	return c.empty()
}

// find answers Snapshot.Find.
func (c *cache) find(sn *Snapshot, resource engine.Object, relation string, subject engine.Subject) (*engine.Trait, bool, error) {
	k := lookupKey{set: setKey{resource, relation}}
	hash := c.hash(k.set)
	v, err := c.set(sn, hash, &k)
	if err != nil {
		return nil, false, err
	}
	if v == nil {
		return sn.view.find(resource, relation, subject)
	}
	if trait, ok, known := v.set.Find(&subject); known {
		return trait, ok, nil
	}
	k.subject = subject
	return c.lookup(sn, hash, &k)
}

// lookup answers a Find in a section that is not held completely.
func (c *cache) lookup(sn *Snapshot, set uint64, k *lookupKey) (*engine.Trait, bool, error) {
	hash := c.lookupHash(set, k.subject)
	if v := c.get(sn, hash, k); v != nil {
		return v.trait, v.found, nil
	}
	trait, found, err := sn.view.find(k.set.resource, k.set.relation, k.subject)
	if err == nil {
		c.put(set, hash, *k, sn.rev, &cached{trait: trait, found: found})
	}
	return trait, found, err
}

// subjects answers Snapshot.Subjects.
func (c *cache) subjects(sn *Snapshot, resource engine.Object, relation, subjectType, subjectRelation, after string) ([]engine.Entry, bool, error) {
	k := lookupKey{set: setKey{resource, relation}}
	v, err := c.set(sn, c.hash(k.set), &k)
	if err != nil {
		return nil, false, err
	}
	if v != nil {
		s := v.set.Section(subjectType, subjectRelation)
		if s == nil {
			return nil, false, nil
		}
		if s.Whole {
			return entriesAfter(s, after), false, nil
		}
	}
	return sn.subjects(resource, relation, subjectType, subjectRelation, after)
}

// set returns a set at the snapshot's revision; nil if it is not cached and could
// not be kept.
func (c *cache) set(sn *Snapshot, hash uint64, k *lookupKey) (*cached, error) {
	if v := c.get(sn, hash, k); v != nil {
		return v, nil
	}
	if !c.fresh(hash, sn.rev) {
		return nil, nil
	}
	v, err := sn.loadSet(k.set)
	if err == nil {
		c.put(hash, hash, *k, sn.rev, v)
	}
	return v, err
}

// loadSet reads a set from the database.
func (v view) loadSet(k setKey) (*cached, error) {
	prefix := setPrefix(nil, k.resource, k.relation)
	s, err := v.scan(prefix)
	if err != nil {
		return nil, err
	}
	defer s.close()
	set := &cached{}
	for s.seek(nil); s.valid(); {
		subjectType, subjectRelation, _, err := splitSection(s.key()[len(prefix):])
		if err != nil {
			return nil, err
		}
		sec := newSection(subjectType, subjectRelation)
		traits, err := loadSection(&sec, s, sectionPrefix(nil, k.resource, k.relation, sec.Type, sec.Relation))
		if err != nil {
			return nil, err
		}
		set.set.Sections = append(set.set.Sections, sec)
		set.traits += traits
	}
	if err := v.fault(); err != nil {
		return nil, err
	}
	return set, nil
}

// loadSection reads the section at the scan's position, and moves the scan to its
// end. It returns the size of the traits.
func loadSection(s *engine.Section, walk *scan, prefix []byte) (traits int, err error) {
	most := maxDirect
	if s.Relation != "" {
		most = maxUsersets
	}
	var b entriesBuilder
	for ; walk.valid() && strings.HasPrefix(string(walk.key()), string(prefix)); walk.next() {
		if len(b.ends) == most {
			s.Entries, err = wildcardOf(&engine.Section{Entries: b.build()}, walk, prefix)
			walk.seek(sectionEnd(prefix))
			return 0, err
		}
		if err := b.add(walk.key()[len(prefix):], walk); err != nil {
			return 0, err
		}
	}
	s.Whole, s.Entries = true, b.build()
	return b.weight, nil
}

// wildcardOf returns the wildcard of a section, if it has one, given its first entries. Only
// the ids of tuples can sort before the wildcard.
func wildcardOf(first *engine.Section, walk *scan, prefix []byte) ([]engine.Entry, error) {
	if i := first.Search(engine.Wildcard); i < len(first.Entries) {
		if first.Entries[i].ID != engine.Wildcard {
			return nil, nil
		}
		return []engine.Entry{{ID: engine.Wildcard, Trait: first.Entries[i].Trait}}, nil
	}
	key := string(prefix) + engine.Wildcard
	if walk.seek([]byte(key)); !walk.valid() || string(walk.key()) != key {
		return nil, nil
	}
	var b entriesBuilder
	err := b.add([]byte(engine.Wildcard), walk)
	return b.build(), err
}

// entriesAfter returns the entries of a section after an id.
func entriesAfter(s *engine.Section, id string) []engine.Entry {
	if id == "" {
		return s.Entries
	}
	i := s.Search(id)
	if i < len(s.Entries) && s.Entries[i].ID == id {
		i++
	}
	return s.Entries[i:]
}
