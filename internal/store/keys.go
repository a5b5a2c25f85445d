package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
)

// The first byte of every key is its table.
const (
	tableChanges   byte = 'c'
	tableDocuments byte = 'd'
	tableForward   byte = 'f'
	tableReverse   byte = 'r'
	tableSchemas   byte = 's'

	// These belong to the backend (overflow.go), and sort after all others.
	tableOverflowed byte = 'u'
	tableOverflow   byte = 'v'
)

// separator ends every part of a relationship key except the last. No name or id
// contains it, and it sorts before all bytes that they may contain, so keys sort
// like the lists of their parts.
const separator byte = 0

var errKey = errors.New("malformed key")

func appendParts(buf []byte, parts ...string) []byte {
	for _, p := range parts {
		buf = append(buf, p...)
		buf = append(buf, separator)
	}
	return buf
}

// forwardKey appends the key of a relationship to buf.
func forwardKey(buf []byte, r *engine.Relationship) []byte {
	buf = sectionPrefix(buf, r.Resource, r.Relation, r.Subject.Type, r.Subject.Relation)
	return append(buf, r.Subject.ID...)
}

// reverseKey appends the key of a relationship in the index of subjects.
func reverseKey(buf []byte, r *engine.Relationship) []byte {
	buf = holdersPrefix(buf, r.Subject, r.Resource.Type, r.Relation)
	return append(buf, r.Resource.ID...)
}

// keyLength returns the length of a relationship's forward key, which is that of
// its reverse key too.
func keyLength(r *engine.Relationship) int {
	return 1 + len(r.Resource.Type) + len(r.Resource.ID) + len(r.Relation) +
		len(r.Subject.Type) + len(r.Subject.ID) + len(r.Subject.Relation) + 5 // separators
}

// keysOf sets keys to the forward or reverse keys of the relationships, all in one
// allocation.
func keysOf(keys [][]byte, relationship func(i int) *engine.Relationship, key func(buf []byte, r *engine.Relationship) []byte) {
	size := 0
	for i := range keys {
		size += keyLength(relationship(i))
	}
	buf := make([]byte, 0, size)
	for i := range keys {
		from := len(buf)
		buf = key(buf, relationship(i))
		keys[i] = buf[from:len(buf):len(buf)]
	}
}

// resourcePrefix appends the prefix of all relationships of a resource.
func resourcePrefix(buf []byte, resource engine.Object) []byte {
	return appendParts(append(buf, tableForward), resource.Type, resource.ID)
}

// setPrefix appends the prefix of all relationships of resource#relation.
func setPrefix(buf []byte, resource engine.Object, relation string) []byte {
	return appendParts(resourcePrefix(buf, resource), relation)
}

// sectionPrefix appends the prefix of the relationships of resource#relation to
// subjects of one type and relation. The subject's id follows.
func sectionPrefix(buf []byte, resource engine.Object, relation, subjectType, subjectRelation string) []byte {
	return appendParts(setPrefix(buf, resource, relation), subjectType, subjectRelation)
}

// subjectPrefix appends the prefix of all relationships of a subject.
func subjectPrefix(buf []byte, subject engine.Subject) []byte {
	return appendParts(append(buf, tableReverse), subject.Type, subject.ID, subject.Relation)
}

// holdersPrefix appends the prefix of the relationships of a subject to one type
// and relation. The resource's id follows.
func holdersPrefix(buf []byte, subject engine.Subject, resourceType, relation string) []byte {
	return appendParts(subjectPrefix(buf, subject), resourceType, relation)
}

// splitForward returns the relationship of a forward key.
func splitForward(key []byte) (engine.Relationship, error) {
	var p [6]string
	if !split(key, tableForward, &p) {
		return engine.Relationship{}, errKey
	}
	return engine.Relationship{
		Resource: engine.Object{Type: p[0], ID: p[1]},
		Relation: p[2],
		Subject:  engine.Subject{Object: engine.Object{Type: p[3], ID: p[5]}, Relation: p[4]},
	}, nil
}

// forwardType returns the resource type of a forward key.
func forwardType(key []byte) []byte { return key[1:max(indexSeparator(key), 1)] }

func forwardResourceID(key []byte) []byte {
	_, rest, _ := bytes.Cut(key, []byte{separator})
	id, _, _ := bytes.Cut(rest, []byte{separator})
	return id
}

func forwardSubjectID(key []byte) []byte { return key[bytes.LastIndexByte(key, separator)+1:] }

// splitReverse returns the relationship of a reverse key.
func splitReverse(key []byte) (engine.Relationship, error) {
	var p [6]string
	if !split(key, tableReverse, &p) {
		return engine.Relationship{}, errKey
	}
	return engine.Relationship{
		Resource: engine.Object{Type: p[3], ID: p[5]},
		Relation: p[4],
		Subject:  engine.Subject{Object: engine.Object{Type: p[0], ID: p[1]}, Relation: p[2]},
	}, nil
}

// split splits a key of either relationship table into its six parts.
func split(key []byte, table byte, parts *[6]string) bool {
	if len(key) == 0 || key[0] != table {
		return false
	}
	rest := string(key[1:])
	for i := range parts[:5] {
		var ok bool
		if parts[i], rest, ok = strings.Cut(rest, string(rune(separator))); !ok {
			return false
		}
	}
	parts[5] = rest
	return strings.IndexByte(rest, separator) < 0
}

func indexSeparator(b []byte) int {
	for i, c := range b {
		if c == separator {
			return i
		}
	}
	return -1
}

// afterKey returns the smallest key that is greater, and may reuse the memory of
// key.
func afterKey(key []byte) []byte { return append(key, separator) }

// documentKey returns the key of a document. Given a prefix of documents' keys, it
// returns the prefix of their keys.
func documentKey(key string) []byte { return append([]byte{tableDocuments}, key...) }

func splitDocument(key []byte) (string, error) {
	if len(key) < 2 || key[0] != tableDocuments {
		return "", errKey
	}
	return string(key[1:]), nil
}

// revisionPrefix returns the prefix of a revision's chunks.
func revisionPrefix(table byte, rev Revision) []byte {
	return binary.BigEndian.AppendUint64([]byte{table}, uint64(rev))
}

// chunkKey returns the key of a revision's chunk, numbered from 0.
func chunkKey(table byte, rev Revision, chunk int) []byte {
	return binary.BigEndian.AppendUint32(revisionPrefix(table, rev), uint32(chunk))
}

func splitChunk(key []byte) (table byte, rev Revision, chunk int, err error) {
	if len(key) != 13 {
		return 0, 0, 0, errKey
	}
	return key[0], Revision(binary.BigEndian.Uint64(key[1:])), int(binary.BigEndian.Uint32(key[9:])), nil
}

// sectionEnd returns the first key after a section, and changes its argument.
func sectionEnd(sectionPrefix []byte) []byte {
	sectionPrefix[len(sectionPrefix)-1]++
	return sectionPrefix
}

// isRewritable reports whether a key can have any number of versions. All others contain their
// revision, so they are written once and removed once.
func isRewritable(key []byte) bool {
	return key[0] == tableDocuments || key[0] == tableForward || key[0] == tableReverse
}

func overflowedKey(key []byte) []byte { return append([]byte{tableOverflowed}, key...) }

// overflowPrefix returns the prefix of a key's versions. No valid key continues another with a
// separator, so these sort like their keys.
func overflowPrefix(key []byte) []byte {
	return slices.Concat([]byte{tableOverflow}, key, []byte{separator})
}

// overflowKey returns the key of a version. Newer ones sort first.
func overflowKey(key []byte, rev Revision) []byte {
	return binary.BigEndian.AppendUint64(overflowPrefix(key), ^uint64(rev))
}

// splitOverflow returns the key that overflowKey was given.
func splitOverflow(key []byte) []byte {
	const suffix = 1 + 8
	return key[1 : len(key)-suffix]
}

// forwardKeyOf appends the forward key of the relationship with a reverse key, without allocating.
func forwardKeyOf(buf, reverse []byte) (_ []byte, ok bool) {
	var p [6][]byte
	p[5] = reverse[1:]
	for i := range 5 {
		if p[i], p[5], ok = bytes.Cut(p[5], []byte{separator}); !ok {
			return buf, false
		}
	}
	buf = append(buf, tableForward)
	for _, i := range [...]int{3, 5, 4, 0, 2} {
		buf = append(append(buf, p[i]...), separator)
	}
	return append(buf, p[1]...), true
}
