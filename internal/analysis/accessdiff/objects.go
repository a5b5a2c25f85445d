package accessdiff

import (
	"cmp"
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// object holds what has been read and evaluated for an object.
type object struct {
	engine.Object
	cells []cell // by formula.slot
	rows  []row
	bytes int

	record   *record  // in the cache, or nil
	reusable []uint32 // the slots to add to the cache
	work     int      // of evaluating them

	reached bool // by the change
	linked  bool // from another object, so it is kept for later resources
	stored  bool // it is known to have a relationship
	cyclic  bool // one of its cells is in a cycle
}

// keep marks a cell for the cache, unless it is from there.
func (o *object) keep(slot int) {
	if !slices.Contains(o.reusable, uint32(slot)) && o.record.packedCell(slot) == nil {
		o.reusable = append(o.reusable, uint32(slot))
	}
}

type row struct {
	rowKey
	edges []edge
}

type rowKey struct {
	relation      *schema.Relation
	side, allowed int32
}

// edge is a relationship that leads to other sets.
type edge struct {
	to      *object
	held    *value
	expired bool
}

const (
	defaultMaxBytes = 256 << 20 // as for the engine
	objectBytes     = 600
	edgeBytes       = 24
	cellBytes       = 16

	// Beyond this, objects are compacted, so that the rest stay in the processor's cache.
	maxWorkingBytes = 1 << 20
)

func (r *run) object(name engine.Object) *object {
	o := r.objects[name]
	if o == nil {
		o = &object{Object: name, reached: r.reached == nil || r.reached[name], record: r.cache.use(name)}
		o.stored = o.record != nil && o.record.stored
		r.objects[name] = o
		r.charge(o, objectBytes)
	}
	return o
}

func (r *run) maxBytes() int64 {
	return cmp.Or(max(r.Before.Limits.CandidateBytes, 0), defaultMaxBytes)
}

// charge counts memory, which is released with o, or by trim if o is nil.
func (r *run) charge(o *object, bytes int) {
	r.bytes += bytes
	if o != nil {
		r.working += bytes
		o.bytes += bytes
	}
	if int64(r.bytes+r.cache.bytes) > r.maxBytes() {
		r.fail(&engine.LimitError{What: "bytes of memory", Limit: r.maxBytes(), Setting: r.Before.Limits.CandidateBytesSetting})
	}
}

// release ends the work on a resource.
func (r *run) release(o *object) {
	if !o.linked {
		r.bytes -= o.bytes
		r.working -= o.bytes
		delete(r.objects, o.Object)
	}
	if r.working > maxWorkingBytes {
		r.compact()
	}
}

// compact replaces all objects by records in the cache.
func (r *run) compact() {
	for _, o := range r.objects {
		if len(o.reusable) > 0 {
			r.cache.add(o)
		}
	}
	r.objects = make(map[engine.Object]*object, min(len(r.objects), maxWorkingBytes/objectBytes))
	r.bytes -= r.working
	r.working = 0
}

// discard clears the failure of an evaluation, with the incomplete values that it has left. The
// cache has none of those. Only the resource's object remains, without its cells.
func (r *run) discard(resource *object) {
	r.err = nil
	r.objects = map[engine.Object]*object{}
	r.vertices = map[vertexKey]*vertex{}
	r.bytes = 0
	r.working = 0
	*resource = *r.object(resource.Object)
	r.objects[resource.Object] = resource
}

// trim leaves half the memory for the next permission, and reports whether it dropped the objects.
func (r *run) trim() bool {
	limit := int(cmp.Or(r.maxKeptBytes, r.maxBytes()/2))
	if r.bytes+r.cache.bytes <= limit {
		return false
	}
	r.compact()
	if r.bytes+r.cache.bytes > limit-limit/8 {
		clear(r.vertices)
		r.bytes = 0
		r.cache.shrink(limit - limit/4) // the margin pays for visiting every record
	}
	return true
}

// held returns the value of a relationship's trait.
func (r *run) held(f *formula, o *object, subject engine.Subject, t *engine.Trait) *value {
	o.stored = true
	if t != nil && t.Caveat != "" {
		r.fail(r.step())
		if r.err != nil {
			return nil
		}
	}
	v, defined := traitValue(r.sides[f.side], f.relation, subject, t)
	if !defined {
		r.fail(&CaveatError{engine.Relationship{Resource: o.Object, Relation: f.relation.Name, Subject: subject, Trait: t}})
	}
	return v
}

// traitValue also reports whether the schema has the caveat that it needs.
func traitValue(e *engine.Engine, q *schema.Relation, subject engine.Subject, t *engine.Trait) (_ *value, defined bool) {
	switch {
	case !t.Alive(e.Now) || (e.OpenFGA && !engine.Conforms(q, &subject, t)):
		return nil, true
	case t == nil || t.Caveat == "":
		return allAllowed, true
	}
	c := e.Schema.Caveat(t.Caveat)
	if c == nil {
		return nil, false
	}
	switch verdict, _, err := e.Evaluate(c, t.Context); {
	case err != nil:
		return allUnknown, true
	case verdict == schema.Unknown:
		return allConditional, true
	case verdict == schema.True:
		return allAllowed, true
	}
	return nil, true
}

func (r *run) eachSubject(f *formula, o *object, kind Name, visit func(engine.Subject, *engine.Trait) error) error {
	return r.eachEntry(func(from string) ([]engine.Entry, bool, error) {
		r.work++
		return r.sides[f.side].Reader.Subjects(o.Object, f.relation.Name, kind.Type, kind.Relation, from)
	}, func(e engine.Entry) error {
		r.work++
		return cmp.Or(visit(kind.subject(e.ID), e.Trait), r.err)
	})
}

// edges returns the relationships with one of the allowed kinds of subjects.
func (r *run) edges(f *formula, o *object, allowed int, kind Name) []edge {
	f = f.on(o)
	key := rowKey{f.relation, int32(f.side), int32(allowed)}
	for _, known := range o.rows {
		if known.rowKey == key {
			return known.edges
		}
	}
	var edges []edge
	r.fail(r.eachSubject(f, o, kind, func(s engine.Subject, t *engine.Trait) error {
		to := r.object(s.Object)
		to.linked = true
		edges = append(edges, edge{to, r.held(f, o, s, t), !t.Alive(r.sides[f.side].Now)})
		return nil
	}))
	o.rows = append(o.rows, row{key, edges})
	r.charge(o, entryBytes+edgeBytes*cap(edges))
	return edges
}

// entriesPerFind is the number of listed subjects that cost as much as finding one.
const entriesPerFind = 4

var errLongRow = errors.New("finding the selected subjects is cheaper")

// named returns the value of the relationships that name objects of the formula's kind.
func (r *run) named(f *formula, o *object) (v *value) {
	k := f.kind
	read := 0
	var allowed, conditional, unknown []uint32
	add := func(s engine.Subject, t *engine.Trait) {
		if s.IsWildcard() {
			v = r.held(f, o, s, t)
		} else if n, selected := k.number(s.ID); selected {
			switch r.held(f, o, s, t) {
			case allAllowed:
				allowed = append(allowed, n)
			case allConditional:
				conditional = append(conditional, n)
			case allUnknown:
				unknown = append(unknown, n)
			}
		}
	}
	err := r.eachSubject(f, o, k.Name, func(s engine.Subject, t *engine.Trait) error {
		read++
		if k.selected != everybody && read > entriesPerFind*k.ids.Len() {
			return errLongRow
		}
		add(s, t)
		return nil
	})
	if !errors.Is(err, errLongRow) {
		r.fail(err)
	}
	for i := 0; err != nil && r.err == nil && i < k.ids.Len(); i++ {
		s := k.subject(k.ids.At(uint32(i)))
		t, stored, fault := r.sides[f.side].Reader.Find(o.Object, f.relation.Name, s)
		r.fail(cmp.Or(fault, r.step()))
		if stored {
			add(s, t)
		}
	}
	if !f.allowsWildcard {
		v = nil
	}
	if !f.allowsNamed || len(allowed)+len(conditional)+len(unknown) == 0 {
		return v
	}
	yes := r.setOf(allowed...)
	return r.union(v, &value{yes, r.or(yes, r.setOf(conditional...)), r.setOf(unknown...)})
}
