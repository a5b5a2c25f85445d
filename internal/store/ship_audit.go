package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
)

// Audit visits every relationship, tuple and document at the head of a scratch store, and fails
// unless they add up to the state hash and the counts. It reads the tables in full, without the
// bounds that other reads derive from the counts or the graph, so it can serve as their reference.
// Relationships outside namespaces have no time.
func (s *Store) Audit(ctx context.Context, relationship func(TupleUpdate) error, document func(Document) error) error {
	s.mu.Lock()
	head := s.state.head
	wantHash := s.state.hash
	wantCounts := maps.Clone(s.state.counts)
	s.mu.Unlock()
	sn, err := s.Snapshot(head)
	if err != nil {
		return err
	}
	defer sn.Close()

	got := newState()
	counted := tally{state: got}
	err = sn.view.each(ctx, tableForward, func(at *scan, value []byte) error {
		r, err := splitForward(at.key())
		if err != nil {
			return err
		}
		if r.Trait, err = decodeTrait(value); err != nil {
			return err
		}
		got.hash.add(at.key(), value, 0)
		counted.count(KindOf(&r), 1)
		return relationship(TupleUpdate{Op: Touch, Relationship: r, Time: writtenAt(value)})
	})
	if err != nil {
		return err
	}
	counted.done()
	err = sn.view.each(ctx, tableDocuments, func(at *scan, value []byte) error {
		doc, err := at.document()
		if err != nil {
			return err
		}
		got.hash.add(at.key(), value, at.mark())
		return document(doc)
	})
	if err != nil {
		return err
	}
	if current, err := sn.Schema(); err == nil {
		got.hash.add([]byte{tableSchemas}, []byte(current.Source()), 0)
	} else if !errors.Is(err, ErrNoSchema) {
		return err
	}

	switch {
	case got.hash != wantHash:
		return fmt.Errorf("the data of revision %d has state hash %s instead of %s", head, got.hash, wantHash)
	case !maps.Equal(got.counts, wantCounts):
		return fmt.Errorf("the %d relationships of revision %d do not match its counts", got.relationships(), head)
	}
	return nil
}

// each visits every key of a table.
func (v view) each(ctx context.Context, table byte, visit func(at *scan, value []byte) error) error {
	s, err := v.scan([]byte{table})
	if err != nil {
		return err
	}
	defer s.close()
	s.seek([]byte{table})
	for n := 0; s.valid(); n++ {
		if n%contextEvery == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		value, err := s.value()
		if err != nil {
			return err
		}
		if err := visit(s, value); err != nil {
			return err
		}
		s.next()
	}
	return v.fault()
}
