// Package spool holds, sorts and indexes more byte records than fit into memory.
//
// # Invariants
//
//   - A temporary file is unlinked as soon as it is created, so a crash leaves nothing behind.
//     Where the system refuses that, as Windows does, Close removes it.
//   - The first failure to write is final: every later Each returns it, so no reader takes a
//     part of the records for all of them.
package spool

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
)

const (
	defaultMemory = 4 << 20
	readBuffer    = 32 << 10
	smallRecord   = 1536 // holds a bucket of a Dictionary, or a group of UUIDs
)

// Config says where records are kept.
type Config struct {
	Dir        string       // for the temporary file; "" keeps all records in memory
	CheckSpace func() error // called before each write to the file; may be nil
	Memory     int          // bytes that are buffered or sorted at once; 0 means 4 MiB
}

func (c *Config) memory() int { return cmp.Or(c.Memory, defaultMemory) }

// Spool is a list of records that moves to a temporary file when it is large. The zero value is
// an empty list in memory. The caller must call Close. It is not safe for concurrent use.
type Spool struct {
	Config

	// The contents are the file followed by the tail. Each record follows its length, a uvarint.
	file    *os.File // nil until the first flush
	flushed int64    // the size of the file
	tail    []byte

	window   []byte // for readSmall
	unlinked bool
	err      error
}

// Add appends a copy of a record.
func (s *Spool) Add(record []byte) error {
	if s.err != nil {
		return s.err
	}
	if need := len(s.tail) + binary.MaxVarintLen64 + len(record); need > cap(s.tail) && 2*need <= s.memory() {
		s.tail = append(make([]byte, 0, 2*need), s.tail...) // append would copy a large tail five times
	}
	s.tail = binary.AppendUvarint(s.tail, uint64(len(record)))
	s.tail = append(s.tail, record...)
	if s.Dir != "" && len(s.tail) >= s.memory() {
		s.err = s.flush()
	}
	return s.err
}

func (s *Spool) flush() error {
	if s.CheckSpace != nil {
		if err := s.CheckSpace(); err != nil {
			return err
		}
	}
	if s.file == nil {
		file, err := os.CreateTemp(s.Dir, "pemba-spool-")
		if err != nil {
			return err
		}
		s.file = file
		s.unlinked = os.Remove(file.Name()) == nil
	}
	if _, err := s.file.Write(s.tail); err != nil {
		return err
	}
	s.flushed += int64(len(s.tail))
	s.tail = s.tail[:0]
	return nil
}

// InMemory reports whether the records have stayed within Config.Memory, or have no directory.
func (s *Spool) InMemory() bool { return s.file == nil && s.err == nil }

// Size returns the offset of the next record.
func (s *Spool) Size() int64 { return s.flushed + int64(len(s.tail)) }

// Each visits the records in the order of Add, until visit returns an error. It passes a copy
// that visit may modify, and that is valid until visit returns.
func (s *Spool) Each(visit func(record []byte) error) error {
	if s.err != nil {
		return s.err
	}
	r := s.section(0, s.Size(), readBuffer)
	for r.more() {
		if err := r.next(); err != nil {
			return err
		}
		if err := visit(r.record); err != nil {
			return err
		}
	}
	return nil
}

// At returns a copy of the record at an offset, and the offset of the next one.
func (s *Spool) At(offset int64) (record []byte, next int64, _ error) {
	if s.err != nil {
		return nil, 0, s.err
	}
	if record, size := s.readSmall(offset); record != nil {
		return bytes.Clone(record), offset + int64(size), nil
	}
	r := s.section(offset, s.Size(), binary.MaxVarintLen64)
	if err := r.next(); err != nil {
		return nil, 0, err
	}
	return r.record, s.Size() - r.remaining, nil
}

// readSmall reads a record with at most one system call. It returns nil if that is not enough.
func (s *Spool) readSmall(offset int64) (record []byte, size int) {
	data := s.tail[max(offset-s.flushed, 0):]
	if offset < s.flushed {
		if s.window == nil {
			s.window = make([]byte, smallRecord)
		}
		n, _ := s.file.ReadAt(s.window, offset) // after a failure, At reads again and reports it
		data = s.window[:n]
	}
	record, rest := cutField(data)
	return record, len(data) - len(rest)
}

// overwrite replaces a record by one of the same length. A failure remains in s.err.
func (s *Spool) overwrite(offset int64, record []byte) {
	var header [binary.MaxVarintLen64]byte
	start := offset + int64(binary.PutUvarint(header[:], uint64(len(record))))
	if offset >= s.flushed { // a flush never splits a record
		copy(s.tail[start-s.flushed:], record)
	} else if s.err == nil {
		_, s.err = s.file.WriteAt(record, start)
	}
}

// Shrink releases the buffer of a spool that has a file.
func (s *Spool) Shrink() error {
	if s.file != nil && s.err == nil {
		s.err = s.flush()
		s.tail = nil
	}
	return s.err
}

// Buffered returns the bytes of memory that the records take.
func (s *Spool) Buffered() int { return cap(s.tail) }

// Close discards the records and any failure. The spool can then be used again.
func (s *Spool) Close() error {
	var err error
	if s.file != nil {
		err = s.file.Close()
		if !s.unlinked {
			err = errors.Join(err, os.Remove(s.file.Name()))
		}
	}
	*s = Spool{Config: s.Config}
	return err
}

// reader reads consecutive records.
type reader struct {
	in        *bufio.Reader
	remaining int64  // bytes
	record    []byte // valid until the next call of next
}

// section returns a reader for the records between two offsets.
func (s *Spool) section(start, end, buffer int64) *reader {
	var in io.Reader = bytes.NewReader(s.tail[max(start-s.flushed, 0):max(end-s.flushed, 0)])
	if start < s.flushed {
		in = io.MultiReader(&fileSection{file: s.file, next: start, end: min(end, s.flushed)}, in)
	}
	return &reader{in: bufio.NewReaderSize(in, int(min(end-start, buffer))), remaining: end - start}
}

// fileSection is like io.SectionReader, but fails if the file ends early. Otherwise the tail
// would complete a truncated record.
type fileSection struct {
	file      *os.File
	next, end int64
}

func (f *fileSection) Read(p []byte) (int, error) {
	if f.next == f.end {
		return 0, io.EOF
	}
	p = p[:min(int64(len(p)), f.end-f.next)]
	n, err := f.file.ReadAt(p, f.next)
	f.next += int64(n)
	if n == len(p) {
		return n, nil
	}
	return n, unexpectedEnd(err)
}

func (r *reader) more() bool { return r.remaining > 0 }

func (r *reader) next() error {
	length, err := binary.ReadUvarint(r.in)
	if err != nil {
		return readError(err)
	}
	var header [binary.MaxVarintLen64]byte
	r.remaining -= int64(binary.PutUvarint(header[:], length))
	if r.remaining < 0 || length > uint64(r.remaining) {
		return readError(io.ErrUnexpectedEOF)
	}
	r.remaining -= int64(length)
	r.record = slices.Grow(r.record[:0], int(length))[:length]
	if _, err := io.ReadFull(r.in, r.record); err != nil {
		return readError(err)
	}
	return nil
}

func readError(err error) error {
	return fmt.Errorf("reading a temporary file: %w", unexpectedEnd(err))
}

// unexpectedEnd replaces io.EOF, which readers and callers would take for the end of their input.
func unexpectedEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
