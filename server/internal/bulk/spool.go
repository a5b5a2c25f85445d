package bulk

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/server/store"
)

// Scratch says where large spools are kept.
type Scratch struct {
	Dir        string       // "" keeps them in memory
	CheckSpace func() error // may be nil
	Memory     int          // bytes that a spool buffers and sorts at once; 0 means 4 MiB
}

// Spool is a list of updates that moves to a temporary file when it is large. The caller must
// call Close.
type Spool struct {
	Scratch
	count   int
	tail    []byte
	file    *os.File
	flushed int64
	sum     uint32 // of the file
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
	u.Op, u.Relationship.Trait = store.Op(r[opOffset]), (*engine.Trait)(trait)
	return err
}

// Add appends updates.
func (s *Spool) Add(updates ...store.Update) error {
	for i := range updates {
		u := &updates[i]
		s.mixed = s.mixed || len(s.buffer) > 0 && s.buffer[opOffset] != byte(u.Op)
		r := append(s.buffer[:0], make([]byte, headerSize)...)
		for _, field := range fieldsOf(&u.Relationship) {
			if strings.IndexByte(*field, 0) >= 0 {
				return fmt.Errorf("%q contains a zero byte, which is not allowed in names or ids", *field)
			}
			r = append(append(r, *field...), 0)
		}
		trait, _, err := (*graph.TraitFields)(u.Relationship.Trait).Encode()
		if err != nil {
			return err
		}
		r = append(r, trait...)
		binary.BigEndian.PutUint32(r, uint32(len(r)))
		r[opOffset], s.buffer = byte(u.Op), r
		if err := s.add(r); err != nil {
			return err
		}
	}
	return nil
}

func (s *Spool) memory() int { return cmp.Or(s.Memory, 4<<20) }

func (s *Spool) add(r record) (err error) {
	s.count++
	if s.tail = append(s.tail, r...); len(s.tail) < s.memory() || s.Dir == "" {
		return nil
	}
	if s.CheckSpace != nil {
		if err := s.CheckSpace(); err != nil {
			return err
		}
	}
	if s.file == nil {
		if s.file, err = os.CreateTemp(s.Dir, "spool-"); err != nil {
			return err
		}
		_ = os.Remove(s.file.Name()) // so that a crash leaves nothing; on Windows, Close removes it
	}
	_, err = s.file.Write(s.tail)
	s.sum, s.flushed = s.Checksum(), s.Bytes()
	s.tail = s.tail[:0]
	return err
}

// Len returns the number of updates.
func (s *Spool) Len() int { return s.count }

// Bytes returns their encoded size.
func (s *Spool) Bytes() int64 { return s.flushed + int64(len(s.tail)) }

// Checksum identifies the contents.
func (s *Spool) Checksum() uint32 { return crc32.Update(s.sum, crc32.IEEETable, s.tail) }

// Updates returns all updates.
func (s *Spool) Updates() ([]store.Update, error) {
	all := make([]store.Update, 0, s.count)
	err := s.each(func(r record) error {
		all = all[:len(all)+1]
		return r.decode(&all[len(all)-1])
	})
	return all, err
}

// Close empties the spool.
func (s *Spool) Close() {
	if s.file != nil {
		_ = s.file.Close() // its content is no longer needed
		_ = os.Remove(s.file.Name())
	}
	*s = Spool{Scratch: s.Scratch}
}

// reader reads consecutive records. Each is valid until the next.
type reader struct {
	in        *bufio.Reader
	remaining int
	record    record
}

func (s *Spool) read(start int64, count int) *reader {
	var in io.Reader = bytes.NewReader(s.tail[max(start-s.flushed, 0):])
	if start < s.flushed {
		in = io.MultiReader(io.NewSectionReader(s.file, start, s.flushed-start), in)
	}
	return &reader{in: bufio.NewReaderSize(in, min(64*count, 32<<10)), remaining: count}
}

func (r *reader) next() error {
	header, err := r.in.Peek(headerSize)
	if err == nil {
		size := int(binary.BigEndian.Uint32(header))
		r.record = slices.Grow(r.record[:0], size)[:size]
		_, err = io.ReadFull(r.in, r.record)
	}
	if r.remaining--; err != nil {
		return fmt.Errorf("reading a temporary file: %w", err)
	}
	return nil
}

func (s *Spool) each(visit func(record) error) (err error) {
	for r := s.read(0, s.count); r.remaining > 0 && err == nil; {
		if err = r.next(); err == nil {
			err = visit(r.record)
		}
	}
	return err
}
