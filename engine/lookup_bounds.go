package engine

import (
	"slices"

	"github.com/pemba-authz/pemba/internal/idprefix"
	"github.com/pemba-authz/pemba/schema"
)

// bounds finds the prefixes that the results of a lookup can have, so that an ordered scan can
// skip the ids of other tenants. It follows relationships from the object in the question, a whole
// prefix at a time, and ignores operators and caveats. So it finds a superset of the results.
type bounds struct {
	index   idprefix.Index
	upward  bool
	hops    []hop
	reached map[string]idprefix.Set // by type
	queue   []idprefix.Range
}

// hop is a kind of relationship that a lookup follows, from one type to another.
type hop struct{ from, relation, to string }

// upwardBounds returns the search for the resources that can have the subject in r.
func upwardBounds(index idprefix.Index, s *schema.Schema, r *schema.Relation, subject Subject) *bounds {
	b := &bounds{index: index, upward: true, reached: map[string]idprefix.Set{}}
	var sets []*schema.Relation
	leadsToTarget := func(to *schema.Relation) bool {
		leads := r.Reaches(to.Type.Name, to.Name)
		if leads && !slices.Contains(sets, to) {
			sets = append(sets, to)
		}
		return leads
	}
	if subject.Relation != "" {
		sets = append(sets, s.Relation(subject.Type, subject.Relation))
	}
	for _, entry := range s.Entries(subject.Type) {
		if subject.Relation == "" && leadsToTarget(entry.Relation) {
			b.hops = append(b.hops, hop{subject.Type, entry.Relation.Name, entry.Relation.Type.Name})
		}
	}
	for i := 0; i < len(sets); i++ {
		for _, edge := range sets[i].Up {
			if leadsToTarget(edge.To) && edge.Via != nil {
				b.hops = append(b.hops, hop{sets[i].Type.Name, edge.Via.Name, edge.Via.Type.Name})
			}
		}
	}
	b.reach(subject.Type, idprefix.Of(subject.ID), idprefix.Of(Wildcard))
	return b
}

// downwardBounds returns the search for the subjects that are named below a set. Any other subject
// has the answer of the wildcard.
func downwardBounds(index idprefix.Index, root node, subject Subject) *bounds {
	b := &bounds{index: index, reached: map[string]idprefix.Set{}}
	sets := []*schema.Relation{root.relation}
	follow := func(via *schema.Relation) {
		for _, a := range via.Allowed {
			b.hops = append(b.hops, hop{via.Type.Name, via.Name, a.Type.Name})
		}
	}
	for i := 0; i < len(sets); i++ {
		follow(sets[i])
		eachDependency(sets[i], func(dep, via *schema.Relation) {
			if !dep.Reaches(subject.Type, subject.Relation) {
				return
			}
			if via != nil {
				follow(via)
			}
			if !slices.Contains(sets, dep) {
				sets = append(sets, dep)
			}
		})
	}
	b.reach(root.relation.Type.Name, idprefix.Of(root.id))
	return b
}

func (b *bounds) reach(typeName string, more ...idprefix.Prefix) {
	before := b.reached[typeName]
	after := before
	for _, p := range more {
		after = after.With(p)
	}
	b.reached[typeName] = after
	if !slices.ContainsFunc(b.hops, func(h hop) bool { return h.from == typeName }) {
		return
	}
	for _, p := range after {
		if _, known := slices.BinarySearch(before, p); !known {
			b.queue = append(b.queue, idprefix.Range{Type: typeName, Prefix: p, AsSubject: b.upward})
		}
	}
}

func (b *bounds) done() bool { return len(b.queue) == 0 }

// step reads from the next range, and returns the cost in reads. It fails with errUnclear if the
// ids of some type have no common prefixes.
func (b *bounds) step() (reads int, err error) {
	r := b.queue[0]
	b.queue = b.queue[1:]
	if !slices.Contains(b.reached[r.Type], r.Prefix) { // replaced by a shorter one
		return 0, nil
	}
	links, complete, err := b.index.Summarize(r)
	if err != nil {
		return 1, err
	}
	if reads = 1; !complete { // ranges take turns, so that a useless search is recognized early
		reads, b.queue = idprefix.Step/idsPerRead, append(b.queue, r)
	}
	for _, l := range links {
		if slices.Contains(b.hops, hop{r.Type, l.Relation, l.Type}) {
			if b.reach(l.Type, l.IDs...); b.reached[l.Type].Everything() {
				return reads, errUnclear
			}
		}
	}
	return reads, nil
}
