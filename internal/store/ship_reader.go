package store

import (
	"cmp"
	"errors"
	"io"
	"slices"

	"github.com/pemba-authz/pemba/engine"
)

var errDelta = errors.New("its changes are malformed")

// delta is a decoded delta without its relationships.
type delta struct {
	Point
	previous  Revision
	flags     byte // of its record
	actor     string
	metadata  []byte
	changes   uint64         // the number of relationships
	changesAt uint64         // their offset in the stream
	change    Hash           // that they make to the state hash
	counts    map[Kind]int64 // that they add to the counts of the state
	documents []entry
	schema    []byte // nil if unchanged
	counters  []byte
}

// deltaReader decodes a stream of deltas one chunk at a time, and keeps the first error.
type deltaReader struct {
	decoder
	from   io.Reader
	loaded uint64 // the offset at which Rest ends
	buffer []byte
	err    error
}

func (in *deltaReader) offset() uint64 { return in.loaded - uint64(len(in.Rest)) }
func (in *deltaReader) more() bool     { return len(in.Rest) > 0 || in.load() }
func (in *deltaReader) malformed()     { in.err = cmp.Or(in.err, errDelta) }

// load appends to the unread bytes, and reports whether there was anything.
func (in *deltaReader) load() bool {
	unread := len(in.Rest)
	in.buffer = slices.Grow(append(in.buffer[:0], in.Rest...), maxChunk)
	n, err := io.ReadAtLeast(in.from, in.buffer[unread:unread+maxChunk], 1)
	if err != io.EOF {
		in.err = cmp.Or(in.err, err)
	}
	in.Rest = in.buffer[:unread+n]
	in.loaded += uint64(n)
	return n > 0
}

// read is like recordCursor.read.
func (in *deltaReader) read(decode func()) bool {
	for in.err == nil {
		start := in.decoder
		decode()
		if in.Err == nil {
			return true
		}
		in.decoder = start
		if !in.load() {
			in.malformed()
		}
	}
	return false
}

func (in *deltaReader) skipTo(offset uint64) {
	for in.err == nil && in.offset() < offset {
		in.read(func() { in.Take(min(offset-in.offset(), maxChunk)) })
	}
}

func (in *deltaReader) number() (n uint64) {
	in.read(func() { n = in.Uvarint() })
	return n
}

// field returns a copy, which is never nil, of a field with a length.
func (in *deltaReader) field() (value []byte) {
	in.read(func() { value = in.Bytes() })
	return append([]byte{}, value...)
}

// relationship reads a change, which is valid until the reader is used again.
func (in *deltaReader) relationship() (c encodedChange, r engine.Relationship) {
	if !in.read(func() { c = in.change() }) {
		return c, r
	}
	r, err := splitForward(c.key)
	if err != nil {
		in.malformed()
	}
	return c, r
}

func (in *deltaReader) delta() (*delta, error) {
	rev := Revision(in.number())
	size := in.number()
	start := in.offset()
	out := &delta{}
	in.read(func() {
		out.Point, out.previous, out.flags = in.recordStart(rev)
		out.actor = in.String()
		out.metadata = slices.Clone(in.Bytes())
	})
	in.summarize(out)
	out.documents = in.documentKeys()
	if in.offset()-start != size {
		in.malformed()
	}
	if out.flags&replacesSchema != 0 {
		out.schema = in.field()
	}
	for i := range out.documents {
		if e := &out.documents[i]; !e.remove {
			e.value = in.field()
		}
	}
	out.counters = in.field()
	return out, in.err
}

// summarize reads the relationships of a delta, and keeps only their effect on the state.
func (in *deltaReader) summarize(d *delta) {
	d.changes = in.number()
	d.changesAt = in.offset()
	counted := tally{state: newState()}
	count := func(r engine.Relationship, value []byte, n int64) {
		var err error
		if r.Trait, err = decodeTrait(value); err != nil {
			in.malformed()
		}
		counted.count(KindOf(&r), n)
	}
	for n := d.changes; n > 0 && in.err == nil; n-- {
		c, r := in.relationship()
		if c.op != Create {
			d.change.remove(c.key, c.before, 0)
			count(r, c.before, -1)
		}
		if c.op != Delete {
			d.change.add(c.key, c.after, 0)
			count(r, c.after, 1)
		}
	}
	counted.done()
	d.counts = counted.state.counts
}

// documentKeys reads the documents of a record, whose values follow the record.
func (in *deltaReader) documentKeys() (entries []entry) {
	var c DocumentChange
	var key []byte
	for n := in.number(); n > 0 && in.read(func() { c, key = in.document() }); n-- {
		e := entry{key: documentKey(string(key)), remove: c.Op == Delete}
		if !e.remove {
			e.mark = documentMark(c.Class, c.Chained)
		}
		entries = append(entries, e)
	}
	return entries
}
