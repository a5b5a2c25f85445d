package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"sync"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/schema"
)

// Sorted collects relationships for Fill, and sorts them on disk. It must be closed.
type Sorted struct {
	schema           *schema.Schema
	forward, reverse *spool.Sorter
	added            *state // has their counts and hash
	tally            tally
	key, record      []byte // buffers

	batch  []engine.Relationship // being collected, while the one before it is added
	adding background
}

// NewSorted returns an empty Sorted, for relationships of a schema. It keeps temporary
// files in dir, of about 100 bytes for each relationship.
func NewSorted(s *schema.Schema, dir string) *Sorted {
	added := newState()
	return &Sorted{schema: s, forward: newSorter(dir), reverse: newSorter(dir), added: added, tally: tally{state: added}}
}

// sortBatch is the size of a sorted run, in bytes. Larger ones no longer fit the processor's
// cache, and sort slower.
const sortBatch = 8 << 20

// newSorter returns a sorter for the records of appendSorted.
func newSorter(dir string) *spool.Sorter {
	return &spool.Sorter{
		Config:     spool.Config{Dir: cmp.Or(dir, os.TempDir()), Memory: sortBatch},
		Key:        func(record []byte) []byte { return sortedEntry(record).key },
		Background: true,
	}
}

// appendSorted encodes an entry, whose key is shorter than 64 KiB.
func appendSorted(record, key, value []byte) []byte {
	record = binary.BigEndian.AppendUint16(record, uint16(len(key)))
	record = append(record, key...)
	return append(record, value...)
}

func sortedEntry(record []byte) entry {
	length := binary.BigEndian.Uint16(record)
	rest := record[2:]
	return entry{key: rest[:length], value: rest[length:]}
}

// Add adds a relationship in the background, so its error comes from a later Add or from Fill:
// an *UpdateError if the schema does not allow it, or an error of the file system.
func (s *Sorted) Add(r engine.Relationship) error {
	s.batch = append(s.batch, r)
	if len(s.batch) < sectionWorth {
		return nil
	}
	return s.endBatch()
}

// Count announces a counter that the store has registered. It must be called before Add.
func (s *Sorted) Count(name string, f Filter) {
	s.added.counters[name] = &Counter{Name: name, Filter: f}
}

func (s *Sorted) endBatch() error {
	batch := s.batch
	s.batch = make([]engine.Relationship, 0, sectionWorth)
	return s.adding.start(func() error {
		for _, r := range batch {
			if err := s.add(r); err != nil {
				return err
			}
		}
		s.tally.done()
		return nil
	})
}

func (s *Sorted) add(r engine.Relationship) error {
	u := Update{Op: Create, Relationship: r}
	value, err := checkUpdate(s.schema, s.schema, &u, updateRules{})
	if err != nil {
		return &UpdateError{Update: u, Err: err}
	}
	s.tally.count(KindOf(&r), 1)
	for _, c := range s.added.counters {
		c.change(&Change{Op: Create, Relationship: r})
	}
	s.key = forwardKey(s.key[:0], &r)
	s.added.hash.add(s.key, value, 0)
	s.record = appendSorted(s.record[:0], s.key, value)
	if err := s.forward.Add(s.record); err != nil {
		return err
	}
	s.key = reverseKey(s.key[:0], &r)
	s.record = appendSorted(s.record[:0], s.key, value)
	return s.reverse.Add(s.record)
}

// Close removes the files.
func (s *Sorted) Close() error {
	_ = s.adding.wait() // Add or Fill returns that error
	return errors.Join(s.forward.Close(), s.reverse.Close())
}

// Fill adds relationships to a store that has their schema, no relationships, and only the
// counters of Sorted.Count.
//
// It writes a new database as sorted tables, several times as fast as transactions. But
// it is not a transaction: it rewrites the head revision in place, and makes it the floor. So
// nobody must have read the store, and no transaction may be applied meanwhile.
//
// After an error, nothing has changed. The errors are a *DuplicateUpdateError, a
// *ConstraintError, and those of Add and Load.
func (s *Store) Fill(ctx context.Context, from *Sorted) error {
	if err := cmp.Or(from.endBatch(), from.adding.wait()); err != nil {
		return err
	}
	after, err := s.stateWith(from)
	if err != nil {
		return err
	}
	sn, err := s.Snapshot(after.head)
	if err != nil {
		return err
	}
	defer sn.Close()
	in, out := io.Pipe()
	var dumping sync.WaitGroup
	var dumpErr error
	dumping.Go(func() {
		dumpErr = dumpWith(out, sn.view, from, after)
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

// stateWith returns the state after Fill.
func (s *Store) stateWith(from *Sorted) (*state, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.finishWriting(); err != nil {
		return nil, err
	}
	current, _, err := s.db().schemas.at(s.state.head)
	if err != nil {
		return nil, err
	}
	unfit := current.Source() != from.schema.Source() || len(s.state.counters) != len(from.added.counters)
	for k := range s.state.counts {
		unfit = unfit || !inNamespace(k.Type)
	}
	if unfit {
		return nil, errors.New("bulk loading requires a store with a matching schema and no relationships or counters")
	}
	after := *s.state
	after.floor = after.head
	after.counts = maps.Clone(after.counts)
	maps.Copy(after.counts, from.added.counts)
	after.counters = from.added.counters
	after.hash.join(from.added.hash)
	return &after, nil
}

// dumpWith writes the dump of a view with sorted relationships, and with a record that has
// the state after them.
func dumpWith(w io.Writer, v view, from *Sorted, after *state) error {
	d := newDumpWriter(w)
	d.header(after.head, after.head)
	reader, err := v.requireRecord(after.head)
	if err != nil {
		return err
	}
	record, err := reader.decode(Select())
	if err != nil {
		return err
	}
	record.Floor = after.floor
	record.Hash = after.hash
	encoded, err := encodeRecord(record, nil) // nobody can ask for the changes of the floor
	if err != nil {
		return err
	}
	for _, e := range appendChunks(nil, tableChanges, after.head, encoded) {
		if err := d.version(&version{e, after.head}); err != nil {
			return err
		}
	}
	forward := sync.OnceValue(func() error { return from.dumpForward(d, after.head) })
	reverse := sync.OnceValue(func() error {
		return from.reverse.Each(func(record []byte) error { return d.version(&version{sortedEntry(record), after.head}) })
	})
	// Each index goes before the first stored key of its table or a later one. Stored keys of
	// an index are those of tuples, which sort last, and a later one exists: the schema's.
	return d.finish(v.versions(func() Revision { return after.head }, func(stored *version) error {
		if stored.key[0] >= tableForward {
			if err := forward(); err != nil {
				return err
			}
		}
		if stored.key[0] >= tableReverse {
			if err := reverse(); err != nil {
				return err
			}
		}
		if stored.key[0] == tableChanges {
			return nil
		}
		return d.version(stored)
	}))
}

// dumpForward writes the forward index, and finds duplicates and violated constraints on the way.
func (s *Sorted) dumpForward(d *dumpWriter, rev Revision) error {
	var violated error
	validator := engine.ConstraintValidator{
		Constraints: func(t *schema.Type) []*schema.Constraint { return t.Constraints },
		Violated: func(v engine.Violation) {
			violated = newConstraintError(v.Constraint, v.Resource, v.Subjects[:min(len(v.Subjects), maxExampleSubjects)])
		},
	}
	err := s.forward.Each(func(record []byte) error {
		e := sortedEntry(record)
		twice := bytes.Equal(e.key, d.key)
		t := s.schema.Type(string(forwardType(e.key)))
		if twice || (t != nil && len(t.Constraints) > 0) {
			r, err := splitForward(e.key)
			if err != nil {
				return fmt.Errorf("reading sorted relationships: %w", err)
			}
			if twice {
				return &DuplicateUpdateError{Relationship: r}
			}
			validator.Add(t, r)
			if violated != nil {
				return violated
			}
		}
		return d.version(&version{e, rev})
	})
	if err != nil {
		return err
	}
	validator.Done()
	return violated
}
