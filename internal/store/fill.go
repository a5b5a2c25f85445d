package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"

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
	writeReverse := func(write func(entry) error) error {
		return from.reverse.Each(func(record []byte) error { return write(sortedEntry(record)) })
	}
	return s.rewriteHead(ctx, after, nil, []insertion{{[]byte{tableForward}, from.writeForward}, {[]byte{tableReverse}, writeReverse}})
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

// writeForward writes the forward index, and finds duplicates and violated constraints on the way.
func (s *Sorted) writeForward(write func(entry) error) error {
	var last []byte
	var violated error
	validator := engine.ConstraintValidator{
		Constraints: func(t *schema.Type) []*schema.Constraint { return t.Constraints },
		Violated: func(v engine.Violation) {
			violated = newConstraintError(v.Constraint, v.Resource, v.Subjects[:min(len(v.Subjects), maxExampleSubjects)])
		},
	}
	err := s.forward.Each(func(record []byte) error {
		e := sortedEntry(record)
		twice := bytes.Equal(e.key, last)
		last = append(last[:0], e.key...)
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
		return write(e)
	})
	if err != nil {
		return err
	}
	validator.Done()
	return violated
}
