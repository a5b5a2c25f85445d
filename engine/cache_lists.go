package engine

import (
	"context"
	"math/bits"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
)

// Member lists. A cached answer only helps if the same question comes again. So for a
// set that is walked for many subjects, the cache keeps all its members of one type.
//
// A list depends on two kinds of relationships. Those that name a single subject of its
// type decide only about that subject: when somebody joins a group, the list is still right
// for everybody else. All others (usersets, arrows, wildcards) are its shape, and any
// change to these ends the list.
//
// Sets that depend on a caveat or an expiration have no lists. Nor have those that lead to a
// cycle in the data, because only a walk can tell whether it stays within the depth limit.

// ListKeeper is an optional interface of a Keeper that also caches member lists.
type ListKeeper interface {
	// List returns the list of a set if it is right for a subject with this mark; for a
	// subject without an id, if it is right for all of its type. Otherwise it returns nil.
	List(r *schema.Relation, id string, subject *Subject, mark Mark) CachedList

	// Walked counts the reads that a set without a list has cost, and reports whether it
	// is now worth making one. The set then counts as failed until Listed is called.
	Walked(r *schema.Relation, id, subjectType string, reads int) bool

	// KeepList caches a list. It returns nil if there is no room, or if the shape has
	// changed since the Reader's revision.
	KeepList(r *schema.Relation, id, subjectType string, l List, basis *ListBasis) CachedList

	// Listed counts the reads that making the list of a set has cost, and whether the set
	// turned out to be one that has no list.
	Listed(r *schema.Relation, id, subjectType string, reads int, failed bool)
}

// CachedList is a List in a cache.
type CachedList interface {
	List() *List

	// Marks returns what an answer from the list depends on, besides the mark of its subject.
	Marks() [2]Mark
}

// List holds the members of a set that have one type. It is immutable.
type List struct {
	set    *idSet
	index  []uint32 // a hash table: the upper half of a member's mark, and its place in set plus 1
	height int

	Bytes int // of the members; 0 if they are shared with another list
}

// has reports whether a subject with this id and mark is a member.
func (l *List) has(id string, mark Mark) bool {
	const place = 1<<16 - 1
	last := len(l.index) - 1
	for i := int(mark) & last; l.index[i] != 0; i = (i + 1) & last {
		if slot := l.index[i]; slot&^place == uint32(mark)&^place && l.set.list[slot&place-1].id == id {
			return l.set.list[slot&place-1].verdict == nil
		}
	}
	return l.set.rest == nil
}

// ListBasis is what a list depends on.
type ListBasis struct {
	Shape   []Mark
	Members []Mark       // of the relations whose direct subjects were read
	Lists   []CachedList // that it was made from
}

// The limits of making a list, so that a check that makes one itself is not delayed for long.
const (
	mostListed    = 10_000  // members of a list, and of each set below it
	mostListReads = 4096    // reads of one attempt
	mostListSets  = 4096    // sets after which a lookup neither uses nor makes lists
	mostListIDs   = 500_000 // ids that one attempt combines
)

// Other work is counted as reads too.
const (
	idsPerRead   = 16  // combining this many ids takes as long as a read
	bytesPerRead = 256 // and so does copying this many bytes of members
	listReads    = 16  // caching a list takes as long as this many reads
)

// listedAnswer answers from the list of a set, if there is one.
func (w *walk) listedAnswer(r *schema.Relation, id string, hops int) (value, bool) {
	if w.lists == nil {
		return value{}, false
	}
	cached := w.lists.List(r, id, &w.subject, w.mark)
	if cached == nil {
		return value{}, false
	}
	l := cached.List()
	if !w.recall(hops, l.height) {
		return value{}, false
	}
	if hops > 0 {
		marks := cached.Marks()
		w.log.recalled(marks[:])
		w.log.mark(w.mark)
	}
	if l.has(w.subject.ID, w.mark) {
		return valueYes, true
	}
	return valueNo, true
}

// walked counts the reads for a set, and has its list made once that is worth it.
func (w *walk) walked(n node, reads int) error {
	if w.lists == nil || n.relation.Unstratified || !w.lists.Walked(n.relation, n.id, w.subject.Type, reads) {
		return nil
	}
	e, asker, mark := *w.engine, w.subject, w.mark
	later := func(ctx context.Context, r Reader) {
		e.Reader = r
		_ = e.makeList(ctx, n, asker, mark) // no answer depends on it
	}
	if e.Postpone != nil && e.Postpone(w.ctx, e.Reader, later) {
		return nil
	}
	return w.engine.makeList(w.ctx, n, asker, mark)
}

// makeList makes the list of a set, from lists that are right for the subject who asked.
func (e *Engine) makeList(ctx context.Context, n node, asker Subject, mark Mark) error {
	w := e.walk(ctx, Subject{Object: Object{Type: asker.Type}})
	defer w.release()
	if w.lists == nil {
		return nil
	}
	w.limits.Reads, w.limits.Candidates = mostListReads, min(mostListed, w.limits.Candidates)
	w.onlyLists = true
	s := w.subjectSets()
	s.asker, s.askerMark = asker, mark
	found, err := s.set(n.relation, n.id, 0, nil)
	w.lists.Listed(n.relation, n.id, asker.Type, s.work(), err != nil || len(found.list) > mostListed)
	if leftToChecks(err) {
		return nil
	}
	return err
}

// work returns the cost so far, in reads.
func (s *subjectSets) work() int { return s.reads + s.ids/idsPerRead }

// uses is what the answer for one set has used.
type uses struct {
	shape, members []Mark
	below          []*uses    // of other sets
	list           CachedList // if it is not nil, it stands for all of these
	barred         bool       // it rests on something that has no list
	seen           *ListBasis // the basis that addTo has added this to last
}

// recentUses is how far back use looks for a repetition. Most follow each other closely, and
// one that is missed only takes a little memory.
const recentUses = 4

// use records that the current set uses the answer for another.
func (s *subjectSets) use(below *uses) {
	if u := s.uses; u != nil && !slices.Contains(u.below[max(len(u.below)-recentUses, 0):], below) {
		u.below, u.barred = append(u.below, below), u.barred || below.barred
	}
}

// useShape records that the current set follows one kind of subject in a relation.
func (s *subjectSets) useShape(from *source, a *schema.Allowed) {
	if u := s.uses; u != nil {
		u.shape = append(u.shape, from.mark.All(a.Relation != nil))
	}
}

// useMembers records that the current set reads the plain subjects of a relation.
func (s *subjectSets) useMembers(from *source) {
	u := s.uses
	if u == nil {
		return
	}
	u.members = append(u.members, from.mark.All(false))
	if slices.ContainsFunc(from.relation.Allowed, func(a *schema.Allowed) bool { return a.Wildcard }) {
		u.shape = append(u.shape, from.mark.Of(s.everyoneMark))
	}
}

// addTo adds everything that was used to the basis of a list.
func (u *uses) addTo(b *ListBasis) {
	if u.seen == b {
		return
	}
	u.seen = b
	if u.list != nil {
		b.Lists = append(b.Lists, u.list)
		return
	}
	b.Shape, b.Members = append(b.Shape, u.shape...), append(b.Members, u.members...)
	for _, below := range u.below {
		below.addTo(b)
	}
}

// cachedSet returns the answer for a set from its list, if there is one.
func (s *subjectSets) cachedSet(n node, hops int) (wholeSet, bool) {
	if s.uses == nil || hops <= s.level {
		return wholeSet{}, false
	}
	cached := s.lists.List(n.relation, n.id, &s.asker, s.askerMark)
	if cached == nil || hops+cached.List().height > s.limits.Depth {
		return wholeSet{}, false
	}
	s.reads++
	l := cached.List()
	known := wholeSet{l.set, l.height, &uses{list: cached}}
	s.known[part{n, nil}] = known
	return known, true
}

// keepList caches the answer for a set as a list, if it can be one and is worth it. work is
// what the answer has cost.
func (s *subjectSets) keepList(n node, known *wholeSet, work int) {
	if s.uses == nil || known.uses.barred || len(known.list) > mostListed {
		return
	}
	if !s.onlyLists && !s.lists.Walked(n.relation, n.id, s.subject.Type, work) {
		return
	}
	basis := &ListBasis{}
	known.uses.addTo(basis)
	slices.Sort(basis.Shape)
	slices.Sort(basis.Members)
	basis.Shape, basis.Members = slices.Compact(basis.Shape), slices.Compact(basis.Members)
	l := s.listOf(known.idSet, basis.Lists)
	l.height = known.height
	if kept := s.lists.KeepList(n.relation, n.id, s.subject.Type, l, basis); kept != nil {
		known.idSet, known.uses.list = l.set, kept
	}
	cost := listReads + l.Bytes/bytesPerRead
	if s.onlyLists {
		s.ids += cost * idsPerRead
	} else {
		s.lists.Listed(n.relation, n.id, s.subject.Type, cost, false)
	}
}

// listedSize is the memory of a member besides its id, in bytes.
const listedSize = 24

// listOf returns the list of a set. Most objects inherit all their members, so it shares
// those of a part that has the same. Otherwise it copies the ids, which would keep the
// larger strings that they lie in from being freed.
func (s *subjectSets) listOf(set *idSet, parts []CachedList) List {
	for _, p := range parts {
		if other := p.List(); other.set == set || other.set.rest == set.rest && slices.Equal(other.set.list, set.list) {
			return List{set: other.set, index: other.index}
		}
	}
	size := 0
	for i := range set.list {
		size += len(set.list[i].id)
	}
	var text strings.Builder
	text.Grow(size)
	l := List{set: &idSet{rest: set.rest, list: make([]listed, len(set.list))}, index: make([]uint32, 1<<bits.Len(uint(len(set.list)*3/2)))}
	member, last := s.everyone, len(l.index)-1
	for n, m := range set.list {
		text.WriteString(m.id)
		member.ID = text.String()[text.Len()-len(m.id):]
		l.set.list[n] = listed{member.ID, m.verdict}
		mark := s.cache.Mark(&member)
		i := int(mark) & last
		for l.index[i] != 0 {
			i = (i + 1) & last
		}
		l.index[i] = uint32(mark)>>16<<16 | uint32(n+1)
	}
	l.Bytes = size + listedSize*(len(set.list)+2) + 4*len(l.index)
	return l
}
