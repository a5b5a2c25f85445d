package accessdiff

import (
	"cmp"
	"errors"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// object holds what has been read and evaluated for an object.
type object struct {
	engine.Object
	cells []cell // by formula.slot
	rows  map[rowKey][]edge
	bytes int

	reached bool // by the change
	linked  bool // from another object, so it is kept for later resources
	stored  bool // it is known to have a relationship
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
)

func (r *run) object(name engine.Object) *object {
	o := r.objects[name]
	if o == nil {
		o = &object{Object: name, reached: r.reached == nil || r.reached[name]}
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
	if r.bytes += bytes; o != nil {
		o.bytes += bytes
	}
	if int64(r.bytes) > r.maxBytes() {
		r.fail(&engine.LimitError{What: "bytes of memory", Limit: r.maxBytes(), Setting: r.Before.Limits.CandidateBytesSetting})
	}
}

// trim forgets everything if less than half the memory is left for the next permission.
func (r *run) trim() bool {
	if int64(r.bytes) <= r.maxBytes()/2 {
		return false
	}
	clear(r.objects)
	clear(r.vertices)
	r.bytes = 0
	return true
}

// held returns the value of a relationship's trait.
func (r *run) held(f *formula, o *object, subject engine.Subject, t *engine.Trait) *value {
	e := r.sides[f.side]
	switch o.stored = true; {
	case !t.Alive(e.Now) || e.OpenFGA && !engine.Conforms(f.relation, &subject, t):
		return nil
	case t == nil || t.Caveat == "":
		return allAllowed
	}
	c := e.Schema.Caveat(t.Caveat)
	if c == nil {
		r.fail(&CaveatError{engine.Relationship{Resource: o.Object, Relation: f.relation.Name, Subject: subject, Trait: t}})
	}
	if r.fail(r.step()); r.err != nil {
		return nil
	}
	switch verdict, _, err := e.Evaluate(c, t.Context); {
	case err != nil:
		return allUnknown
	case verdict == schema.Unknown:
		return allConditional
	case verdict == schema.True:
		return allAllowed
	}
	return nil
}

func (r *run) eachSubject(f *formula, o *object, kind Name, visit func(engine.Subject, *engine.Trait) error) error {
	return r.eachEntry(func(from string) ([]engine.Entry, bool, error) {
		return r.sides[f.side].Reader.Subjects(o.Object, f.relation.Name, kind.Type, kind.Relation, from)
	}, func(e engine.Entry) error {
		return cmp.Or(visit(kind.subject(e.ID), e.Trait), r.err)
	})
}

// edges returns the relationships with one of the allowed kinds of subjects.
func (r *run) edges(f *formula, o *object, allowed int, kind Name) []edge {
	f = f.on(o)
	key := rowKey{f.relation, int32(f.side), int32(allowed)}
	if row, known := o.rows[key]; known {
		return row
	}
	var row []edge
	r.fail(r.eachSubject(f, o, kind, func(s engine.Subject, t *engine.Trait) error {
		to := r.object(s.Object)
		to.linked, row = true, append(row, edge{to, r.held(f, o, s, t), !t.Alive(r.sides[f.side].Now)})
		return nil
	}))
	if o.rows == nil {
		o.rows = map[rowKey][]edge{}
	}
	o.rows[key] = row
	r.charge(o, entryBytes+edgeBytes*cap(row))
	return row
}

// entriesPerFind is the number of listed subjects that cost as much as finding one.
const entriesPerFind = 4

var errLongRow = errors.New("finding the selected subjects is cheaper")

// named returns the value of the relationships that name objects of the formula's kind.
func (r *run) named(f *formula, o *object) (v *value) {
	k, read := f.kind, 0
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
