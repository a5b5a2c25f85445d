package store

import (
	"bytes"
	"cmp"
	"context"
)

// insertion is a sorted series of new entries, between which no stored key lies.
type insertion struct {
	from []byte // it precedes the stored keys from this one on
	each func(write func(entry) error) error
}

// rewriteHead replaces the database by one whose only revision is the head, with the insertions,
// which are in order, and with the state after them. relationships is as in versionSource.
func (s *Store) rewriteHead(ctx context.Context, after *state, relationships *Hash, insertions []insertion) error {
	sn, err := s.Snapshot(after.head)
	if err != nil {
		return err
	}
	defer sn.Close()
	var sourceErr error // as opposed to one of the new database
	each := func(visit func(*version) error) error {
		var loadErr error
		err := eachHeadVersion(sn.view, after, insertions, func(v *version) error {
			loadErr = visit(v)
			return loadErr
		})
		if loadErr == nil {
			sourceErr = err
		}
		return err
	}
	err = s.load(ctx, after.encode(), func() (versionSource, error) {
		return versionSource{rev: after.head, floor: after.head, each: each, relationships: relationships}, nil
	})
	return cmp.Or(sourceErr, err)
}

// eachHeadVersion visits the contents of the new database, in the order of a dump.
func eachHeadVersion(v view, after *state, insertions []insertion, visit func(*version) error) error {
	inserted := &version{rev: after.head}
	write := func(e entry) error {
		inserted.entry = e
		return visit(inserted)
	}
	record, err := headRecord(v, after)
	if err != nil {
		return err
	}
	for _, e := range record {
		if err := write(e); err != nil {
			return err
		}
	}
	insertBefore := func(key []byte) error {
		for ; len(insertions) > 0 && bytes.Compare(insertions[0].from, key) <= 0; insertions = insertions[1:] {
			if err := insertions[0].each(write); err != nil {
				return err
			}
		}
		return nil
	}
	err = v.versions(func() Revision { return after.head }, func(stored *version) error {
		if stored.key[0] == tableChanges {
			return nil
		}
		if err := insertBefore(stored.key); err != nil {
			return err
		}
		return visit(stored)
	})
	if err != nil {
		return err
	}
	return insertBefore([]byte{tableOverflowed}) // which follows all keys of a dump
}

// headRecord returns the record of the head, with another floor and hash.
func headRecord(v view, after *state) ([]entry, error) {
	reader, err := v.requireRecord(after.head)
	if err != nil {
		return nil, err
	}
	record, err := reader.decode(Select())
	if err != nil {
		return nil, err
	}
	record.Floor = after.floor
	record.Hash = after.hash
	encoded, err := encodeRecord(record, nil) // nobody can ask for the changes of the floor
	if err != nil {
		return nil, err
	}
	return appendChunks(nil, tableChanges, after.head, encoded), nil
}
