package bulk

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"iter"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/store"
)

// Set is a set of relationships of any size. The caller must call Close.
type Set struct {
	sorted *sorter
	buffer record
}

// NewSet returns an empty set.
func NewSet(scratch Scratch) *Set {
	s := &Set{sorted: newSorter(scratch, record.key)}
	s.sorted.records.Background = true
	return s
}

// Add adds a relationship, or replaces the one with the same key.
func (s *Set) Add(r *engine.Relationship) (err error) {
	s.buffer, err = encode(s.buffer, store.Touch, r)
	if err != nil {
		return err
	}
	return s.sorted.add(s.buffer)
}

// Close removes the temporary file.
func (s *Set) Close() { s.sorted.close() }

// all yields the records in the order of their keys. Each is valid until the next.
func (s *Set) all(yield func(record, error) bool) {
	err := s.sorted.each(func(r record, last bool) error {
		if last && !yield(r, nil) {
			return errStopped
		}
		return nil
	})
	if err != nil && !errors.Is(err, errStopped) {
		yield(nil, err)
	}
}

// Difference turns one set into another. An expired relationship counts as absent.
type Difference struct {
	*Summary
	Checksum uint32 // of the wanted set

	// Updates are sorted by key. A delete has the stored trait. If there is any difference, they
	// also delete expired relationships, which a constraint would otherwise still see.
	Updates Spool

	now time.Time
}

// Compare calls pause for each relationship. The caller must close the Updates of the result.
func Compare(ctx context.Context, stored, wanted *Set, now time.Time, pause func(context.Context) error) (*Difference, error) {
	d := &Difference{Summary: NewSummary(), Updates: Spool{Scratch: wanted.sorted.records.Config}, now: now}
	if err := d.merge(ctx, stored, wanted, pause); err != nil {
		d.Updates.Close()
		return nil, err
	}
	if d.IsEmpty() {
		d.Updates.Close()
	}
	return d, nil
}

func (d *Difference) merge(ctx context.Context, stored, wanted *Set, pause func(context.Context) error) error {
	nextStored, stopStored := iter.Pull2(stored.all)
	defer stopStored()
	nextWanted, stopWanted := iter.Pull2(wanted.all)
	defer stopWanted()
	var before, after record
	var storedErr, wantedErr error
	for order := 0; ; {
		if order <= 0 {
			before, storedErr, _ = nextStored()
		}
		if order >= 0 {
			after, wantedErr, _ = nextWanted()
			d.Checksum = crc32.Update(d.Checksum, crc32.IEEETable, after)
		}
		err := cmp.Or(storedErr, wantedErr, pause(ctx))
		if err != nil || (before == nil && after == nil) {
			return err
		}
		order = compareKeys(before, after)
		switch {
		case order < 0:
			err = d.add(before, nil)
		case order > 0:
			err = d.add(nil, after)
		default:
			err = d.add(before, after)
		}
		if err != nil {
			return err
		}
	}
}

// compareKeys sorts nil, the end of a set, last.
func compareKeys(a, b record) int {
	switch {
	case a == nil:
		return 1
	case b == nil:
		return -1
	}
	return bytes.Compare(a.key(), b.key())
}

// add compares the two versions of a relationship, one of which may be nil.
func (d *Difference) add(before, after record) error {
	exists := before.alive(d.now)
	wanted := after.alive(d.now)
	switch {
	case exists && bytes.Equal(before, after):
		d.Unchanged++
	case exists && wanted:
		d.digest.Write(before)
		return d.update(store.Touch, after)
	case wanted:
		return d.update(store.Create, after)
	case exists:
		return d.update(store.Delete, before)
	case before != nil: // it has expired
		before[opOffset] = byte(store.Delete)
		return d.Updates.add(before)
	}
	return nil
}

func (d *Difference) update(op store.Op, r record) error {
	r[opOffset] = byte(op)
	var u store.Update
	if err := r.decode(&u); err != nil {
		return err
	}
	d.note(r, &u)
	return d.Updates.add(r)
}

func (r record) alive(now time.Time) bool {
	if r == nil {
		return false
	}
	expires, _ := graph.Trait(r[r.offset(6):]).Split()
	return (&engine.Trait{Expires: expires}).Alive(now)
}
