package store

import (
	"unsafe"

	"github.com/pemba-authz/pemba/engine"
)

// setKey gives a new entry its key.
func (v *cached) setKey(key lookupKey) {
	v.key = key
	set, subject := &v.key.set, &v.key.subject
	copyStrings(v.text[:], &set.resource.Type, &set.resource.ID, &set.relation, &subject.Type, &subject.ID, &subject.Relation)
}

// setKey gives a new answer its resource and subject.
func (x *answer) setKey(id string, subject *engine.Subject) {
	x.id, x.subject = id, *subject
	copyStrings(x.text[:], &x.id, &x.subject.Type, &x.subject.ID, &x.subject.Relation)
}

// copyStrings replaces the strings of a key by copies, because they refer to memory of a
// request. If they fit, the copies lie in text, which must never change afterwards. Text is
// a part of the entry itself: in a large cache, comparing a key that lies elsewhere costs
// another wait for main memory.
func copyStrings(text []byte, parts ...*string) {
	size := 0
	for _, p := range parts {
		size += len(*p)
	}
	if size > len(text) {
		text = make([]byte, size)
	}
	for _, p := range parts {
		n := copy(text, *p)
		*p, text = unsafe.String(unsafe.SliceData(text), n), text[n:]
	}
}
