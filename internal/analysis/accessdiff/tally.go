package accessdiff

import (
	"cmp"
	"hash/maphash"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
)

// Tally counts the changes of one run without listing their subjects. The zero value is empty.
type Tally struct {
	counts map[Name]*Count
	totals map[totalKey]*Total
}

// Count has the differences of a permission. A wildcard counts as one subject.
type Count struct {
	Name
	Differences [Unsure + 1]uint64 // by Kind
	Subjects    uint64
	Everybody   bool
	Fingerprint uint64 // equal for permissions with the same differences
	resources

	byKind map[*subjectKind]*subjectUnion
}

// Total has the differences of one Kind for one kind of subjects, or for its wildcard.
type Total struct {
	Kind    Kind
	Subject Name
	subjectUnion
	resources

	kind        *subjectKind
	permissions map[*Count]bool
	sample      sample
}

// sample has the first ids of a growing set of subjects.
type sample struct {
	limit    int
	ids      []string
	examined bitmap
}

type totalKey struct {
	kind      Kind
	subjects  *subjectKind
	everybody bool
}

// resources counts distinct resources that arrive in order.
type resources struct {
	Resources uint64
	last      engine.Object
}

func (r *resources) count(o engine.Object) {
	if o != r.last {
		r.Resources++
		r.last = o
	}
}

type subjectUnion struct {
	Everybody bool
	named     bitmap
	recent    *members
	base      *bitmap  // the last one that was added
	missing   []uint32 // includes all of base that named lacks
}

// add returns the number of new subjects.
func (u *subjectUnion) add(s set) uint64 {
	had := u.named.size
	if s.complement && !u.Everybody {
		u.Everybody = true
		return 1
	} else if !s.complement && s.listed != u.recent {
		u.addMembers(s.listed)
	}
	return uint64(u.named.size - had)
}

// addMembers does not read a bitmap again, because many resources may share a large one.
func (u *subjectUnion) addMembers(m *members) {
	u.recent = m
	if m.base == nil {
		u.named.add(m)
		return
	} else if m.base != u.base {
		u.named.add(m)
		u.base = m.base
		u.missing = append(u.missing[:0], m.toggled...)
	}
	for _, n := range m.toggled {
		u.named.addWord(int(n/64), (1-m.base.bit(n))<<(n%64))
	}
	u.missing = slices.DeleteFunc(u.missing, func(n uint32) bool {
		if m.has(n) {
			u.named.addWord(int(n/64), 1<<(n%64))
		}
		return u.named.bit(n) == 1
	})
}

// Add counts a change, and returns the count of its permission.
func (t *Tally) Add(c *Change) *Count {
	if t.counts == nil {
		t.counts = map[Name]*Count{}
		t.totals = map[totalKey]*Total{}
	}
	name := Name{c.Resource.Type, c.Permission}
	count := t.counts[name]
	if count == nil {
		count = &Count{Name: name, byKind: map[*subjectKind]*subjectUnion{}}
		t.counts[name] = count
	}
	count.count(c.Resource)
	if count.byKind[c.subjects] == nil {
		count.byKind[c.subjects] = &subjectUnion{}
	}
	for _, x := range c.classes {
		count.add(c, x)
		key := totalKey{x.kind, c.subjects, x.subjects.complement}
		total := t.totals[key]
		if total == nil {
			total = &Total{Kind: x.kind, Subject: c.subjects.Name, kind: c.subjects, permissions: map[*Count]bool{}}
			t.totals[key] = total
		}
		total.add(x.subjects)
		total.count(c.Resource)
		total.permissions[count] = true
	}
	return count
}

func (n *Count) add(c *Change, x class) {
	size := x.subjects.listed.len()
	if x.subjects.complement {
		size = 1
		n.Everybody = true
	}
	n.Differences[x.kind] += uint64(size)
	n.Subjects += n.byKind[c.subjects].add(x.subjects)
	hash := maphash.Comparable(hashSeed, struct {
		resource   engine.Object
		kind       Name
		listed     uint64
		outcomes   [2]engine.State
		complement bool
	}{c.Resource, c.subjects.Name, x.subjects.listed.fingerprint(c.subjects.ids.Hash), x.outcomes, x.subjects.complement})
	n.Fingerprint ^= maphash.Comparable(hashSeed, hash) // hashed once, the fields of several changes can cancel out
}

func compareCounts(a, b *Count) int { return a.compare(b.Name) }

// Counts returns the permissions with differences, in order.
func (t *Tally) Counts() []*Count { return slices.SortedFunc(maps.Values(t.counts), compareCounts) }

// Totals returns the totals by Kind, and objects before usersets.
func (t *Tally) Totals() []*Total {
	return slices.SortedFunc(maps.Values(t.totals), func(a, b *Total) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Subject.Relation, b.Subject.Relation), a.Subject.compare(b.Subject), a.named.size-b.named.size)
	})
}

// Subjects returns the number of distinct subjects without the wildcard, and the first ids. Each
// progress report calls it, so it reads only the ids that are new since the last call.
func (t *Total) Subjects(limit int) (uint64, []string) {
	if t.sample.limit != limit {
		t.sample = sample{limit: limit}
	}
	var added bitmap
	for i, word := range t.named.words {
		added.addWord(i, word&^t.sample.examined.word(i))
		t.sample.examined.addWord(i, word)
	}
	ids := append(t.kind.sorted((&members{base: &added}).all, "", limit), t.sample.ids...)
	slices.Sort(ids)
	t.sample.ids = nil
	for _, id := range ids[:min(len(ids), limit)] {
		t.sample.ids = append(t.sample.ids, strings.Clone(id)) // it may be part of the whole dictionary
	}
	return uint64(t.named.size), slices.Clone(t.sample.ids)
}

// Permissions returns the permissions that contribute to the total, in order.
func (t *Total) Permissions() []*Count {
	return slices.SortedFunc(maps.Keys(t.permissions), compareCounts)
}
