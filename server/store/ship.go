package store

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"time"
)

// Continuous backup ships images and deltas, which ship_replay.go reads. An image is
//
//	length, small state, dump without history
//
// and a delta is what one revision wrote:
//
//	revision, record without requests, [schema], the value of each document that it wrote, counters
//
// Numbers are uvarints, and all other fields have a length. counters is empty if the
// registrations are those of the delta before it.

// ErrSealed refuses to ship a sealed document to a destination that is not encrypted.
var ErrSealed = errors.New("the store has sealed documents, which can be backed up only encrypted")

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

// Shipping returns a reader. Unless sealed is set, a sealed document fails with ErrSealed.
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
	point, _, _ := (&decoder{rest: first.value}).recordStart(rev)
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
	head, state := s.store.state.head, s.store.state.encode()
	s.store.mu.Unlock()
	for s.store.Head() < head { // the state includes transactions in flight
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
	return d.finish(i.snap.view.versions(func() Revision { return i.Revision }, func(v *version) error {
		switch table := v.key[0]; {
		case ctx.Err() != nil, table == tableStates, table == tableChanges:
			return ctx.Err()
		case table == tableDocuments && Class(v.mark) == ClassSealed && !i.sealed:
			return ErrSealed
		}
		return d.version(v)
	}))
}

// Deltas returns the deltas that follow a point, until they exceed limit bytes, and the point
// of the last. It returns an *ExpiredRevisionError if they are no longer kept.
func (s Shipping) Deltas(after Point, limit int) (deltas []byte, last Point, err error) {
	held, err := s.store.pinned(after.Revision)
	if err != nil {
		return nil, after, err
	}
	defer held.Close()
	head := held.db.newest()
	records, err := held.db.backend.view(head).scanVersions([]byte{tableChanges})
	if err != nil {
		return nil, after, err
	}
	defer records.close()
	counters := s.store.counterHistory()
	records.seek(revisionPrefix(tableChanges, after.Revision+1))
	for last = after; last.Revision < head && len(deltas) < limit; {
		rev, record, err := records.nextRecord()
		if err != nil {
			return nil, after, err
		}
		d := decoder{rest: record}
		point, previous, schema := d.recordStart(rev)
		documents := d.recordRest(nil)
		if d.bad || previous != last.Revision {
			return nil, after, &ExpiredRevisionError{Revision: after.Revision, Floor: s.store.Floor()}
		}
		deltas = appendBytes(binary.AppendUvarint(deltas, uint64(rev)), record[:len(record)-len(d.rest)])
		if schema || len(documents) > 0 {
			if deltas, err = s.appendValues(deltas, held.db.backend.view(rev), schema, documents); err != nil {
				return nil, after, err
			}
		}
		var registered []byte
		if last == after || counters.changedAfter[previous] {
			registered = counters.encodeAt(rev)
		}
		deltas, last = appendBytes(deltas, registered), point
	}
	return deltas, last, held.usable()
}

// nextRecord reads a record from a scan of versions, which also finds pruned ones.
func (s *scan) nextRecord() (rev Revision, record []byte, err error) {
	for next := 0; s.valid(); s.next() {
		_, of, chunk, err := splitChunk(s.key())
		if err != nil || next > 0 && of != rev {
			return rev, record, err
		}
		if s.removed() || chunk != next {
			continue
		}
		part, err := s.value()
		if err != nil {
			return 0, nil, err
		}
		rev, record, next = of, append(record, part...), next+1
	}
	return rev, record, nil
}

// appendValues appends what the view's revision wrote and its record only names.
func (s Shipping) appendValues(buf []byte, v view, schema bool, documents []DocumentChange) ([]byte, error) {
	if schema {
		text, _, err := v.chunks(tableSchemas, v.revision())
		if err != nil {
			return nil, err
		}
		buf = appendBytes(buf, text)
	}
	for _, c := range documents {
		if c.Op == Delete {
			continue
		}
		if c.Class == ClassSealed && !s.sealed {
			return nil, ErrSealed
		}
		found, _, err := v.get(documentKey(c.Key))
		if err != nil {
			return nil, err
		}
		if found.version != v.revision() {
			return nil, &ExpiredRevisionError{Revision: v.revision(), Floor: s.store.Floor()}
		}
		buf = appendBytes(buf, found.value)
	}
	return buf, nil
}

// recordStart reads a shipped record up to its hash; recordRest continues from there.
func (d *decoder) recordStart(rev Revision) (p Point, previous Revision, schema bool) {
	format, flags, before, millis, _ := d.byte(), d.byte(), d.uvarint(), d.varint(), d.uvarint()
	d.bad = d.bad || format != recordFormat
	return Point{rev, millis, d.hash()}, Revision(before), flags&1 != 0
}

// recordRest calls visit, unless it is nil, for each relationship, and returns the documents.
func (d *decoder) recordRest(visit func(op Op, key, before, after []byte)) (documents []DocumentChange) {
	_, _ = d.bytes(), d.bytes() // actor and metadata
	for n := d.count(); n > 0 && !d.bad; n-- {
		if c := d.change(); visit != nil {
			visit(c.op, c.key, c.before, c.after)
		}
	}
	for n := d.count(); n > 0 && !d.bad; n-- {
		c, key := d.document()
		c.Key = string(key)
		documents = append(documents, c)
	}
	return documents
}
