package replica

import (
	"bytes"
	"encoding/json"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/codec"
)

// encoder and decoder add this package's types to the codec.
type (
	encoder struct{ codec.Encoder }
	decoder struct{ codec.Decoder }
)

func newEncoder(buf []byte) *encoder  { return &encoder{codec.Encoder{Buf: buf}} }
func newDecoder(data []byte) *decoder { return &decoder{codec.Decoder{Rest: data}} }

func (e *encoder) json(m map[string]any) {
	if len(m) == 0 {
		e.Count(0)
		return
	}
	text, err := json.Marshal(m)
	if err != nil && e.Err == nil {
		e.Err = err
	}
	e.Bytes(text)
}

func (e *encoder) object(o engine.Object) {
	e.String(o.Type)
	e.String(o.ID)
}

func (e *encoder) subject(s engine.Subject) {
	e.object(s.Object)
	e.String(s.Relation)
}

func (e *encoder) relationship(r *engine.Relationship) {
	e.object(r.Resource)
	e.String(r.Relation)
	e.subject(r.Subject)
	e.Bool(r.Trait != nil)
	if t := r.Trait; t != nil {
		e.String(t.Caveat)
		e.json(t.Context)
		e.Moment(t.Expires)
	}
}

func (d *decoder) json() map[string]any {
	text := d.Bytes()
	if len(text) == 0 {
		return nil
	}
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()
	var m map[string]any
	if err := dec.Decode(&m); err != nil {
		d.Fail("a JSON object is malformed: %w", err)
	}
	return m
}

func (d *decoder) object() engine.Object {
	return engine.Object{Type: d.String(), ID: d.String()}
}

func (d *decoder) subject() engine.Subject {
	return engine.Subject{Object: d.object(), Relation: d.String()}
}

// relationship reads a relationship of a list. Most have the same types as the one
// before, so equal strings share their memory.
func (d *decoder) relationship(last *engine.Relationship) engine.Relationship {
	var r engine.Relationship
	r.Resource.Type = d.again(last.Resource.Type)
	r.Resource.ID = d.again(last.Resource.ID)
	r.Relation = d.again(last.Relation)
	r.Subject.Type = d.again(last.Subject.Type)
	r.Subject.ID = d.again(last.Subject.ID)
	r.Subject.Relation = d.again(last.Subject.Relation)
	if d.Bool() {
		r.Trait = &engine.Trait{Caveat: d.String(), Context: d.json(), Expires: d.Moment()}
	}
	return r
}

// again reads a string, and returns last if that is equal.
func (d *decoder) again(last string) string {
	if b := d.Bytes(); string(b) != last {
		return string(b)
	}
	return last
}

// relationships reads a list of relationships.
func (d *decoder) relationships() []engine.Relationship {
	var last engine.Relationship
	return list(d, func() engine.Relationship {
		last = d.relationship(&last)
		return last
	})
}

// list reads a list, element by element.
func list[T any](d *decoder, element func() T) []T {
	n := d.Count()
	if n == 0 {
		return nil
	}
	all := make([]T, 0, min(n, partUpdates))
	for ; n > 0 && d.Err == nil; n-- {
		all = append(all, element())
	}
	return all
}
