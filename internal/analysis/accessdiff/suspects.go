package accessdiff

import (
	"github.com/pemba-authz/pemba/engine"
)

const vertexBytes = 200

// purpose is what a vertex computes for its set.
type purpose uint8

const (
	forChanges purpose = iota // the suspects: subjects whose result may differ between the sides
	forMembers                // all subjects named below it
)

type vertexKey struct {
	purpose purpose
	kind    *subjectKind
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
	subjects set // finite; stranger stands for the wildcard
}

type vertex struct {
	summary
	low  int // the lowest position in run.open that it reaches
	done bool
}

func (r *run) unaffected(k vertexKey) bool {
	name := k.names[before]
	return k.purpose == forChanges && name == k.names[after] &&
		(!r.affected[Name{k.object.Type, name}] || (r.reached != nil && !r.reached[k.object]))
}

func (r *run) expand(k vertexKey) (x expansion, err error) {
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
	return x, nil
}

// summarize returns the vertex of a key. Sets that contain each other share one summary: they
// are found as strongly connected components, with Tarjan's algorithm.
func (r *run) summarize(k vertexKey) *vertex {
	if v := r.vertices[k]; v != nil {
		return v
	}
	position := len(r.open)
	if position > maxNesting {
		r.fail(&engine.LimitError{What: "nested sets", Limit: maxNesting})
	}
	if r.err != nil || r.unaffected(k) {
		return &vertex{done: true}
	}
	x, err := r.expand(k)
	r.fail(err)
	v := &vertex{summary: summary{changed: x.changed}, low: position}
	r.vertices[k] = v
	r.open = append(r.open, v)
	numbers := make([]uint32, len(x.subjects))
	for i, s := range x.subjects {
		numbers[i], _ = k.kind.number(s.ID)
	}
	sets := []set{r.setOf(numbers...)}
	for _, next := range x.next {
		next.kind = k.kind
		below := r.summarize(next)
		v.changed = v.changed || below.changed
		sets = append(sets, below.subjects)
		if !below.done {
			v.low = min(v.low, below.low)
		}
	}
	v.subjects = reduce(sets, r.or)
	r.charge(nil, vertexBytes+v.subjects.charge())
	if v.low == position {
		for _, member := range r.open[position:] {
			member.summary = v.summary
			member.done = true
		}
		r.open = r.open[:position]
	}
	return v
}
