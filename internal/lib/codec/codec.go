// Package codec encodes the fields of the raft log's commands, snapshots and journal. The encoding
// is stored, so it must not change.
package codec

import (
	"encoding/binary"
	"fmt"
	"time"
)

// Encoder appends fields. Integers have variable length, strings and lists start
// with their length, and booleans take a byte.
type Encoder struct {
	Buf []byte
	Err error // the first value that could not be encoded
}

// Byte appends one byte.
func (e *Encoder) Byte(b byte) { e.Buf = append(e.Buf, b) }

// Uvarint appends an unsigned integer.
func (e *Encoder) Uvarint(n uint64) { e.Buf = binary.AppendUvarint(e.Buf, n) }

// Varint appends a signed integer.
func (e *Encoder) Varint(n int64) { e.Buf = binary.AppendVarint(e.Buf, n) }

// Count appends the length of a list.
func (e *Encoder) Count(n int) { e.Uvarint(uint64(n)) }

// String appends a string with its length.
func (e *Encoder) String(s string) { e.Count(len(s)); e.Buf = append(e.Buf, s...) }

// Bytes appends a byte string with its length.
func (e *Encoder) Bytes(b []byte) { e.Count(len(b)); e.Buf = append(e.Buf, b...) }

// Bool appends a boolean.
func (e *Encoder) Bool(b bool) {
	if b {
		e.Byte(1)
	} else {
		e.Byte(0)
	}
}

// Moment appends a time, which may be zero.
func (e *Encoder) Moment(t time.Time) {
	e.Bool(!t.IsZero())
	if !t.IsZero() {
		e.Varint(t.Unix())
		e.Count(t.Nanosecond())
	}
}

// Decoder reads fields from the start of Rest. After an error, all further fields
// are zero.
type Decoder struct {
	Rest []byte
	Err  error
}

// Byte reads one byte.
func (d *Decoder) Byte() byte {
	if b := d.Take(1); len(b) == 1 {
		return b[0]
	}
	return 0
}

// Uvarint reads an unsigned integer.
func (d *Decoder) Uvarint() uint64 {
	v, n := binary.Uvarint(d.Rest)
	if n <= 0 {
		d.Fail("a number is malformed")
		return 0
	}
	d.Rest = d.Rest[n:]
	return v
}

// Varint reads a signed integer.
func (d *Decoder) Varint() int64 {
	v, n := binary.Varint(d.Rest)
	if n <= 0 {
		d.Fail("a number is malformed")
		return 0
	}
	d.Rest = d.Rest[n:]
	return v
}

// Count reads the length of a list. Every element takes at least one byte, so a
// length above the rest is an error.
func (d *Decoder) Count() int {
	n := d.Uvarint()
	if n > uint64(len(d.Rest)) {
		d.Fail("a list length exceeds the remaining data")
		return 0
	}
	return int(n)
}

// String reads a string with its length.
func (d *Decoder) String() string { return string(d.Bytes()) }

// Bytes reads a byte string with its length.
func (d *Decoder) Bytes() []byte { return d.Take(d.Uvarint()) }

// Bool reads a boolean.
func (d *Decoder) Bool() bool {
	switch b := d.Byte(); b {
	case 0:
		return false
	case 1:
		return true
	default:
		d.Fail("a boolean is %d", b)
		return false
	}
}

// Moment reads a time, which may be zero.
func (d *Decoder) Moment() time.Time {
	if !d.Bool() {
		return time.Time{}
	}
	seconds := d.Varint()
	nanos := d.Uvarint()
	if nanos >= uint64(time.Second) {
		d.Fail("a timestamp has %d nanoseconds", nanos)
		return time.Time{}
	}
	return time.Unix(seconds, int64(nanos)).UTC()
}

// Fail records the first error and discards the rest.
func (d *Decoder) Fail(format string, args ...any) {
	if d.Err == nil {
		d.Err = fmt.Errorf(format, args...)
	}
	d.Rest = nil
}

// Take reads n bytes without copying them.
func (d *Decoder) Take(n uint64) []byte {
	if n > uint64(len(d.Rest)) {
		d.Fail("it is truncated")
		return nil
	}
	b := d.Rest[:n:n]
	d.Rest = d.Rest[n:]
	return b
}

// Uint64 reads eight big-endian bytes.
func (d *Decoder) Uint64() uint64 {
	if b := d.Take(8); len(b) == 8 {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}
