package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
)

// ChangeRecord is what one revision changed.
type ChangeRecord struct {
	Revision  Revision
	Previous  Revision // the revision before it; 0 for none
	Time      time.Time
	Floor     Revision // after the revision
	Hash      Hash     // of the state after the revision
	Actor     string
	Metadata  map[string]any
	Schema    bool     // whether the schema was replaced
	Expiry    bool     // the changes only remove expired relationships
	Changes   []Change // sorted by relationship
	Tuples    []Change // the same for the relationships of namespaces
	Documents []DocumentChange
	Requests  Requests
	Label     Label
}

// Change is one relationship that a revision changed.
type Change struct {
	Op           Op                  // Touch if the relationship was stored, expired or not
	Relationship engine.Relationship // as it is after the revision; for Delete, as it was before
	Before       *engine.Trait       // its trait before; for Touch and Delete
}

// DocumentChange is one document that a revision wrote or deleted.
type DocumentChange struct {
	Op      Op // Create, Touch or Delete
	Key     string
	Class   Class
	Chained bool // it is a record of a chain
}

// change is a Change that is being written.
type change struct {
	Change
	key           []byte // forward
	before, after []byte // encoded traits
	had, has      bool   // it is stored before and after
	stamped       bool   // an update names it, not only a FilterDelete
}

const recordFormat = 1

// The first flags of a record.
const (
	replacesSchema = 1
	removesExpired = 2
)

// encodeRecord returns the stored form of a record. changes must be those of r.
func encodeRecord(r *ChangeRecord, changes []*change) ([]byte, error) {
	var metadata []byte
	if len(r.Metadata) > 0 {
		var err error
		if metadata, err = encodeJSON(r.Metadata); err != nil {
			return nil, fmt.Errorf("metadata of the transaction: %w", err)
		}
	}
	size := 256 + len(r.Actor) + len(metadata) + len(r.Requests.unchanged)
	for _, c := range changes {
		size += 8 + len(c.key) + len(c.before) + len(c.after)
	}
	set := flags(r.Schema, r.Expiry, r.Requests.Recorded, r.Requests.onlyWrites(changes), r.Label.ID != 0, r.Label.First, r.Label.More, r.Label.ChangeID != 0)
	buf := append(make([]byte, 0, size), recordFormat, set)
	buf = binary.AppendUvarint(buf, uint64(r.Previous))
	buf = binary.AppendVarint(buf, r.Time.UnixMilli())
	buf = binary.AppendUvarint(buf, uint64(r.Floor))
	buf = binary.BigEndian.AppendUint64(buf, r.Hash[0])
	buf = binary.BigEndian.AppendUint64(buf, r.Hash[1])
	if r.Label.ID != 0 {
		buf = binary.BigEndian.AppendUint64(buf, r.Label.ID)
	}
	if r.Label.ChangeID != 0 {
		buf = binary.BigEndian.AppendUint64(buf, r.Label.ChangeID)
	}
	buf = appendBytes(appendString(buf, r.Actor), metadata)
	buf = binary.AppendUvarint(buf, uint64(len(changes)))
	for _, c := range changes {
		buf = appendBytes(append(buf, byte(c.Op)), c.key)
		if c.had {
			buf = appendBytes(buf, c.before)
		}
		if c.has {
			buf = appendBytes(buf, c.after)
		}
	}
	buf = binary.AppendUvarint(buf, uint64(len(r.Documents)))
	for _, d := range r.Documents {
		buf = appendString(append(buf, byte(d.Op), documentMark(d.Class, d.Chained)), d.Key)
	}
	return r.Requests.append(buf), nil
}

// decodeRecordTime reads only the time of a record.
func decodeRecordTime(rev Revision, value []byte) (time.Time, error) {
	d := newDecoder(value)
	f := d.Byte()
	_ = d.Byte()    // flags
	_ = d.Uvarint() // previous revision
	at := d.Varint()
	if d.Err != nil || f != recordFormat {
		return time.Time{}, fmt.Errorf("record of revision %d is malformed", rev)
	}
	return fromMillis(at), nil
}

// decodeRecordFloor reads only the floor of a record.
func decodeRecordFloor(rev Revision, value []byte) (Revision, error) {
	d := newDecoder(value)
	f := d.Byte()
	_ = d.Byte()    // flags
	_ = d.Uvarint() // previous revision
	_ = d.Varint()  // time
	floor := d.Uvarint()
	if d.Err != nil || f != recordFormat {
		return 0, fmt.Errorf("record of revision %d is malformed", rev)
	}
	return Revision(floor), nil
}

// floor returns the floor at the revision of the view.
func (v view) floor() (Revision, error) {
	rev, err := v.newest(tableChanges)
	if err != nil || rev == 0 {
		return 0, err
	}
	first, _, err := v.get(chunkKey(tableChanges, rev, 0))
	if err != nil {
		return 0, err
	}
	return decodeRecordFloor(rev, first.value)
}

// encodedChange is a Change as it is stored.
type encodedChange struct {
	op                 Op
	key, before, after []byte
}

func (d *decoder) change() (c encodedChange) {
	c.op = Op(d.Byte())
	c.key = d.Bytes()
	if c.op != Create {
		c.before = d.Bytes()
	}
	if c.op != Delete {
		c.after = d.Bytes()
	}
	d.require(c.op >= Create && c.op <= Delete && len(c.key) > 0 && c.key[0] == tableForward)
	return c
}

// document reads a DocumentChange, and leaves its key encoded.
func (d *decoder) document() (c DocumentChange, key []byte) {
	c.Op = Op(d.Byte())
	c.Class, c.Chained = splitMark(d.Byte())
	return c, d.Bytes()
}

func (e *encodedChange) decode() (Change, error) {
	c := Change{Op: e.op}
	var keyErr, beforeErr, afterErr error
	c.Relationship, keyErr = splitForward(e.key)
	if c.Op != Create {
		c.Before, beforeErr = decodeTrait(e.before)
	}
	if c.Op != Delete {
		c.Relationship.Trait, afterErr = decodeTrait(e.after)
	} else {
		c.Relationship.Trait = c.Before
	}
	return c, errors.Join(keyErr, beforeErr, afterErr)
}

// appendChunks splits a value into entries of one revision, at least one.
func appendChunks(entries []entry, table byte, rev Revision, value []byte) []entry {
	entries = slices.Grow(entries, len(value)/maxChunk+1)
	for chunk := 0; ; chunk++ {
		n := min(len(value), maxChunk)
		entries = append(entries, entry{key: chunkKey(table, rev, chunk), value: value[:n:n]})
		value = value[n:]
		if len(value) == 0 {
			return entries
		}
	}
}

// chunks reads what appendChunks wrote; ok is false if there is nothing.
func (v view) chunks(table byte, rev Revision) (value []byte, ok bool, err error) {
	s, err := v.scan(revisionPrefix(table, rev))
	if err != nil {
		return nil, false, err
	}
	defer s.close()
	s.seek(nil)
	return s.chunks(rev)
}

// chunks joins the chunks of a revision at the position of the scan, and moves past them.
func (s *scan) chunks(rev Revision) (value []byte, ok bool, err error) {
	next := 0
	for ; s.valid(); s.next() {
		_, of, chunk, err := splitChunk(s.key())
		if err != nil {
			return nil, false, err
		}
		if of != rev {
			break
		}
		if chunk != next {
			return nil, false, fmt.Errorf("chunk %d of revision %d is missing", next, rev)
		}
		part, err := s.value()
		if err != nil {
			return nil, false, err
		}
		value = append(value, part...)
		next++
	}
	return value, next > 0, nil
}

// revisions yields the revisions in (after, to] that have chunks in a table, in
// ascending order, until yield returns false.
func (v view) revisions(table byte, after, to Revision, yield func(Revision) bool) error {
	s, err := v.scan([]byte{table})
	if err != nil {
		return err
	}
	defer s.close()
	for s.seek(revisionPrefix(table, after+1)); s.valid(); s.next() {
		_, rev, _, err := splitChunk(s.key())
		if err != nil {
			return err
		}
		if rev == after { // another chunk of the same revision
			continue
		}
		if rev > to || !yield(rev) {
			return nil
		}
		after = rev
	}
	return nil
}

// newest returns the greatest revision that has chunks in a table, 0 if there is
// none.
func (v view) newest(table byte) (Revision, error) {
	s, err := v.scanBack([]byte{table})
	if err != nil {
		return 0, err
	}
	defer s.close()
	// Badger's reverse iterators seek to the last key at or before the given one.
	s.seek(chunkKey(table, v.revision(), 1<<31))
	if !s.valid() {
		return 0, nil
	}
	_, rev, _, err := splitChunk(s.key())
	return rev, err
}
