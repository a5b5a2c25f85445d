// Package checkjson reads and writes the JSON of checks without reflection, which would cost more
// than their evaluation.
//
// Two parsers must never disagree about a question, so this one has only two outcomes: the result
// that the general parser would return, or declining the text. It declines whatever is malformed,
// unknown, repeated or of an unexpected type. The caller then uses the general parser, which also
// writes all errors. FuzzUnmarshal compares both.
package checkjson

import (
	"bytes"
	"encoding/json"
	"strconv"
	"sync"

	"github.com/go-json-experiment/json/jsontext"
	"google.golang.org/protobuf/types/known/structpb"
)

// maxDepth is the deepest nesting of a context that is not declined. It is far below the limits of
// the general parsers.
const maxDepth = 64

// Reader reads one JSON text. Once it has declined, all methods return at once, with zero values.
type Reader struct {
	input    bytes.Buffer
	tokens   jsontext.Decoder
	declined bool
}

var readers = sync.Pool{New: func() any { return new(Reader) }}

// Parse calls read, and reports whether that understood the whole text.
func Parse(text []byte, read func(*Reader)) bool {
	r := readers.Get().(*Reader)
	r.reset(text)
	read(r)
	understood := !r.declined && len(bytes.TrimLeft(text[r.tokens.InputOffset():], " \t\r\n")) == 0
	r.reset(nil)
	readers.Put(r)
	return understood
}

func (r *Reader) reset(text []byte) {
	r.input = *bytes.NewBuffer(text)
	r.declined = false
	// The tokenizer would miss a field that is repeated in its other spelling, so Object checks that.
	r.tokens.Reset(&r.input, jsontext.AllowDuplicateNames(true))
}

// require declines the text unless a condition holds.
func (r *Reader) require(condition bool) {
	if !condition {
		r.declined = true
	}
}

// peek returns the kind of the next token, or 0.
func (r *Reader) peek() jsontext.Kind {
	if r.declined {
		return 0
	}
	return r.tokens.PeekKind()
}

// expect consumes a token of a kind.
func (r *Reader) expect(kind jsontext.Kind) {
	if !r.declined {
		token, err := r.tokens.ReadToken()
		r.require(err == nil && token.Kind() == kind)
	}
}

// accept consumes the next token if it is of a kind.
func (r *Reader) accept(kind jsontext.Kind) bool {
	if r.peek() != kind {
		return false
	}
	r.expect(kind)
	return true
}

// raw returns the text of a value of a kind. It is valid until the next read.
func (r *Reader) raw(kind jsontext.Kind) []byte {
	r.require(r.peek() == kind)
	if r.declined {
		return nil
	}
	value, err := r.tokens.ReadValue()
	r.require(err == nil)
	return value
}

// unquoted returns the content of a string. It is valid until the next read.
func (r *Reader) unquoted() []byte {
	quoted := r.raw('"')
	if r.declined {
		return nil
	}
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	text, err := jsontext.AppendUnquote(nil, quoted)
	r.require(err == nil)
	return text
}

// Text reads a string.
func (r *Reader) Text() string { return string(r.unquoted()) }

// RawObject returns a copy of the text of an object.
func (r *Reader) RawObject() json.RawMessage { return bytes.Clone(r.raw('{')) }

func (r *Reader) boolean() bool {
	if r.accept('t') {
		return true
	}
	r.expect('f')
	return false
}

// each calls read for each member of an object or array.
func (r *Reader) each(begin, end jsontext.Kind, read func()) {
	r.expect(begin)
	r.require(r.tokens.StackDepth() <= maxDepth)
	for !r.declined && !r.accept(end) {
		read()
	}
}

// List reads an array.
func List[T any](r *Reader, read func(*Reader) T) []T {
	items := []T{}
	r.each('[', ']', func() { items = append(items, read(r)) })
	return items
}

// Field is a member of an object that is read into a T.
type Field[T any] struct {
	name, alias string
	read        func(*Reader, *T)
}

// Named returns a field with one spelling.
func Named[T any](name string, read func(*Reader, *T)) Field[T] { return Field[T]{name, name, read} }

// Object lists the fields of an object, of which it may have 64.
type Object[T any] []Field[T]

// Read returns a new value.
func (o Object[T]) Read(r *Reader) *T {
	value := new(T)
	o.ReadInto(r, value)
	return value
}

// ReadInto fills a zero value. A null leaves its field unset, as in the general parsers.
func (o Object[T]) ReadInto(r *Reader, value *T) {
	var seen uint64
	r.each('{', '}', func() {
		i := o.index(r.unquoted())
		r.require(i >= 0 && seen&(1<<i) == 0)
		if r.declined {
			return
		}
		seen |= 1 << i
		if !r.accept('n') {
			o[i].read(r, value)
		}
	})
}

func (o Object[T]) index(name []byte) int {
	for i, f := range o {
		if string(name) == f.name || string(name) == f.alias {
			return i
		}
	}
	return -1
}

// readMap reads an object whose names are the application's.
func readMap[T any](r *Reader, read func(*Reader) T) map[string]T {
	values := map[string]T{}
	r.each('{', '}', func() {
		name := r.Text()
		_, repeated := values[name]
		r.require(!repeated)
		values[name] = read(r)
	})
	return values
}

// context reads an object as protojson does.
func (r *Reader) context() *structpb.Struct {
	return &structpb.Struct{Fields: readMap(r, (*Reader).contextValue)}
}

func (r *Reader) contextValue() *structpb.Value {
	switch r.peek() {
	case '{':
		return structpb.NewStructValue(r.context())
	case '[':
		return structpb.NewListValue(&structpb.ListValue{Values: List(r, (*Reader).contextValue)})
	case '"':
		return structpb.NewStringValue(r.Text())
	case '0':
		number, err := strconv.ParseFloat(string(r.raw('0')), 64)
		r.require(err == nil)
		return structpb.NewNumberValue(number)
	case 'n':
		r.expect('n')
		return structpb.NewNullValue()
	}
	return structpb.NewBoolValue(r.boolean())
}

// Properties reads an object as encoding/json does with UseNumber.
func (r *Reader) Properties() map[string]any { return readMap(r, (*Reader).property) }

func (r *Reader) property() any {
	switch r.peek() {
	case '{':
		return r.Properties()
	case '[':
		return List(r, (*Reader).property)
	case '"':
		return r.Text()
	case '0':
		return json.Number(r.raw('0'))
	case 'n':
		r.expect('n')
		return nil
	}
	return r.boolean()
}
