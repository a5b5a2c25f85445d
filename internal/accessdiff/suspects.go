package accessdiff

import (
	"cmp"
	"slices"

	"github.com/pemba-authz/pemba/engine"
)

const (
	defaultSuspects = 256     // checked one by one; for more, two lookups are cheaper
	vertexWeight    = 8       // the memory of a vertex, in subjects
	mostWeight      = 1 << 20 // kept from one resource to the next
)

// purpose is what a vertex computes for its set.
type purpose uint8

const (
	forChanges purpose = iota // the suspects: subjects whose result may differ between the sides
	forMembers                // all subjects named below it
	forHeight                 // only the height
)

type vertexKey struct {
	purpose purpose
	object  engine.Object
	names   [2]string // of the set on each side; "" to ignore a side
}

func oneSide(p purpose, side int, o engine.Object, relation string) vertexKey {
	k := vertexKey{purpose: p, object: o}
	k.names[side] = relation
	return k
}

// summary covers a vertex and everything below it.
type summary struct {
	changed  bool
	many     bool            // there are too many subjects to list
	subjects []engine.Object // sorted and shared
	height   int             // no path without repetition has more sets
}

type vertex struct {
	summary
	low  int // the lowest position in run.open that it reaches
	done bool
}

func (r *run) unaffected(k vertexKey) bool {
	name := k.names[before]
	return k.purpose == forChanges && name == k.names[after] &&
		(!r.affected[Name{k.object.Type, name}] || r.reached != nil && !r.reached[engine.SetRef{Object: k.object, Relation: name}])
}

func (r *run) expand(k vertexKey) (x expansion, err error) {
	if r.unaffected(k) {
		return x, nil
	}
	var terms [2]term
	for side := range terms {
		if terms[side], err = r.read(k, side); err != nil {
			return x, err
		}
	}
	if k.purpose == forChanges {
		x.align(terms[before], terms[after])
		return x, nil
	}
	x.include(before, terms[before])
	x.include(after, terms[after])
	for i := range x.next {
		x.next[i].purpose = k.purpose
	}
	return x, nil
}

// mostOpen bounds the recursion of summarize.
const mostOpen = 100_000

// summarize returns the vertex of a key. Sets that contain each other share one summary: they
// are found as strongly connected components, with Tarjan's algorithm.
func (r *run) summarize(k vertexKey) (*vertex, error) {
	if v := r.vertices[k]; v != nil {
		return v, nil
	}
	position := len(r.open)
	if position > mostOpen {
		return nil, &engine.LimitError{What: "nested sets", Limit: mostOpen}
	}
	x, err := r.expand(k)
	if err != nil {
		return nil, err
	}
	v := &vertex{low: position}
	r.vertices[k], r.open = v, append(r.open, v)
	r.absorb(&v.summary, summary{changed: x.changed, subjects: x.subjects})
	for _, next := range x.next {
		if v.many && k.purpose != forHeight {
			break
		}
		below, err := r.summarize(next)
		if err != nil {
			return nil, err
		}
		if r.absorb(&v.summary, below.summary); !below.done {
			v.low = min(v.low, below.low)
		}
	}
	r.weight += vertexWeight + cap(v.subjects)
	if v.low == position {
		v.height += len(r.open) - position
		for _, member := range r.open[position:] {
			member.summary, member.done = v.summary, true
		}
		r.open = r.open[:position]
	}
	return v, nil
}

func (r *run) absorb(s *summary, more summary) {
	s.changed, s.many, s.height = s.changed || more.changed, s.many || more.many, max(s.height, more.height)
	if !s.many && len(more.subjects) > 0 {
		s.subjects = slices.Concat(s.subjects, more.subjects)
		slices.SortFunc(s.subjects, compareObjects)
		s.subjects = slices.Compact(s.subjects)
		s.many = len(s.subjects) > cmp.Or(r.mostSuspects, defaultSuspects)
	}
	if s.many {
		s.subjects = nil
	}
}

// allSubjects returns the subjects of a vertex, however many there are.
func (r *run) allSubjects(root vertexKey) (map[engine.Object]bool, error) {
	found, seen := map[engine.Object]bool{}, map[vertexKey]bool{root: true}
	for todo := []vertexKey{root}; len(todo) > 0; todo = todo[1:] {
		var x expansion
		var err error
		if v := r.vertices[todo[0]]; v != nil && !v.many {
			x.subjects = v.subjects
		} else if x, err = r.expand(todo[0]); err != nil {
			return nil, err
		}
		for _, s := range x.subjects {
			found[s] = true
		}
		for _, k := range x.next {
			if !seen[k] {
				seen[k], todo = true, append(todo, k)
			}
		}
		if err := r.within(max(len(found), len(seen)), "subjects or sets of one permission"); err != nil {
			return nil, err
		}
	}
	return found, nil
}
