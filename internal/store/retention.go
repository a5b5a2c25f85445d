package store

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sort"
	"time"
)

// pruneEvery is the largest number of old records that one transaction removes, so
// that none takes long.
const pruneEvery = 256

// record returns the record of a revision.
func (v view) record(rev Revision) (*ChangeRecord, error) {
	r, err := v.requireRecord(rev)
	if err != nil {
		return nil, err
	}
	return r.decode(allChanges)
}

func (v view) requireRecord(rev Revision) (*RecordReader, error) {
	r, err := v.openRecord(rev)
	if err == nil && r == nil {
		err = fmt.Errorf("the record of revision %d is missing", rev)
	}
	return r, err
}

// Changes yields the records of the revisions after from, up to the snapshot's, in
// ascending order. from must not be below the floor (an *ExpiredRevisionError); 0
// means the floor. An error ends it.
//
// Each record is decoded completely; Records needs less memory. A record has
// relationships with their traits before and after, and the keys and classes of
// documents, sealed ones included. To follow the store, remember the last revision,
// open a snapshot of the head, and ask for the Changes in between. Read the values
// of documents from the snapshot, which only has the newest of several changes.
// After an *ExpiredRevisionError, start again from a complete copy.
func (sn *Snapshot) Changes(ctx context.Context, from Revision) iter.Seq2[*ChangeRecord, error] {
	return func(yield func(*ChangeRecord, error) bool) {
		for reader, err := range sn.Records(ctx, from, nil) {
			var r *ChangeRecord
			if err == nil {
				r, err = reader.decode(allChanges)
			}
			if !yield(r, err) || err != nil {
				return
			}
		}
	}
}

// ChangeRecord returns the record of the snapshot's revision; ok is false if it is no
// longer kept.
func (sn *Snapshot) ChangeRecord() (r *ChangeRecord, ok bool, err error) {
	reader, err := sn.OpenRecord(context.Background(), sn.rev, nil)
	if err == nil && reader != nil {
		r, err = reader.decode(allChanges)
	}
	return r, r != nil, err
}

// The defaults of Config.Retention and Config.RetentionRevisions.
const (
	DefaultRetention          = defaultRetention
	DefaultRetentionRevisions = defaultRetentionRevisions
)

// FloorFor returns the floor that a retention allows at a time, for the Floor of a transaction. It
// is never below the current floor.
func (s *Store) FloorFor(now time.Time, age time.Duration, revisions uint64) (Revision, error) {
	sn, err := s.Snapshot(0)
	if err != nil {
		return 0, err
	}
	defer sn.Close()
	floor := s.Floor()
	if keep := Revision(revisions); sn.rev > keep {
		floor = max(floor, sn.rev-keep)
	}
	// Readers at the start of the retention time still see the last revision before
	// it.
	cut := now.Add(-age)
	var fault error
	n := sort.Search(int(sn.rev-floor), func(i int) bool {
		at, err := sn.view.timeAfter(floor+Revision(i), sn.rev)
		if err != nil && fault == nil {
			fault = err
		}
		return at.After(cut)
	})
	return floor + Revision(n), fault
}

// timeAfter returns the time of the first revision after rev.
func (v view) timeAfter(rev, to Revision) (at time.Time, err error) {
	var fault error
	err = v.revisions(tableChanges, rev, to, func(next Revision) bool {
		var first stored // the first chunk is enough for the time
		first, _, fault = v.get(chunkKey(tableChanges, next, 0))
		if fault == nil {
			at, fault = decodeRecordTime(next, first.value)
		}
		return false
	})
	return at, errors.Join(err, fault)
}

// prune removes records below the floor, but never that of the head. The caller
// holds mu.
func (s *Store) prune() error {
	limit := min(s.state.floor, s.state.head)
	if s.pruned+1 >= limit {
		return nil
	}
	v := s.db().backend.view(s.state.head)
	walk, err := v.scan([]byte{tableChanges})
	if err != nil {
		return err
	}
	defer walk.close()
	var entries []entry
	done := false
	walk.seek(revisionPrefix(tableChanges, s.pruned))
	for ; walk.valid() && len(entries) < pruneEvery; walk.next() {
		_, rev, _, err := splitChunk(walk.key())
		if err != nil {
			return err
		}
		done = rev >= limit
		if done {
			break
		}
		s.pruned = rev
		entries = append(entries, entry{key: append([]byte(nil), walk.key()...), remove: true})
	}
	if done || !walk.valid() {
		s.pruned = limit - 1
	}
	if len(entries) == 0 {
		return nil
	}
	return s.db().backend.apply(s.state.head, entries)
}
