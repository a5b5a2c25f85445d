package store

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
)

// insertion is a sorted series of new entries, between which no stored key lies.
type insertion struct {
	from []byte // it precedes the stored keys from this one on
	each func(write func(entry) error) error
}

// rewriteHead replaces the database by one whose only revision is the head, with the insertions,
// which are in order, and with the state after them.
func (s *Store) rewriteHead(ctx context.Context, after *state, insertions []insertion) error {
	sn, err := s.Snapshot(after.head)
	if err != nil {
		return err
	}
	defer sn.Close()
	in, out := io.Pipe()
	var dumping sync.WaitGroup
	var dumpErr error
	dumping.Go(func() {
		dumpErr = dumpHead(out, sn.view, after, insertions)
		_ = out.CloseWithError(dumpErr) // it never fails
	})
	err = s.Load(ctx, after.encode(), in)
	_ = in.Close() // it never fails
	dumping.Wait()
	if dumpErr != nil && !errors.Is(dumpErr, io.ErrClosedPipe) {
		return dumpErr
	}
	return err
}

func dumpHead(w io.Writer, v view, after *state, insertions []insertion) error {
	d := newDumpWriter(w)
	d.header(after.head, after.head)
	write := func(e entry) error { return d.version(&version{e, after.head}) }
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
		return d.version(stored)
	})
	if err == nil {
		err = insertBefore([]byte{tableOverflowed}) // which follows all keys of a dump
	}
	return d.finish(err)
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
