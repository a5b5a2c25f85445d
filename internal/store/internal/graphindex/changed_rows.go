package graphindex

import (
	"hash/maphash"
	"sync/atomic"

	"github.com/pemba-authz/pemba/internal/graph"
)

// A row that has not changed since an old revision can be read from a later view. That saves a seek
// in each of the database's tables, and unlike a rewind, it costs nothing for other rows' changes.
const (
	budgetPerRowSlot = 256
	maxRowSlots      = 1 << 19
)

// changedRows bounds the revision at which each row last changed. Rows share slots, so a row may
// seem to have changed later than it did, but never earlier.
//
// Invariant: the slots reflect all changes of the revisions in (since, through].
type changedRows struct {
	seed    maphash.Seed
	slots   []atomic.Uint64
	since   atomic.Uint64
	through atomic.Uint64
}

// rowKey names the relationships of one relation that have an object at one end.
type rowKey struct {
	direction              graph.Direction
	typeName, id, relation string
}

func (c *changedRows) slot(key rowKey) *atomic.Uint64 {
	return &c.slots[maphash.Comparable(c.seed, key)%uint64(len(c.slots))]
}

// add records changes that were made at or before a revision.
func (c *changedRows) add(revision uint64, changes []graph.Change) {
	for i := range changes {
		change := &changes[i]
		c.slot(rowKey{graph.Down, change.Type, change.Resource, change.Relation}).Store(revision)
		c.slot(rowKey{graph.Up, change.SubjectType, change.Subject, change.Relation}).Store(revision)
	}
}

// advance ends a revision. Unless it is complete, with all changes added, any row may have changed.
func (c *changedRows) advance(revision uint64, complete bool) {
	if !complete {
		c.since.Store(revision)
	}
	c.through.Store(revision)
}

// ForRow returns the source from which to read a row: s, or if that has no view, one of a later
// revision at which the row is the same. The result may lack a view too, and is closed with s.
func (s *Source) ForRow(d graph.Direction, id string, kind graph.Kind) *Source {
	if s.held.Load() != nil || !s.index.Enabled() {
		return s
	}
	changed := &s.index.changed
	// These are loaded first, so that since and the slot cover their revisions.
	later := s.later.Load()
	through := changed.through.Load()
	key := rowKey{d, kind.Type, id, kind.Relation}
	if d == graph.Up {
		key.typeName = kind.SubjectType
	}
	if through <= s.revision || changed.since.Load() > s.revision || changed.slot(key).Load() > s.revision {
		return s
	}
	if later != nil {
		return later
	}
	later = new(Source)
	later.Open(s.index, through)
	if !s.later.CompareAndSwap(nil, later) {
		later.Close()
		return s
	}
	return later
}
