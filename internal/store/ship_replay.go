package store

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// OpenScratch opens an empty store for LoadImage and Replay. It is only good for reading
// snapshots of its head, and cannot be opened again. Replay maintains all state that those reads
// use. It keeps no records of changes, and only the names and filters of registered counters.
func OpenScratch(dir string) (*Store, error) {
	s, err := OpenAt(Config{Dir: dir, CacheBytes: -1}, func() ([]byte, error) { return nil, nil })
	if err != nil {
		return nil, err
	}
	s.AllowNewFormat()
	return s, nil
}

// LoadImage is Load for what Image.Write wrote.
func (s *Store) LoadImage(ctx context.Context, r *bufio.Reader) error {
	n, err := binary.ReadUvarint(r)
	if err != nil {
		return cut(err)
	}
	state, err := io.ReadAll(io.LimitReader(r, int64(min(n, 1<<30))))
	if err != nil {
		return err
	}
	return s.Load(ctx, state, r)
}

// ReplayFrom applies the deltas after the head to a scratch store, while accept returns true. Each
// must lead to the state hash that the original had. It returns the point of the last one that
// it applied, also after an error; the zero value for none.
//
// Both readers have the same deltas. It verifies each revision from the first before it writes it
// from the second, so that a wrong revision leaves nothing behind, although only one chunk of its
// relationships is in memory.
func (s *Store) ReplayFrom(first, second io.Reader, accept func(Point) bool) (last Point, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.db().graph.Close() // deltas bypass it
	var counters []byte
	in := &deltaReader{from: first}
	again := &deltaReader{from: second}
	for in.more() {
		d, err := in.delta()
		if err != nil {
			return last, err
		}
		if len(d.counters) > 0 {
			counters = d.counters
		}
		switch {
		case d.Revision <= s.state.head:
			continue
		case d.previous != s.state.head:
			return last, fmt.Errorf("revision %d follows revision %d, not %d", d.Revision, d.previous, s.state.head)
		case !accept(d.Point):
			return last, nil
		}
		d.counters = counters
		counters = nil
		if err := s.replay(d, again); err != nil {
			return last, err
		}
		last = d.Point
	}
	return last, in.err
}

// hashAfter returns the state hash that a delta leads to.
func (s *Store) hashAfter(d *delta) (Hash, error) {
	hash := s.state.hash
	hash.join(d.change)
	for _, e := range d.documents {
		old, had, err := s.db().backend.view(s.state.head).get(e.key)
		if err != nil {
			return hash, err
		}
		if had {
			hash.remove(e.key, old.value, old.mark)
		}
		if !e.remove {
			hash.add(e.key, e.value, e.mark)
		}
	}
	if d.schema == nil {
		return hash, nil
	}
	if old, _, err := s.db().schemas.at(s.state.head); err == nil {
		hash.remove([]byte{tableSchemas}, []byte(old.Source()), 0)
	} else if !errors.Is(err, ErrNoSchema) {
		return hash, err
	}
	hash.add([]byte{tableSchemas}, d.schema, 0)
	return hash, nil
}

// replay writes at the original revision: the portal compares the versions of documents to
// decide which credentials are revoked.
func (s *Store) replay(d *delta, changes *deltaReader) error {
	hash, err := s.hashAfter(d)
	if err != nil {
		return err
	}
	if hash != d.Hash {
		return fmt.Errorf("revision %d leads to state hash %s instead of %s", d.Revision, hash, d.Hash)
	}
	db := s.db()
	entries := d.documents
	if d.schema != nil {
		compiled, err := db.schemas.compile(string(d.schema))
		if err != nil {
			return fmt.Errorf("the schema of revision %d: %w", d.Revision, err)
		}
		db.schemas.add(d.Revision, compiled)
		entries = appendChunks(entries, tableSchemas, d.Revision, d.schema)
	}
	if err := db.backend.writeDelta(d, entries, changes); err != nil {
		return &StorageError{Op: "writing", Err: err}
	}
	s.state.head = d.Revision
	s.state.time = d.Millis
	s.state.hash = hash
	for kind, n := range d.counts {
		s.state.count(kind, n)
	}
	db.head.Store(uint64(d.Revision))
	return s.state.replayNames(d)
}

// writeDelta writes entries, and the relationships of a delta in batches. Snapshots see none of
// them before the head advances.
func (b *backend) writeDelta(d *delta, entries []entry, in *deltaReader) error {
	in.skipTo(d.changesAt)
	start := in.offset()
	for range d.changes {
		c, r := in.relationship()
		if in.err != nil {
			break
		}
		value := bytes.Clone(c.after)
		remove := c.op == Delete
		entries = append(entries,
			entry{key: bytes.Clone(c.key), value: value, remove: remove}, entry{key: reverseKey(nil, &r), value: value, remove: remove})
		if in.offset()-start >= maxChunk {
			if err := b.await(b.startParts(d.Revision, entries)); err != nil {
				return err
			}
			entries = nil
			start = in.offset()
		}
	}
	if in.err != nil || len(entries) == 0 {
		return in.err
	}
	return b.await(b.startParts(d.Revision, entries))
}

// replayNames records which chains and counters exist after a delta.
func (s *state) replayNames(d *delta) error {
	for _, e := range d.documents {
		if e.mark&chainedMark != 0 {
			s.chains[chainOf(string(e.key[1:]))] = ChainState{} // Snapshot.Chain reads the rest from the records
		}
	}
	if len(d.counters) == 0 {
		return nil
	}
	clear(s.counters)
	in := newDecoder(d.counters)
	for n := in.Count(); n > 0 && in.Err == nil; n-- {
		c := in.counter()
		s.counters[c.Name] = c
	}
	if in.Err != nil {
		return errDelta
	}
	return nil
}
