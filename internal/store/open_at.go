package store

import (
	"bytes"
	"errors"
	"fmt"
)

// OpenAt opens the store of a directory for a log of transactions, at a state that
// State returned, or at the empty one. It calls base once for that state (nil for
// the empty one), after locking the directory and before changing it. All later
// transactions must be applied again at the same revisions. They are validated on the same
// states as the first time, and write the same, whether or not the directory already contains
// them. If the state belongs to a dump that was received but not loaded (see
// BaseOf), open at the empty state and Load the dump.
//
// The store does not save its small state, may write a revision in several parts, and leaves it to
// the caller to call CheckSpace. The caller must Close it.
//
// The error names all faults of the configuration, or is a *DirectoryInUseError, a
// *FormatError, a *CorruptError, or one of the file system or of base.
func OpenAt(config Config, base func() ([]byte, error)) (*Store, error) {
	s := &Store{config: config, base: base}
	if err := s.config.validate(); err != nil {
		return nil, fmt.Errorf("opening the store: %w", err)
	}
	s.config.upgrade = &formatUpgrade{dir: s.config.Dir}
	if err := s.open(); err != nil {
		if d := s.db(); d != nil {
			err = errors.Join(err, d.backend.close())
		}
		if s.dir != nil {
			err = errors.Join(err, s.dir.close())
		}
		return nil, fmt.Errorf("opening the store: %w", err)
	}
	s.startGraph()
	s.rebuildRequests()
	return s, nil
}

// Written returns the newest revision that has a record in the directory, 0 if
// there is none. Directly after OpenAt it may be ahead of the head, if the store
// was killed after applying more. It does not prove that earlier revisions are
// complete.
func (s *Store) Written() (Revision, error) {
	return s.db().backend.view(^Revision(0)).newest(tableChanges)
}

// readBase sets the state at which the store is opened.
func (s *Store) readBase() error {
	s.state = newState()
	state, err := s.base()
	if err != nil || state == nil {
		return err
	}
	s.state, err = decodeState(state)
	if err != nil {
		return s.corrupt("the raft snapshot cannot be read", err)
	}
	return nil
}

// loadBase checks that the directory contains the whole state that it is opened at.
func (s *Store) loadBase() (err error) {
	base := s.state.head
	v := s.db().backend.view(base)
	if base > 0 {
		r, err := v.requireRecord(base)
		if err == nil {
			err = r.verify()
		}
		if err == nil && r.Hash != s.state.hash {
			err = fmt.Errorf("the record of revision %d has state hash %s, but the raft snapshot has %s", base, r.Hash, s.state.hash)
		}
		if err != nil {
			return s.corrupt("it does not match the raft snapshot", err)
		}
	}
	if s.db().schemas, err = loadSchemas(s.db().backend, base); err != nil {
		return s.corrupt("the schemas cannot be read", err)
	}
	return nil
}

// State returns the small state at the newest revision, for OpenAt. Only the caller
// that applies transactions may call it, between two of them.
func (s *Store) State() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return bytes.Clone(s.state.encode())
}

// Settle tells the store that it will never again be opened at a state before the
// given revision. Until then, it keeps the versions that this would need, whatever
// the floor.
func (s *Store) Settle(base Revision) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return ErrClosed
	}
	if base > s.state.head {
		base = s.state.head
	}
	floor, err := s.db().backend.view(base).floor()
	if err != nil {
		return err
	}
	s.db().readers.settle(floor, s.db().backend)
	return nil
}
