package bulk

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/internal/store"
)

// Scratch says where large spools are kept.
type Scratch = spool.Config

// Spool is a list of updates that moves to a temporary file when it is large. The caller must
// call Close.
type Spool struct {
	Scratch
	records spool.Spool
	count   int
	bytes   int64
	sum     uint32
	buffer  record // the last one
	mixed   bool   // the operations differ
}

// record is an encoded update: its length, class and operation, six names and ids that each end
// with a zero byte, and its trait.
type record []byte

const (
	classOffset = 4
	opOffset    = 8
	headerSize  = 9
)

func (r record) class() int     { return int(binary.BigEndian.Uint32(r[classOffset:])) }
func (r record) setClass(c int) { binary.BigEndian.PutUint32(r[classOffset:], uint32(c)) }

// offset returns where a field begins.
func (r record) offset(field int) int {
	at := headerSize
	for range field {
		at += bytes.IndexByte(r[at:], 0) + 1
	}
	return at
}

func (r record) key() []byte      { return r[headerSize:r.offset(6)] }
func (r record) resource() []byte { return r[headerSize:r.offset(2)] }
func (r record) subject() []byte  { return r[r.offset(3):r.offset(6)] }

func fieldsOf(r *engine.Relationship) [6]*string {
	return [...]*string{&r.Resource.Type, &r.Resource.ID, &r.Relation, &r.Subject.Type, &r.Subject.ID, &r.Subject.Relation}
}

func (r record) decode(u *store.Update) error {
	rest := string(r[headerSize:])
	for _, field := range fieldsOf(&u.Relationship) {
		*field, rest, _ = strings.Cut(rest, "\x00")
	}
	trait, err := graph.Trait(rest).Decode()
	u.Op = store.Op(r[opOffset])
	u.Relationship.Trait = (*engine.Trait)(trait)
	return err
}

// encode reuses the memory of buffer.
func encode(buffer record, op store.Op, relationship *engine.Relationship) (record, error) {
	r := append(buffer[:0], make([]byte, headerSize)...)
	for _, field := range fieldsOf(relationship) {
		if strings.IndexByte(*field, 0) >= 0 {
			return nil, fmt.Errorf("%q contains a zero byte, which is not allowed in names or ids", *field)
		}
		r = append(append(r, *field...), 0)
	}
	trait, _, err := (*graph.TraitFields)(relationship.Trait).Encode()
	if err != nil {
		return nil, err
	}
	r = append(r, trait...)
	binary.BigEndian.PutUint32(r, uint32(len(r)))
	r[opOffset] = byte(op)
	return r, nil
}

// Add appends updates.
func (s *Spool) Add(updates ...store.Update) error {
	for i := range updates {
		u := &updates[i]
		s.mixed = s.mixed || (len(s.buffer) > 0 && s.buffer[opOffset] != byte(u.Op))
		r, err := encode(s.buffer, u.Op, &u.Relationship)
		if err != nil {
			return err
		}
		s.buffer = r
		if err := s.add(r); err != nil {
			return err
		}
	}
	return nil
}

func (s *Spool) add(r record) error {
	s.count++
	s.bytes += int64(len(r))
	s.sum = crc32.Update(s.sum, crc32.IEEETable, r)
	s.records.Config = s.Scratch
	return s.records.Add(r)
}

// Len returns the number of updates.
func (s *Spool) Len() int { return s.count }

// Bytes returns their encoded size.
func (s *Spool) Bytes() int64 { return s.bytes }

// Checksum identifies the contents. Suspensions store it, so neither it nor the encoding of a
// record may change.
func (s *Spool) Checksum() uint32 { return s.sum }

// Updates returns all updates.
func (s *Spool) Updates() ([]store.Update, error) {
	all := make([]store.Update, 0, s.count)
	err := s.each(func(r record) error {
		all = all[:len(all)+1]
		return r.decode(&all[len(all)-1])
	})
	return all, err
}

func (s *Spool) each(visit func(record) error) error {
	return s.records.Each(func(r []byte) error { return visit(r) })
}

// Close empties the spool.
func (s *Spool) Close() {
	_ = s.records.Close() // its content is no longer needed
	*s = Spool{Scratch: s.Scratch}
}

// EachResource calls visit with the updates of each resource.
func (s *Spool) EachResource(visit func([]store.Update) error) error {
	sorted := newSorter(s.Scratch, record.resource)
	defer sorted.close()
	if err := s.each(sorted.add); err != nil {
		return err
	}
	var group []store.Update
	return sorted.each(func(r record, last bool) error {
		group = append(group, store.Update{})
		if err := r.decode(&group[len(group)-1]); err != nil || !last {
			return err
		}
		complete := group
		group = nil
		return visit(complete)
	})
}

// EachPart visits sorted updates in parts of about PartBytes. Unless a single resource exceeds
// that size, a part has all updates of its resources, and whole is true.
func (s *Spool) EachPart(visit func(part []store.Update, whole bool) error) error {
	var part []store.Update
	size := 0
	continued := false // part begins within a resource
	err := s.each(func(r record) error {
		var u store.Update
		if err := r.decode(&u); err != nil {
			return err
		}
		within := len(part) > 0 && part[len(part)-1].Relationship.Resource == u.Relationship.Resource
		if (!within && (continued || size >= PartBytes/2)) || size >= PartBytes/2+PartBytes {
			if err := visit(part, !continued && !within); err != nil {
				return err
			}
			part = nil
			size = 0
			continued = within
		}
		part = append(part, u)
		size += len(r)
		return nil
	})
	if err != nil || len(part) == 0 {
		return err
	}
	return visit(part, !continued)
}
