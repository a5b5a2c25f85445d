package store

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// The cache of member lists; engine/cache_lists.go says what they are. It is exact like that
// of answers, but a list depends on too much to compare its marks at each use. Instead, a
// write tells the lists that watch its marks, and these tell the lists that were made from
// them, before readers can see its revision. A list that was found at revision c is right
// at r >= c
//
//   - for all subjects, if nothing that it depends on has changed up to r;
//   - otherwise, if its shape is unchanged up to r, for every subject whose own relationships
//     are unchanged since the list was last right for all.
//
// Lists share their members and refer to each other, so they are only dropped all together.

const (
	listsShare    = 3         // lists may take a third of the cache, from the share of the sets
	mostListBytes = 256 << 20 // about 400,000 lists
	bytesASlot    = 256       // bytes of lists for each slot of the table
	listWeight    = 208       // bytes of a list without its members and watchers
	watcherWeight = 56
	listSteps     = 16 // the cache of sets shrinks in this many steps as the lists grow

	// droppedMark is noted when all lists were dropped. Answers from lists depend on it,
	// because changes no longer reach these lists.
	droppedMark engine.Mark = 0

	never = math.MaxUint64
)

type lists struct {
	answers *answers
	slots   []listSlot
	most    int64             // bytes
	take    func(bytes int64) // takes bytes from the share of the sets
	bytes   atomic.Int64
	listBudget

	mu       sync.Mutex
	watchers map[engine.Mark]*watcher
	age      int  // how often all lists were dropped
	dropped  bool // since the last revision
}

type listSlot struct {
	first atomic.Pointer[list]
	walks atomic.Uint64 // see walkCount
}

type listKey struct {
	relation        *schema.Relation
	id, subjectType string
}

// list is a cached member list.
type list struct {
	next     atomic.Pointer[list] // in its slot
	changed  atomic.Uint64        // the first revision that changed anything that it depends on
	reshaped atomic.Uint64        // the first one that changed its shape
	found    Revision
	members  engine.List
	key      listKey
	text     [40]byte // see copyStrings
	mark     engine.Mark

	// Guarded by lists.mu.
	age    int
	weight int64
	users  []*list // that were made from it
}

// watcher is a list that depends on a mark.
type watcher struct {
	list  *list
	shape bool
	next  *watcher
}

// List implements engine.CachedList.
func (l *list) List() *engine.List { return &l.members }

// Marks implements engine.CachedList.
func (l *list) Marks() [2]engine.Mark { return [2]engine.Mark{l.mark, droppedMark} }

func newLists(a *answers, cacheBytes int64, take func(int64)) *lists {
	t := &lists{answers: a, most: min(cacheBytes/listsShare, mostListBytes), take: take}
	t.slots = make([]listSlot, floorPower(t.most/bytesASlot))
	t.credit.Store(mostCredit)
	return t
}

func (t *lists) slot(k listKey) (slot *listSlot, hash uint64) {
	// Few sets are asked about several types, so these may well share a slot.
	hash = t.answers.hash(k.relation, k.id, engine.Mark(len(k.subjectType)))
	return &t.slots[hash&uint64(len(t.slots)-1)], hash
}

// find returns the newest list of a set, nil if there is none.
func (t *lists) find(k listKey) *list {
	if t.bytes.Load() == 0 {
		return nil
	}
	slot, _ := t.slot(k)
	return slot.find(k)
}

func (s *listSlot) find(k listKey) *list {
	l := s.first.Load()
	for l != nil && l.key != k {
		l = l.next.Load()
	}
	return l
}

// right reports whether a list is right at a revision for a subject with this mark; for a
// subject without an id, whether it is right for all.
func (t *lists) right(l *list, rev Revision, subject *engine.Subject, mark engine.Mark) bool {
	if rev < l.found || uint64(rev) >= l.reshaped.Load() {
		return false
	}
	changed := Revision(l.changed.Load())
	return rev < changed || subject.ID != "" && !t.answers.changedAfter(mark, changed-1)
}

// put keeps a list that was found at a revision. It returns nil if there is no room, if
// there is a later list, or if its shape has changed since.
func (t *lists) put(rev Revision, k listKey, members engine.List, basis *engine.ListBasis) *list {
	slot, hash := t.slot(k)
	l := &list{found: rev, members: members, key: k, mark: engine.Mark(hash >> 32)}
	copyStrings(l.text[:], &l.key.id, &l.key.subjectType)
	l.weight = int64(listWeight + len(k.id) + members.Bytes + watcherWeight*(len(basis.Shape)+len(basis.Members)) + 16*len(basis.Lists))
	t.mu.Lock()
	defer t.mu.Unlock()
	old := slot.find(k)
	if old != nil && old.found > rev || !t.catchUp(l, basis) || !t.reserve(l.weight) {
		return nil
	}
	t.watch(l, basis)
	l.next.Store(slot.first.Load())
	slot.first.Store(l)
	if old != nil {
		before := l
		for before.next.Load() != old {
			before = before.next.Load()
		}
		before.next.Store(old.next.Load())
		t.wasted.Add(old.weight)
	}
	return l
}

// catchUp tells a new list about the changes that came before it could watch them. It reports
// false if the list is of no use. The caller holds mu.
func (t *lists) catchUp(l *list, basis *engine.ListBasis) bool {
	since := func(m engine.Mark) bool { return t.answers.changedAfter(m, l.found) }
	if l.found < t.answers.from || slices.ContainsFunc(basis.Shape, since) {
		return false
	}
	changed := uint64(never)
	if slices.ContainsFunc(basis.Members, since) {
		changed = uint64(l.found) + 1
	}
	for _, p := range basis.Lists {
		part := p.(*list)
		if part.age != t.age || part.reshaped.Load() != never {
			return false
		}
		changed = min(changed, part.changed.Load())
	}
	l.age = t.age
	l.changed.Store(changed)
	l.reshaped.Store(never)
	return true
}

// reserve reports whether there is room for so many bytes, and takes it. The caller holds mu.
func (t *lists) reserve(bytes int64) bool {
	before, step := t.bytes.Load(), t.most/listSteps
	if before+bytes > t.most {
		if before > t.most-step {
			t.full.Store(true)
		}
		return false
	}
	if after := t.bytes.Add(bytes); before == 0 || after/step > before/step {
		t.take(min((after/step+1)*step, t.most))
	}
	return true
}

// watch has changes reach a list. The caller holds mu.
func (t *lists) watch(l *list, basis *engine.ListBasis) {
	if t.watchers == nil {
		t.watchers = map[engine.Mark]*watcher{}
	}
	for _, m := range basis.Shape {
		t.watchers[m] = &watcher{l, true, t.watchers[m]}
	}
	for _, m := range basis.Members {
		t.watchers[m] = &watcher{l, false, t.watchers[m]}
	}
	for _, p := range basis.Lists {
		part := p.(*list)
		part.users = append(part.users, l)
	}
}

// changed tells the lists that a revision changes something under these marks, which answers
// must have noted already.
func (t *lists) changed(rev Revision, marks []engine.Mark) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.dropped {
		t.answers.change(droppedMark, rev)
		t.dropped = false
	}
	if len(t.watchers) == 0 {
		return
	}
	for _, m := range marks {
		for w := t.watchers[m]; w != nil; w = w.next {
			t.tell(w.list, rev, w.shape)
		}
		delete(t.watchers, m) // only the first change matters
	}
}

// tell tells a list about a change, and those that were made from it. The caller holds mu.
func (t *lists) tell(l *list, rev Revision, shape bool) {
	if l.reshaped.Load() != never || !shape && l.changed.Load() <= uint64(rev) {
		return
	}
	l.changed.Store(min(l.changed.Load(), uint64(rev)))
	if shape {
		l.reshaped.Store(uint64(rev))
		t.answers.change(l.mark, rev)
		t.wasted.Add(l.weight)
	}
	for _, user := range l.users {
		t.tell(user, rev, shape)
	}
}

// empty reports whether there are no lists, including one that is being put.
func (t *lists) empty() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.bytes.Load() == 0
}

// clear drops all lists.
func (t *lists) clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.bytes.Swap(0) == 0 {
		return
	}
	for i := range t.slots {
		if slot := &t.slots[i]; slot.first.Load() != nil { // writing would use memory for empty slots
			slot.first.Store(nil)
		}
	}
	t.watchers, t.dropped = nil, true
	t.age++
	t.wasted.Store(0)
	t.full.Store(false)
	t.take(0)
}
