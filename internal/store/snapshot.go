package store

import (
	"bytes"
	"context"
	"iter"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store/internal/graphindex"
	"github.com/pemba-authz/pemba/schema"
)

// pageSize is the number of entries in a page that is read from the database.
const pageSize = 512

// Snapshot is the state at one revision. It is an engine.Reader, safe for
// concurrent use, and its answers never change. The caller must call Close after
// the last read has returned.
type Snapshot struct {
	*revisionState
	closed atomic.Bool
	graph  graphindex.Source
}

var _ engine.Reader = (*Snapshot)(nil)

// newSnapshot takes over a reference to the state.
func newSnapshot(state *revisionState) *Snapshot {
	state.db.store.opened.Add(1)
	sn := &Snapshot{revisionState: state}
	sn.graph.Open(state.db.graph, uint64(state.rev))
	return sn
}

// Snapshot returns the state at a revision; 0 means the head. The errors are an
// *ExpiredRevisionError below the floor, a *FutureRevisionError above the head, and
// ErrClosed.
func (s *Store) Snapshot(rev Revision) (*Snapshot, error) {
	for {
		d := s.db()
		state, err := d.stateAt(rev)
		if err == nil {
			return newSnapshot(state), nil
		}
		if s.db() == d { // otherwise the database was replaced meanwhile
			return nil, err
		}
	}
}

// Close releases the snapshot. It may be called more than once.
func (sn *Snapshot) Close() {
	if !sn.closed.Swap(true) {
		sn.graph.Close()
		sn.release()
		sn.db.store.opened.Add(-1)
	}
}

// usable returns an error if the snapshot cannot be read.
func (sn *Snapshot) usable() error {
	if sn.closed.Load() {
		return ErrClosed
	}
	return sn.db.backend.fault()
}

// Revision returns the revision of the snapshot.
func (sn *Snapshot) Revision() Revision { return sn.rev }

// Schema returns the schema in force at the revision, or ErrNoSchema.
func (sn *Snapshot) Schema() (*schema.Schema, error) {
	s, _, err := sn.SchemaRevision()
	return s, err
}

// SchemaRevision returns the schema in force at the revision, and the revision that
// wrote it, or ErrNoSchema.
func (sn *Snapshot) SchemaRevision() (*schema.Schema, Revision, error) {
	if err := sn.usable(); err != nil {
		return nil, 0, err
	}
	return sn.schemaInForce()
}

// find reads one relationship from the database.
func (v view) find(resource engine.Object, relation string, subject engine.Subject) (*engine.Trait, bool, error) {
	var array [256]byte
	r := engine.Relationship{Resource: resource, Relation: relation, Subject: subject}
	found, ok, err := v.get(forwardKey(array[:0], &r))
	if !ok || err != nil {
		return nil, false, err
	}
	t, err := decodeTrait(found.value)
	return t, err == nil, err
}

// page reads at most most of the ids that follow a prefix, after the given one.
func (v view) page(prefix []byte, after string, most int) (b entriesBuilder, more bool, err error) {
	if most <= 0 {
		return b, true, nil
	}
	s, err := v.scan(prefix)
	if err != nil {
		return b, false, err
	}
	defer s.close()
	if after == "" {
		s.seek(nil)
	} else {
		s.seek(afterKey(append(prefix[:len(prefix):len(prefix)], after...)))
	}
	more, err = v.collect(&b, s, prefix, most)
	return b, more, err
}

// built turns the results of page into those of an engine.Reader.
func built(b entriesBuilder, more bool, err error) ([]engine.Entry, bool, error) {
	return b.build(), more, err
}

// collect replaces the entries of b by at most most of the ids that follow a prefix, from
// the position of a scan on.
func (v view) collect(b *entriesBuilder, s *scan, prefix []byte, most int) (more bool, err error) {
	*b = entriesBuilder{ids: b.ids[:0], ends: b.ends[:0]}
	for ; s.valid() && bytes.HasPrefix(s.key(), prefix); s.next() {
		if len(b.ends) == most {
			return true, v.fault()
		}
		if err := b.add(s.key()[len(prefix):], s); err != nil {
			return false, err
		}
	}
	return false, v.fault()
}

// entriesBuilder collects entries whose ids share one string.
type entriesBuilder struct {
	ids    []byte
	ends   []int
	traits []*engine.Trait // nil until there is one
}

func (b *entriesBuilder) add(id []byte, s *scan) error {
	value, err := s.value()
	if err != nil {
		return err
	}
	b.ids = append(b.ids, id...)
	b.ends = append(b.ends, len(b.ids))
	if len(traitOf(value)) > 0 {
		t, err := decodeTrait(value)
		if err != nil {
			return err
		}
		b.traits = append(b.traits, make([]*engine.Trait, len(b.ends)-1-len(b.traits))...)
		b.traits = append(b.traits, t)
	}
	return nil
}

func (b *entriesBuilder) build() []engine.Entry {
	if len(b.ends) == 0 {
		return nil
	}
	ids := string(b.ids)
	entries := make([]engine.Entry, len(b.ends))
	from := 0
	for i, to := range b.ends {
		entries[i].ID = ids[from:to]
		from = to
	}
	for i, t := range b.traits {
		entries[i].Trait = t
	}
	return entries
}

// Relationships yields the relationships that match a filter, expired ones
// included, after the given one (nil for all). They have the order of the index
// that serves the filter, which is the same for every call with that filter. So the
// last relationship of one call is where the next continues. An error ends it.
func (sn *Snapshot) Relationships(ctx context.Context, f Filter, after *engine.Relationship) iter.Seq2[engine.Relationship, error] {
	return func(yield func(engine.Relationship, error) bool) {
		err := sn.walk(ctx, &f, after, func(r engine.Relationship, s *scan) (bool, error) {
			value, err := s.value()
			if err == nil {
				r.Trait, err = decodeTrait(value)
			}
			return err == nil && yield(r, nil), err
		})
		if err != nil {
			yield(engine.Relationship{}, err)
		}
	}
}

// Count returns the number of relationships that match a filter, expired ones
// included. It reads all of them; at the head, Store.Stats has counts by kind.
func (sn *Snapshot) Count(ctx context.Context, f Filter) (int64, error) {
	var n int64
	err := sn.walk(ctx, &f, nil, func(engine.Relationship, *scan) (bool, error) {
		n++
		return true, nil
	})
	return n, err
}

// Written returns a relationship as it is stored, and the revision that last wrote
// it. The record of that revision names the actor, as long as it is kept.
func (sn *Snapshot) Written(r engine.Relationship) (engine.Relationship, Revision, bool, error) {
	if err := sn.usable(); err != nil {
		return engine.Relationship{}, 0, false, err
	}
	r = r.Key()
	found, ok, err := sn.view.get(forwardKey(nil, &r))
	if !ok || err != nil {
		return engine.Relationship{}, 0, false, err
	}
	r.Trait, err = decodeTrait(found.value)
	return r, found.version, err == nil, err
}

// Time returns the time of the newest transaction up to the revision.
func (sn *Snapshot) Time() (time.Time, error) {
	if err := sn.usable(); err != nil {
		return time.Time{}, err
	}
	rev, err := sn.view.newest(tableChanges)
	if err != nil || rev == 0 {
		return time.Time{}, err
	}
	first, _, err := sn.view.get(chunkKey(tableChanges, rev, 0))
	if err != nil {
		return time.Time{}, err
	}
	return decodeRecordTime(rev, first.value)
}
