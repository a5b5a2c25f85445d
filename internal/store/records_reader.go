package store

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
)

// RecordReader reads the record of a revision with the memory of a few chunks, and decodes only
// what is asked for. Its sequences may be used repeatedly and in any order while the snapshot is
// open. They end early after an error, which Err returns. It is not safe for concurrent use.
type RecordReader struct {
	Revision    Revision
	Previous    Revision // the revision before it; 0 for none
	Time        time.Time
	Floor       Revision // after the revision
	Hash        Hash     // of the state after the revision
	Actor       string
	Schema      bool // the schema was replaced
	Expiry      bool // the changes only remove expired relationships
	HasRequests bool // see Requests.Recorded
	Label       Label
	Len         int // the number of changed relationships and tuples

	view      view
	snapshot  *Snapshot // nil for the store's own reads
	pause     func() error
	first     []byte // chunk
	metadata  []byte
	labelAt   int // the offset of the label's IDs
	labelEnd  int // equals labelAt if there are none
	changesAt int // offset
	tailAt    int // the offset after the changes; 0 if it is not known yet
	err       error

	onlyWrites bool // it is known to have no deletes and no requests without effect
}

// Records yields a reader for each revision after from, up to the snapshot's, in ascending
// order. from must not be below the floor (an *ExpiredRevisionError); 0 means the floor. An
// error ends the sequence; that of a reader is yielded after the reader. pause, unless it is
// nil, is called for each record and chunk.
//
// No database iterator is open while the caller runs, so it may wait for a client.
func (sn *Snapshot) Records(ctx context.Context, from Revision, pause func(context.Context) error) iter.Seq2[*RecordReader, error] {
	return func(yield func(*RecordReader, error) bool) {
		after := cmp.Or(from, sn.db.readers.oldest())
		err := sn.usable()
		if err == nil && from > 0 {
			err = sn.pruned(from)
		}
		if err != nil {
			yield(nil, err)
			return
		}
		for r, err := range sn.view.records(after, sn.rev) {
			if err != nil || r.Previous > after {
				err = cmp.Or(sn.pruned(after), err)
			}
			if err == nil {
				after = r.Revision
				err = r.attach(ctx, sn, pause)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(r, nil) {
				return
			}
		}
	}
}

// pruned returns an error if the records after a revision may have been removed. Records are
// removed at the head, so a snapshot of the head can lose them while it is open.
func (sn *Snapshot) pruned(after Revision) error {
	if floor := sn.db.readers.oldest(); after < floor {
		return &ExpiredRevisionError{Revision: after, Floor: floor}
	}
	return nil
}

// OpenRecord returns a reader as Records does, or nil if the revision has no record.
func (sn *Snapshot) OpenRecord(ctx context.Context, rev Revision, pause func(context.Context) error) (*RecordReader, error) {
	if err := sn.usable(); err != nil || rev > sn.rev {
		return nil, err
	}
	r, err := sn.view.openRecord(rev)
	if r == nil {
		return nil, err
	}
	return r, r.attach(ctx, sn, pause)
}

func (r *RecordReader) attach(ctx context.Context, sn *Snapshot, pause func(context.Context) error) error {
	if pause == nil {
		pause = context.Context.Err
	}
	r.snapshot = sn
	r.pause = func() error { return cmp.Or(pause(ctx), sn.usable()) }
	return r.pause()
}

// openRecord returns nil if the revision has no record.
func (v view) openRecord(rev Revision) (*RecordReader, error) {
	first, ok, err := v.get(chunkKey(tableChanges, rev, 0))
	if !ok {
		return nil, err
	}
	r := &RecordReader{Revision: rev, view: v, first: first.value}
	if err := r.readHead(); err != nil {
		return nil, &StorageError{Op: "reading", Err: err}
	}
	return r, nil
}

// records is Snapshot.Records for the revisions in (after, to].
func (v view) records(after, to Revision) iter.Seq2[*RecordReader, error] {
	return func(yield func(*RecordReader, error) bool) {
		for last, more := after, true; more && last < to; {
			var batch []*RecordReader
			var err error
			batch, more, err = v.firstChunks(last, to)
			for _, r := range batch {
				if r.readHead() == nil && !yield(r, nil) {
					return
				}
				last = r.Revision
				if r.err != nil {
					err = r.Err()
					break
				}
			}
			if err != nil {
				yield(nil, err)
				return
			}
		}
	}
}

// recordBatch is the number of small records that are fetched with one iterator.
const recordBatch = 128

// firstChunks starts to read the next records in (after, to].
func (v view) firstChunks(after, to Revision) (batch []*RecordReader, more bool, _ error) {
	s, err := v.scan([]byte{tableChanges})
	if err != nil {
		return nil, false, err
	}
	defer s.close()
	size := 0
	for s.seek(revisionPrefix(tableChanges, after+1)); s.valid(); s.next() {
		_, rev, chunk, err := splitChunk(s.key())
		if err != nil || rev > to {
			return batch, false, err
		}
		value, err := s.value()
		if err != nil || chunk != 0 {
			return batch, false, cmp.Or(err, fmt.Errorf("chunk 0 of revision %d is missing or truncated", rev))
		}
		batch = append(batch, &RecordReader{Revision: rev, view: v, first: bytes.Clone(value)})
		size += len(value)
		if size >= maxChunk || len(batch) == recordBatch {
			return batch, true, nil
		}
	}
	return batch, false, v.fault()
}

func (r *RecordReader) readHead() error {
	c := r.cursor(0)
	if f := c.Byte(); f != recordFormat {
		r.fail(fmt.Errorf("record of revision %d has format %d, not %d", r.Revision, f, recordFormat))
	}
	c.read(func() {
		f := c.Byte()
		r.Schema = f&replacesSchema != 0
		r.Expiry = f&removesExpired != 0
		r.HasRequests = f&recordedRequests != 0
		r.onlyWrites = f&onlyWrites != 0
		r.Previous = Revision(c.Uvarint())
		r.Time = fromMillis(c.Varint())
		r.Floor = Revision(c.Uvarint())
		r.Hash = c.hash()
		r.labelAt = c.offset()
		if f&labeled != 0 {
			r.Label = Label{ID: c.Uint64(), First: f&labelFirst != 0, More: f&labelMore != 0}
		}
		if f&labelChangeID != 0 {
			r.Label.ChangeID = c.Uint64()
		}
		r.labelEnd = c.offset()
		r.Actor = c.String()
		r.metadata = c.Bytes()
	})
	c.buffer = nil // r.metadata may refer to it
	r.Len = c.length()
	r.changesAt = c.offset()
	return r.err
}

// Err returns the first error of the reader.
func (r *RecordReader) Err() error {
	if r.err != nil && r.snapshot != nil {
		return cmp.Or(r.snapshot.pruned(r.Revision), r.err)
	}
	return r.err
}

func (r *RecordReader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// decoded notes the result of decoding a field, and reports whether it succeeded.
func (r *RecordReader) decoded(err error) bool {
	if err != nil {
		r.fail(fmt.Errorf("record of revision %d: %w", r.Revision, err))
	}
	return err == nil
}

func (r *RecordReader) proceed() bool {
	if r.err == nil && r.pause != nil {
		r.err = r.pause()
	}
	return r.err == nil
}

// Metadata decodes the metadata of the transaction.
func (r *RecordReader) Metadata() map[string]any {
	if len(r.metadata) == 0 {
		return nil
	}
	m, err := decodeJSON(r.metadata)
	r.decoded(err)
	return m
}

// Changes yields the selected changes, sorted by relationship.
func (r *RecordReader) Changes(s Selector) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		for encoded := range r.encoded(s) {
			if c, err := encoded.decode(); !r.decoded(err) || !yield(c) {
				return
			}
		}
	}
}

// Has reports whether any change is selected.
func (r *RecordReader) Has(s Selector) bool {
	for range r.encoded(s) {
		return true
	}
	return false
}

// Count returns the number of selected changes for each Op, without decoding them.
func (r *RecordReader) Count(s Selector) (counts [Delete + 1]uint64) {
	for c := range r.encoded(s) {
		counts[c.op]++
	}
	return counts
}

// encoded yields the selected changes. Each is valid until the next.
func (r *RecordReader) encoded(selector Selector) iter.Seq[encodedChange] {
	return func(yield func(encodedChange) bool) {
		s := selector
		c := r.cursor(r.changesAt)
		var change encodedChange
		for n := 0; n < r.Len; {
			if !c.read(func() { change = c.change() }) {
				return
			}
			n++
			newPattern := s.advance(change.key) || n == 1
			if len(s.patterns) == 0 || (s.matches(change.key) && !yield(change)) {
				return
			}
			if next := s.patterns[0].prefix; newPattern && bytes.Compare(change.key, next) < 0 {
				if mark := r.markBefore(next); mark.number > n {
					n = mark.number
					c.seek(mark.offset)
				}
			}
		}
		r.tailAt = c.offset()
	}
}

// tail returns a cursor after the changes.
func (r *RecordReader) tail() *recordCursor {
	if r.tailAt == 0 {
		r.Has(Selector{patterns: []keyPattern{{prefix: endOfIndex, end: endOfIndex}}}) // skips every change
	}
	return r.cursor(r.tailAt)
}

// Documents yields the changed documents whose keys have a prefix, sealed ones included.
func (r *RecordReader) Documents(prefix string) iter.Seq[DocumentChange] {
	return func(yield func(DocumentChange) bool) { r.tail().documents(prefix, yield) }
}

// documents reads the list of documents, or skips it if yield is nil.
func (c *recordCursor) documents(prefix string, yield func(DocumentChange) bool) {
	var d DocumentChange
	var key []byte
	for n := c.length(); n > 0 && c.read(func() { d, key = c.document() }); n-- {
		if yield != nil && hasPrefix(key, prefix) {
			d.Key = string(key)
			if !yield(d) {
				return
			}
		}
	}
}

// requests returns the deletions, and a cursor at the unchanged keys.
func (r *RecordReader) requests() (deletions []Deletion, _ *recordCursor) {
	c := r.tail()
	c.documents("", nil)
	if !c.more() {
		return nil, c
	}
	if !r.HasRequests {
		r.malformed()
	}
	var d Deletion
	for n := c.length(); n > 0 && c.read(func() { d = c.deletion() }); n-- {
		deletions = append(deletions, d)
	}
	return deletions, c
}

// Deletions returns the filters by which the transaction deleted; see Requests.
func (r *RecordReader) Deletions() []Deletion {
	deletions, _ := r.requests()
	return deletions
}

// Unchanged yields the selected relationships whose updates changed nothing, without traits.
func (r *RecordReader) Unchanged(s Selector) iter.Seq[engine.Relationship] {
	return func(yield func(engine.Relationship) bool) {
		_, c := r.requests()
		for key := range c.unchanged {
			if !s.matches(key) {
				continue
			}
			if relationship, err := splitForward(key); !r.decoded(err) || !yield(relationship) {
				return
			}
		}
	}
}

// unchanged yields the remaining compressed keys. Each is valid until the next.
func (c *recordCursor) unchanged(yield func([]byte) bool) {
	var key []byte
	for c.more() && c.read(func() { key = c.compressedKey(key) }) {
		if !yield(key) {
			return
		}
	}
}

// decode returns the record with the selected changes.
func (r *RecordReader) decode(s Selector) (*ChangeRecord, error) {
	out := &ChangeRecord{
		Revision: r.Revision, Previous: r.Previous, Time: r.Time, Floor: r.Floor, Hash: r.Hash,
		Actor: r.Actor, Metadata: r.Metadata(), Schema: r.Schema, Expiry: r.Expiry, Label: r.Label,
	}
	for c := range r.Changes(s) {
		if inNamespace(c.Relationship.Resource.Type) {
			out.Tuples = append(out.Tuples, c)
		} else {
			out.Changes = append(out.Changes, c)
		}
	}
	out.Documents = slices.Collect(r.Documents(""))
	deletions, c := r.requests()
	for out.Requests = (Requests{Recorded: r.HasRequests, Deletions: deletions}); c.more(); c.Rest = nil {
		out.Requests.unchanged = append(out.Requests.unchanged, c.Rest...)
	}
	if r.err != nil {
		return nil, r.Err()
	}
	return out, nil
}

// verify decodes every field without keeping it.
func (r *RecordReader) verify() error {
	r.Metadata()
	n := 0
	for range r.Changes(allChanges) {
		n++
	}
	for range r.Unchanged(allChanges) {
	}
	if n != r.Len {
		r.decoded(errKey)
	}
	return r.err
}
