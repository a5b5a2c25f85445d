package store

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"io"
)

// A dump is
//
//	"pemba dump" format revision floor
//	for each version of each key: flags [shared length, rest length, rest] revision-version [mark] [length, value]
//	0 count of versions, SHA-256 of everything before
//
// Numbers are uvarints. shared is the number of bytes that the key has in common with the
// one before it. Keys are in ascending order, the versions of a key in descending order.
const (
	dumpMagic  = "pemba dump"
	dumpFormat = 1

	versionThere   byte = 1 << 0 // always set; 0 ends the dump
	versionSameKey byte = 1 << 1 // the key is that of the version before
	versionRemoves byte = 1 << 2 // it removes the key and has no value
	versionMarked  byte = 1 << 3

	maxKey   = 65_000 // Badger's
	maxValue = valueThreshold - 1

	dumpBuffer = 256 << 10
)

// dumped are the tables in a dump. The small state is passed separately.
const dumped = string(tableChanges) + string(tableDocuments) + string(tableForward) + string(tableReverse) + string(tableSchemas)

// Dump writes what readers of the revisions from the floor to rev need: every
// version of relationships, documents, schemas and records of changes. rev is a
// head that State has returned, whose state has to be kept with the dump. The floor
// of the dump is that of rev, or the oldest revision that is still kept if that is
// newer. Transactions continue meanwhile.
//
// It returns a *FutureRevisionError above the head, an *ExpiredRevisionError if rev
// is no longer kept, ErrClosed, a *CorruptError, a *StorageError, or the error of ctx or w.
func (s *Store) Dump(ctx context.Context, rev Revision, w io.Writer) error {
	sn, err := s.pinned(rev)
	if err != nil {
		return err
	}
	defer sn.Close()
	floor, err := sn.view.floor()
	if err != nil {
		return err
	}
	if err := sn.view.checkBlocks(func(int) error { return ctx.Err() }); err != nil { // the state hash does not cover the history
		return err
	}
	d := newDumpWriter(w)
	n := 0
	return d.finish(sn.view.checkedVersions(func() Revision {
		floor = max(floor, sn.db.identity.floor, sn.db.readers.forgotten())
		d.header(rev, floor)
		return floor
	}, func(v *version) error {
		n++
		if n%contextEvery == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		return d.version(v)
	}))
}

// pinned returns a snapshot of a revision that the database still has, even if
// readers may no longer ask for it.
func (s *Store) pinned(rev Revision) (*Snapshot, error) {
	for {
		d := s.db()
		err := d.readers.pin(rev, d.newest)
		if err == nil {
			return newSnapshot(d.newRevisionState(rev)), nil
		}
		if s.db() == d { // otherwise the database was replaced meanwhile
			return nil, err
		}
	}
}

// dumpWriter encodes a dump. out keeps the first error.
type dumpWriter struct {
	out   *bufio.Writer
	w     io.Writer
	sum   hash.Hash
	rev   Revision
	key   []byte // the last one
	count uint64
	buf   []byte
}

func newDumpWriter(w io.Writer) *dumpWriter {
	sum := sha256.New()
	return &dumpWriter{out: bufio.NewWriterSize(io.MultiWriter(w, sum), dumpBuffer), w: w, sum: sum}
}

func (d *dumpWriter) header(rev, floor Revision) {
	d.rev = rev
	d.buf = append(d.buf[:0], dumpMagic...)
	d.buf = append(d.buf, dumpFormat)
	d.buf = binary.AppendUvarint(binary.AppendUvarint(d.buf, uint64(rev)), uint64(floor))
	_, _ = d.out.Write(d.buf) // out returns the error again
}

func (d *dumpWriter) version(v *version) error {
	flags := versionThere
	same := d.count > 0 && string(v.key) == string(d.key)
	if same {
		flags |= versionSameKey
	}
	if v.remove {
		flags |= versionRemoves
	}
	if v.mark != 0 {
		flags |= versionMarked
	}
	buf := append(d.buf[:0], flags)
	if !same {
		n := sharedLength(d.key, v.key)
		buf = appendBytes(binary.AppendUvarint(buf, uint64(n)), v.key[n:])
		d.key = append(d.key[:n], v.key[n:]...)
	}
	buf = binary.AppendUvarint(buf, uint64(d.rev-v.rev))
	if v.mark != 0 {
		buf = append(buf, v.mark)
	}
	if !v.remove {
		buf = appendBytes(buf, v.value)
	}
	d.buf = buf
	d.count++
	_, err := d.out.Write(buf)
	return err
}

// finish ends the dump, unless there was an error.
func (d *dumpWriter) finish(err error) error {
	if err != nil {
		return err
	}
	_, _ = d.out.Write(binary.AppendUvarint([]byte{0}, d.count)) // out returns the error again
	if err := d.out.Flush(); err != nil {
		return err
	}
	_, err = d.w.Write(d.sum.Sum(nil))
	return err
}

func sharedLength(a, b []byte) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}

// dumpReader decodes a dump, and refuses anything else.
type dumpReader struct {
	in         io.Reader
	failed     error // of reading, after the bytes in buf
	buf        []byte
	at         int       // bytes of buf that are decoded
	sum        hash.Hash // of what came before buf
	rev, floor Revision
	last       version
	replaced   []byte // the part of the key before last that last does not share
	count      uint64
}

// DumpError is a fault of a dump.
type DumpError struct{ Msg string }

func (e *DumpError) Error() string {
	return "the dump " + e.Msg + "; resend or recreate it"
}

func newDumpReader(r io.Reader) (*dumpReader, error) {
	d := &dumpReader{in: r, buf: make([]byte, 0, dumpBuffer), sum: sha256.New()}
	head, err := d.take(make([]byte, len(dumpMagic)+1))
	if err != nil {
		return nil, err
	}
	if string(head[:len(dumpMagic)]) != dumpMagic {
		return nil, &DumpError{"has an invalid header"}
	}
	if f := head[len(dumpMagic)]; f != dumpFormat {
		return nil, &DumpError{fmt.Sprintf("has format %d, and this version reads %d", f, dumpFormat)}
	}
	rev, err := d.uvarint()
	if err != nil {
		return nil, err
	}
	floor, err := d.uvarint()
	if err == nil && floor > rev {
		err = &DumpError{fmt.Sprintf("of revision %d has floor %d", rev, floor)}
	}
	d.rev = Revision(rev)
	d.floor = Revision(floor)
	return d, err
}

// each visits the remaining versions, and then verifies the checksum.
func (d *dumpReader) each(visit func(*version) error) error {
	for {
		v, err := d.next()
		if err != nil || v == nil {
			return err
		}
		if err := visit(v); err != nil {
			return err
		}
	}
}

// next returns the next version; after the last one, nil if the checksum is right.
// The version is valid until the next call.
func (d *dumpReader) next() (*version, error) {
	flags, err := d.ReadByte()
	switch {
	case err != nil:
		return nil, err
	case flags == 0:
		return nil, d.end()
	case flags&versionThere == 0 || flags > versionThere|versionSameKey|versionRemoves|versionMarked:
		return nil, &DumpError{fmt.Sprintf("is damaged: flags %#x", flags)}
	}
	v := &d.last
	same := flags&versionSameKey != 0
	older := v.rev
	if !same {
		if err := d.readKey(); err != nil {
			return nil, err
		}
	}
	age, err := d.uvarint()
	if err != nil {
		return nil, err
	}
	if age >= uint64(d.rev) || (same && (d.count == 0 || d.rev-Revision(age) >= older)) {
		return nil, &DumpError{"is damaged: its versions are not in order"}
	}
	v.rev = d.rev - Revision(age)
	v.remove = flags&versionRemoves != 0
	v.mark = 0
	v.value = v.value[:0]
	if flags&versionMarked != 0 {
		if v.mark, err = d.ReadByte(); err != nil {
			return nil, err
		}
	}
	if !v.remove {
		v.value, err = d.bytes(v.value, maxValue)
	}
	d.count++
	return v, err
}

// readKey reads a key, which must sort after the last one.
func (d *dumpReader) readKey() error {
	shared, err := d.uvarint()
	if err != nil {
		return err
	}
	key := d.last.key
	if shared > uint64(len(key)) {
		return &DumpError{"is damaged: invalid key prefix length"}
	}
	d.replaced = append(d.replaced[:0], key[shared:]...)
	if d.last.key, err = d.bytes(key[:shared], maxKey); err != nil {
		return err
	}
	if rest := d.last.key[shared:]; string(rest) <= string(d.replaced) {
		return &DumpError{"is damaged: its keys are not in order"}
	}
	return nil
}

func (d *dumpReader) end() error {
	count, err := d.uvarint()
	if err != nil {
		return err
	}
	_, _ = d.sum.Write(d.buf[:d.at]) // never fails
	want := d.sum.Sum(nil)
	got, err := d.take(make([]byte, len(want)))
	if err != nil {
		return err
	}
	if count != d.count || string(got) != string(want) {
		return &DumpError{"is damaged: its checksum is wrong"}
	}
	return nil
}

// refill replaces the buffer, all of which is decoded. Adding it to the checksum at once is
// several times as fast as adding each number.
func (d *dumpReader) refill() error {
	_, _ = d.sum.Write(d.buf) // never fails
	n := 0
	for n == 0 && d.failed == nil {
		n, d.failed = d.in.Read(d.buf[:cap(d.buf)])
	}
	d.buf = d.buf[:n]
	d.at = 0
	if n == 0 {
		return cut(d.failed)
	}
	return nil
}

// ReadByte implements io.ByteReader.
func (d *dumpReader) ReadByte() (byte, error) {
	if d.at == len(d.buf) {
		if err := d.refill(); err != nil {
			return 0, err
		}
	}
	d.at++
	return d.buf[d.at-1], nil
}

func (d *dumpReader) uvarint() (uint64, error) { return binary.ReadUvarint(d) }

// take fills buf.
func (d *dumpReader) take(buf []byte) ([]byte, error) {
	for rest := buf; len(rest) > 0; {
		if d.at == len(d.buf) {
			if err := d.refill(); err != nil {
				return buf, err
			}
		}
		n := copy(rest, d.buf[d.at:])
		d.at += n
		rest = rest[n:]
	}
	return buf, nil
}

// bytes reads a length and appends as many bytes to buf.
func (d *dumpReader) bytes(buf []byte, most int) ([]byte, error) {
	n, err := d.uvarint()
	if err != nil {
		return buf, err
	}
	if n > uint64(most-min(most, len(buf))) {
		return buf, &DumpError{fmt.Sprintf("is damaged: %d bytes in one part", n)}
	}
	from := len(buf)
	buf = append(buf, make([]byte, n)...)
	_, err = d.take(buf[from:])
	return buf, err
}

// cut replaces the error at the end of the input.
func cut(err error) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return &DumpError{"is truncated"}
	}
	return err
}
