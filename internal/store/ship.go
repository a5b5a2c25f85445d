package store

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/pemba-authz/pemba/internal/protocol/keysession"
)

// Continuous backup ships images and deltas, which ship_replay.go reads. An image is
//
//	length, small state, dump without history
//
// and a delta is what one revision wrote:
//
//	revision, record without label and requests, [schema], the value of each document that it wrote, counters
//
// Numbers are uvarints, and all other fields have a length. counters is empty if the
// registrations are those of the delta before it.

// ErrSealed refuses to ship a sealed document to a destination that is not encrypted.
var ErrSealed = errors.New("the store has sealed documents, which can be backed up only encrypted")

// needsEncryption reports whether a document may be shipped only encrypted. The sessions of API
// keys cannot be omitted instead, because the state hash covers them.
func needsEncryption(class Class, key string, value []byte) bool {
	return class == ClassSealed && !keysession.IsDocument(key, value)
}

// Point identifies a revision. Stores that have diverged have different points for it.
type Point struct {
	Revision Revision
	Millis   int64 // its time, since 1970
	Hash     Hash
}

// Time returns when the revision was written.
func (p Point) Time() time.Time { return fromMillis(p.Millis) }

// Shipping reads a store for continuous backup, without blocking transactions.
type Shipping struct {
	store  *Store
	sealed bool
}

// Shipping returns a reader. Unless sealed is set, a sealed document fails with ErrSealed, except
// for the console session of an API key.
func (s *Store) Shipping(sealed bool) Shipping { return Shipping{s, sealed} }

// Hold keeps the deltas after a revision readable, whatever the retention, until release is
// called at least once.
func (s Shipping) Hold(rev Revision) (release func(), err error) {
	sn, err := s.store.pinned(rev)
	if err != nil {
		return nil, err
	}
	return sn.Close, nil
}

// Point returns the point of a revision, or the zero value if no transaction had that revision.
// The errors include *ExpiredRevisionError and *FutureRevisionError.
func (s Shipping) Point(rev Revision) (Point, error) {
	sn, err := s.store.pinned(rev)
	if err != nil {
		return Point{}, err
	}
	defer sn.Close()
	first, ok, err := sn.view.get(chunkKey(tableChanges, rev, 0))
	if err == nil && !ok && rev < s.store.Floor() {
		err = &ExpiredRevisionError{Revision: rev, Floor: s.store.Floor()}
	}
	if err != nil || !ok {
		return Point{}, err
	}
	point, _, _ := newDecoder(first.value).recordStart(rev)
	return point, nil
}

// Image is the complete state of one revision. It must be closed.
type Image struct {
	Point
	state  []byte
	snap   *Snapshot
	sealed bool
}

// Image returns the image of the newest revision.
func (s Shipping) Image(ctx context.Context) (*Image, error) {
	s.store.mu.Lock()
	head := s.store.state.head
	state := s.store.state.encode()
	s.store.mu.Unlock()
	for s.store.Head() < head { // the state includes pending transactions
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(time.Millisecond):
		}
	}
	point, err := s.Point(head)
	if err != nil {
		return nil, err
	}
	sn, err := s.store.pinned(head)
	if err != nil {
		return nil, err
	}
	return &Image{Point: point, state: state, snap: sn, sealed: s.sealed}, nil
}

// Close releases the revision.
func (i *Image) Close() { i.snap.Close() }

// Write writes the image for LoadImage.
func (i *Image) Write(ctx context.Context, w io.Writer) error {
	if _, err := w.Write(appendBytes(nil, i.state)); err != nil {
		return err
	}
	d := newDumpWriter(w)
	d.header(i.Revision, i.Revision)
	return d.finish(i.snap.view.checkedVersions(func() Revision { return i.Revision }, func(v *version) error {
		switch table := v.key[0]; {
		case ctx.Err() != nil, table == tableChanges:
			return ctx.Err()
		case table == tableDocuments && !i.sealed && needsEncryption(Class(v.mark), string(v.key[1:]), v.value):
			return ErrSealed
		}
		return d.version(v)
	}))
}

// DeltasEnd returns the point at which the deltas that follow a point reach limit bytes or the
// head. It returns an *ExpiredRevisionError if they are no longer kept.
func (s Shipping) DeltasEnd(after Point, limit int) (Point, error) {
	return s.writeDeltas(io.Discard, after, ^Revision(0), int64(limit))
}

// WriteDeltas writes the deltas in (after, to], one chunk at a time. It fails as DeltasEnd does.
func (s Shipping) WriteDeltas(w io.Writer, after, to Point) error {
	last, err := s.writeDeltas(w, after, to.Revision, math.MaxInt64)
	if err == nil && last != to {
		err = fmt.Errorf("the store does not have revision %d with state hash %s", to.Revision, to.Hash)
	}
	return err
}

func (s Shipping) writeDeltas(w io.Writer, after Point, to Revision, limit int64) (last Point, err error) {
	held, err := s.store.pinned(after.Revision)
	if err != nil {
		return after, err
	}
	defer held.Close()
	to = min(to, held.db.newest())
	records, err := held.db.backend.view(to).scanVersions([]byte{tableChanges})
	if err != nil {
		return after, err
	}
	defer records.close()
	counters := s.store.counterHistory()
	out := &deltaWriter{w: w}
	records.seek(revisionPrefix(tableChanges, after.Revision+1))
	for last = after; last.Revision < to && out.written < limit && out.err == nil; {
		r, err := records.nextRecord(held.db.backend, last.Revision)
		if err != nil {
			return after, err
		}
		size, err := shippedSize(r)
		if err != nil {
			return after, err
		}
		if size == 0 || r.Previous != last.Revision {
			return after, &ExpiredRevisionError{Revision: after.Revision, Floor: s.store.Floor()}
		}
		out.record(r, size)
		if err := s.writeValues(out, r); err != nil {
			return after, err
		}
		var registered []byte
		if last == after || counters.changedAfter[r.Previous] {
			registered = counters.encodeAt(r.Revision)
		}
		out.bytes(registered)
		last = Point{r.Revision, r.Time.UnixMilli(), r.Hash}
	}
	return last, cmp.Or(out.err, held.usable())
}

// nextRecord finds the record after a revision, or nil, in a scan of versions, which includes
// pruned ones. The reader's view is at the record's revision, which precedes the pruning.
func (s *versionScan) nextRecord(b *backend, after Revision) (*RecordReader, error) {
	for ; s.valid(); s.next() {
		_, rev, chunk, err := splitChunk(s.key())
		if err != nil {
			return nil, err
		}
		if rev > after && chunk == 0 && !s.removed() {
			first, err := s.value()
			return &RecordReader{Revision: rev, view: b.view(rev), first: first}, err
		}
	}
	return nil, nil
}

// shippedSize reads the head of a record, and returns its size without requests. That is 0 if
// the record is missing or incomplete, so that the backup continues with an image.
func shippedSize(r *RecordReader) (int, error) {
	if r == nil {
		return 0, nil
	}
	if r.readHead() == nil {
		c := r.tail()
		c.documents("", nil)
		if r.err == nil {
			return c.offset(), nil
		}
	}
	if _, ok := errors.AsType[*StorageError](r.err); ok {
		return 0, r.err
	}
	return 0, r.view.fault()
}

// deltaWriter writes the fields of deltas, and keeps the first error.
type deltaWriter struct {
	w       io.Writer
	written int64
	number  [binary.MaxVarintLen64]byte
	err     error
}

func (w *deltaWriter) write(p []byte) {
	w.written += int64(len(p))
	if w.err == nil {
		_, w.err = w.w.Write(p)
	}
}

func (w *deltaWriter) uvarint(n uint64) { w.write(binary.AppendUvarint(w.number[:0], n)) }

func (w *deltaWriter) bytes(p []byte) {
	w.uvarint(uint64(len(p)))
	w.write(p)
}

// record copies the first size bytes of a record, except for the IDs of its label.
func (w *deltaWriter) record(r *RecordReader, size int) {
	w.uvarint(uint64(r.Revision))
	w.uvarint(uint64(size - (r.labelEnd - r.labelAt)))
	w.write(r.first[:r.labelAt])
	c := r.cursor(r.labelEnd)
	for c.offset() < size && w.err == nil {
		if !c.more() {
			r.malformed()
			return
		}
		w.write(c.Take(uint64(min(len(c.Rest), size-c.offset()))))
	}
}

// writeValues writes what a revision wrote and its record only names.
func (s Shipping) writeValues(w *deltaWriter, r *RecordReader) error {
	if r.Schema {
		text, _, err := r.view.chunks(tableSchemas, r.Revision)
		if err != nil {
			return err
		}
		w.bytes(text)
	}
	for c := range r.Documents("") {
		if c.Op == Delete {
			continue
		}
		found, _, err := r.view.get(documentKey(c.Key))
		if err != nil {
			return err
		}
		if found.version != r.Revision {
			return &ExpiredRevisionError{Revision: r.Revision, Floor: s.store.Floor()}
		}
		if !s.sealed && needsEncryption(c.Class, c.Key, found.value) {
			return ErrSealed
		}
		w.bytes(found.value)
	}
	return r.Err()
}

// recordStart reads a shipped record up to its hash.
func (d *decoder) recordStart(rev Revision) (p Point, previous Revision, flags byte) {
	format := d.Byte()
	flags = d.Byte()
	before := d.Uvarint()
	millis := d.Varint()
	_ = d.Uvarint() // floor
	d.require(format == recordFormat)
	return Point{rev, millis, d.hash()}, Revision(before), flags
}
