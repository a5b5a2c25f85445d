package store

import (
	"sync/atomic"

	"github.com/pemba-authz/pemba/schema"
)

// revisionState is what the snapshots of one revision share. The first reader of a new head
// publishes it, so that further readers take no lock, and writes without readers pay nothing.
//
// Invariants:
//
//   - It holds one registration in readers until its last reference is released. After that, it
//     cannot be retained again.
//   - The published state has a reference of its own. That is released before it could keep a
//     version below the floor, or the database open.
type revisionState struct {
	db   *database
	rev  Revision
	view view

	compiled   atomic.Pointer[compiled] // nil until a reader has needed it
	references atomic.Int64
}

// newRevisionState takes over the caller's registration of rev, and returns one reference.
func (d *database) newRevisionState(rev Revision) *revisionState {
	state := &revisionState{db: d, rev: rev, view: d.backend.view(rev)}
	state.references.Store(1)
	return state
}

// stateAt returns a reference to the state of a revision; 0 means the head.
func (d *database) stateAt(rev Revision) (*revisionState, error) {
	state := d.readers.published.Load()
	if state != nil && state.rev == d.newest() && (rev == 0 || rev == state.rev) && state.retain() {
		return state, nil
	}
	at, err := d.readers.enter(rev, d.newest)
	if err != nil {
		return nil, err
	}
	state = d.newRevisionState(at)
	d.readers.publish(state)
	return state, nil
}

func (s *revisionState) retain() bool {
	for {
		n := s.references.Load()
		if n == 0 {
			return false
		}
		if s.references.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

func (s *revisionState) release() {
	if s.references.Add(-1) == 0 {
		s.db.readers.leave(s.rev, s.db.backend)
	}
}

// schemaInForce returns the schema and the revision that wrote it, or ErrNoSchema.
func (s *revisionState) schemaInForce() (*schema.Schema, Revision, error) {
	if known := s.compiled.Load(); known != nil {
		return known.schema, known.rev, nil
	}
	current, written, err := s.db.schemas.at(s.rev)
	if err == nil {
		s.compiled.Store(&compiled{rev: written, schema: current})
	}
	return current, written, err
}
