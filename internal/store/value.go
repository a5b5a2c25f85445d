package store

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/lib/codec"
)

// Limits of stored values, in bytes.
const (
	MaxContext  = 25_000   // a stored caveat context as JSON, before cluster version 6
	MaxDocument = 48 << 10 // a document
	maxChunk    = 48 << 10 // one part of a longer value

	// MaxStoredContext is the largest stored caveat context as JSON. It holds the numbers
	// that fit into SpiceDB's 25,000 bytes of protobuf, and stays below valueThreshold.
	MaxStoredContext = 64_000
)

// The value of a relationship is its graph.Trait. A tuple has the time at which it was written
// before that: tupleMark, and nanoseconds since 1970 in 8 bytes.
const (
	tupleMark   byte = 1 << 3
	tupleHeader      = 1 + 8
)

// encodeTrait returns the stored form of a trait, nil if it is nil or empty. Equal
// traits have equal forms.
func encodeTrait(t *engine.Trait) ([]byte, error) { return encodeTraitUpTo(t, MaxStoredContext) }

// encodeTuple returns the stored value of a tuple.
func encodeTuple(t *engine.Trait, written time.Time) ([]byte, error) {
	trait, err := encodeTraitUpTo(t, MaxTupleContext)
	buf := append(make([]byte, 0, tupleHeader+len(trait)), tupleMark)
	return append(binary.BigEndian.AppendUint64(buf, uint64(written.UnixNano())), trait...), err
}

func isTupleValue(value []byte) bool { return len(value) >= tupleHeader && value[0] == tupleMark }

// writtenAt returns the time in the value of a tuple, and zero for any other value.
func writtenAt(value []byte) time.Time {
	if !isTupleValue(value) {
		return time.Time{}
	}
	return time.Unix(0, int64(binary.BigEndian.Uint64(value[1:]))).UTC()
}

// traitOf returns the encoded trait in a stored value.
func traitOf(value []byte) []byte {
	if isTupleValue(value) {
		return value[tupleHeader:]
	}
	return value
}

func encodeTraitUpTo(t *engine.Trait, maxContext int) ([]byte, error) {
	encoded, size, err := (*graph.TraitFields)(t).Encode()
	if size > maxContext {
		return nil, &ContextTooLargeError{Size: size, Limit: maxContext}
	}
	return encoded, err
}

// decodeTrait reads what encodeTrait wrote. The result does not refer to value.
func decodeTrait(value []byte) (*engine.Trait, error) {
	fields, err := graph.Trait(traitOf(value)).Decode()
	return (*engine.Trait)(fields), err
}

// encodeJSON encodes an object with sorted keys, unchanged numbers and no
// unnecessary escapes.
func encodeJSON(m map[string]any) ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(m); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), nil
}

// decodeJSON decodes an object. Numbers keep their digits.
func decodeJSON(text []byte) (map[string]any, error) {
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()
	var m map[string]any
	err := dec.Decode(&m)
	return m, err
}

func appendString(buf []byte, s string) []byte {
	return append(binary.AppendUvarint(buf, uint64(len(s))), s...)
}

func appendBytes(buf, b []byte) []byte {
	return append(binary.AppendUvarint(buf, uint64(len(b))), b...)
}

// decoder adds the store's own fields to those of codec.
type decoder struct{ codec.Decoder }

func newDecoder(data []byte) *decoder { return &decoder{codec.Decoder{Rest: data}} }

// require fails the decoder unless a field is valid.
func (d *decoder) require(valid bool) {
	if !valid {
		d.Fail("a field is invalid")
	}
}
