package undo

import (
	"encoding/binary"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// These encodings last only as long as a plan, except that a standingSelection stores entryKey. Values
// have a fixed size, so that a table can overwrite them.

// join returns a key or its prefix. Names and ids contain no zero byte, so keys sort by their fields.
func join(fields ...string) []byte {
	key := make([]byte, 0, 128)
	for _, f := range fields {
		key = append(key, f...)
		key = append(key, 0)
	}
	return key
}

func split(key []byte, fields ...*string) {
	rest := string(key)
	for _, f := range fields {
		*f, rest, _ = strings.Cut(rest, "\x00")
	}
}

// beyond returns the position that follows all keys whose next field is id.
func beyond(id string) string { return id + "\x01" }

// entryKey sorts as engine.Relationship.Compare does.
func entryKey(r engine.Relationship) []byte {
	return join(r.Resource.Type, r.Resource.ID, r.Relation, r.Subject.Type, r.Subject.Relation, r.Subject.ID)
}

func splitEntryKey(key []byte) (r engine.Relationship) {
	split(key, &r.Resource.Type, &r.Resource.ID, &r.Relation, &r.Subject.Type, &r.Subject.Relation, &r.Subject.ID)
	return r
}

func reverseKey(r engine.Relationship) []byte {
	return join(r.Resource.Type, r.Relation, r.Subject.Type, r.Subject.Relation, r.Subject.ID, r.Resource.ID)
}

func splitReverseKey(key []byte) (r engine.Relationship) {
	split(key, &r.Resource.Type, &r.Relation, &r.Subject.Type, &r.Subject.Relation, &r.Subject.ID, &r.Resource.ID)
	return r
}

func objectKey(o engine.Object) []byte { return join(o.Type, o.ID) }

// relationKey is the prefix of entryKey for one relation of a resource.
func relationKey(r engine.Relationship) []byte {
	return join(r.Resource.Type, r.Resource.ID, r.Relation)
}

type encoder []byte

func (w *encoder) uint32(n uint32) { *w = binary.BigEndian.AppendUint32(*w, n) }
func (w *encoder) uint64(n uint64) { *w = binary.BigEndian.AppendUint64(*w, n) }

func (w *encoder) bool(b bool) {
	if b {
		*w = append(*w, 1)
	} else {
		*w = append(*w, 0)
	}
}

func (w *encoder) state(s state) {
	w.bool(s.stored)
	w.uint64(uint64(s.expires.Unix()))
	w.uint32(uint32(s.expires.Nanosecond()))
	*w = append(*w, s.condition[:]...)
}

func (w *encoder) cause(c cause) {
	w.uint64(uint64(c.revision))
	w.uint64(uint64(c.millis))
	w.uint32(c.actor)
}

type decoder []byte

func (r *decoder) take(n int) []byte {
	taken := (*r)[:n]
	*r = (*r)[n:]
	return taken
}

func (r *decoder) bool() bool     { return r.take(1)[0] != 0 }
func (r *decoder) uint32() uint32 { return binary.BigEndian.Uint32(r.take(4)) }
func (r *decoder) uint64() uint64 { return binary.BigEndian.Uint64(r.take(8)) }

func (r *decoder) state() (s state) {
	s.stored = r.bool()
	s.expires = time.Unix(int64(r.uint64()), int64(r.uint32())).UTC()
	s.condition = digest(r.take(len(s.condition)))
	return s
}

func (r *decoder) cause() cause {
	return cause{revision: store.Revision(r.uint64()), millis: int64(r.uint64()), actor: r.uint32()}
}

func (e *entry) encode() []byte {
	w := make(encoder, 0, 144)
	w.uint64(uint64(e.since))
	w.bool(e.matches)
	w.state(e.want)
	w.uint64(uint64(e.traitAt))
	w.state(e.have)
	w.cause(e.other)
	w.cause(e.revoked)
	w.uint64(uint64(e.deletedAt))
	w.bool(e.moved)
	w.bool(e.disputed)
	w.bool(e.leaver)
	w.bool(e.excluded)
	w.bool(e.unsafe)
	w.bool(e.undone)
	w.bool(e.requested)
	return append(w, byte(e.written))
}

func decodeEntry(key engine.Relationship, r decoder) *entry {
	return &entry{
		key:       key,
		since:     store.Revision(r.uint64()),
		matches:   r.bool(),
		want:      r.state(),
		traitAt:   int64(r.uint64()),
		have:      r.state(),
		other:     r.cause(),
		revoked:   r.cause(),
		deletedAt: store.Revision(r.uint64()),
		moved:     r.bool(),
		disputed:  r.bool(),
		leaver:    r.bool(),
		excluded:  r.bool(),
		unsafe:    r.bool(),
		undone:    r.bool(),
		requested: r.bool(),
		written:   Outcome(r.take(1)[0]),
	}
}

func (s subjectState) encode() []byte {
	w := make(encoder, 0, 32)
	w.cause(s.lostBy)
	w.uint64(uint64(s.lostAt))
	return w
}

func decodeSubject(r decoder) subjectState {
	return subjectState{lostBy: r.cause(), lostAt: int64(r.uint64())}
}
