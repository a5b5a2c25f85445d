package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

// spaceEvery is the number of bytes of keys and values between two checks of the free space.
const spaceEvery = 16 << 20

// Load replaces the whole contents of the store by a dump and its state. stored is
// what State returned at the revision of the dump; nil means an empty state. Open
// snapshots keep their data, new ones read the dump. Revisions below the floor of
// the dump are refused. No transaction may be applied meanwhile.
//
// After an error, nothing has changed. After a crash, or a *StorageError that stops
// the store, the next start finds either the old or the new contents. The errors
// are *DumpError (the dump is incomplete, or does not belong to the state),
// *DiskFullError, ErrClosed, a *StorageError, or the error of ctx or r.
func (s *Store) Load(ctx context.Context, stored []byte, r io.Reader) error {
	return s.load(ctx, stored, func() (versionSource, error) {
		in, err := newDumpReader(r)
		if err != nil {
			return versionSource{}, err
		}
		return versionSource{rev: in.rev, floor: in.floor, each: in.each}, nil
	})
}

// versionSource has the contents of a dump. each visits the versions in the order of a dump, and may
// reuse their memory.
type versionSource struct {
	rev, floor Revision
	each       func(visit func(*version) error) error

	// relationships, unless it is nil, is the part of the state hash of all forward entries, which the loader
	// then does not compute again. The source must have computed it while it derived the reverse index.
	// The comparison of both indexes then still finds any entry that has changed since.
	relationships *Hash
}

// load is Load for versions that need not be encoded.
func (s *Store) load(ctx context.Context, stored []byte, open func() (versionSource, error)) error {
	s.lockLoading()
	defer s.loading.Unlock()
	if err := s.takesLoads(); err != nil {
		return err
	}
	l := &loader{store: s, ctx: ctx, state: newState()}
	var err error
	if stored != nil {
		if l.state, err = decodeState(stored); err != nil {
			return fmt.Errorf("loading a dump: %w", err)
		}
	}
	if l.in, err = open(); err != nil {
		return fmt.Errorf("loading a dump: %w", err)
	}
	if known := l.in.relationships; known != nil {
		l.sum.hash = *known
		l.sum.forwardHashed = true
	}
	d, err := l.database()
	if err == nil {
		err = s.replace(d, l.state)
	}
	if err != nil {
		return fmt.Errorf("loading a dump: %w", err)
	}
	return nil
}

// takesLoads returns ErrClosed if the store is closed.
func (s *Store) takesLoads() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return ErrClosed
	}
	return nil
}

// loader makes a database from a dump.
type loader struct {
	store *Store
	ctx   context.Context
	state *state

	in      versionSource
	bulk    *bulk
	count   int64 // of the versions so far
	size    int64 // of their keys and values
	checked int64 // the size at which to check the free space again
	sum     contents
}

// database loads the dump into a new directory.
func (l *loader) database() (*database, error) {
	if l.in.rev != l.state.head {
		return nil, &DumpError{fmt.Sprintf("has revision %d, but its metadata records %d", l.in.rev, l.state.head)}
	}
	o := identity{base: l.in.rev, floor: l.in.floor}
	path := ""
	if dir := l.store.dir; dir != nil {
		var err error
		if o.name, err = dir.newName(); err != nil {
			return nil, err
		}
		path = dir.database(o)
	}
	d, err := l.fill(o, path)
	if err != nil && path != "" {
		err = errors.Join(err, os.RemoveAll(path))
	}
	return d, err
}

func (l *loader) fill(o identity, path string) (*database, error) {
	var err error
	if l.bulk, err = newBulk(path, &l.store.config); err != nil {
		return nil, l.writeError(err)
	}
	if err := l.versions(); err != nil {
		return nil, l.bulk.cancel(err)
	}
	b, err := l.bulk.finish()
	if err != nil {
		return nil, l.writeError(err)
	}
	l.store.reached("loaded")
	d := l.store.newDatabase(o, b)
	if err = b.view(l.state.head).checkChains(l.state.chains); err != nil {
		err = &DumpError{"does not fit: " + err.Error()}
	}
	if err == nil {
		d.schemas, err = loadSchemas(b, l.state.head)
	}
	if err != nil {
		return nil, errors.Join(err, b.close())
	}
	d.start(l.state)
	return d, nil
}

// versions writes the contents of the dump.
func (l *loader) versions() error {
	if err := l.in.each(l.version); err != nil {
		return err
	}
	return l.compare()
}

func (l *loader) version(v *version) error {
	l.count++
	l.size += int64(len(v.key) + len(v.value))
	if l.count%contextEvery == 0 {
		if err := l.ctx.Err(); err != nil {
			return err
		}
	}
	if l.size >= l.checked {
		l.checked = l.size + spaceEvery
		if err := l.store.checkSpace(l.store.config.MinFree / 4); err != nil {
			return err
		}
		l.store.reached("loading")
	}
	if len(v.key) == 0 || !strings.Contains(dumped, string(rune(v.key[0]))) {
		return &DumpError{fmt.Sprintf("contains a key of an unknown table: %.40q", v.key)}
	}
	if v.mark&(overflowMark|removalMark) != 0 {
		return &DumpError{fmt.Sprintf("is damaged: %.40q has the mark %#x", v.key, v.mark)}
	}
	if err := l.sum.addVersion(v); err != nil {
		return &DumpError{fmt.Sprintf("is damaged: %.40q: %v", v.key, err)}
	}
	if err := l.bulk.add(v); err != nil {
		return l.writeError(err)
	}
	return nil
}

// writeError describes a failure to write the new database.
func (l *loader) writeError(err error) error {
	if dir := l.store.dir; dir != nil {
		err = describe(dir.path, err)
	}
	return &StorageError{Op: "writing", Err: err}
}

// compare checks that the dump belongs to the state.
func (l *loader) compare() error {
	hash := l.sum.stateHash()
	forward, reverse := l.sum.forward, l.sum.reverse
	switch n := l.state.relationships(); {
	case hash != l.state.hash:
		return &DumpError{fmt.Sprintf("has state hash %s, but its metadata records %s", hash, l.state.hash)}
	case forward.entries != n || reverse.entries != n:
		return &DumpError{fmt.Sprintf("has %d relationships, %d in its reverse index, but its metadata records %d", forward.entries, reverse.entries, n)}
	case forward != reverse:
		return &DumpError{"has a reverse index that differs from its relationships"}
	}
	return nil
}

// replace makes a loaded database the current one.
func (s *Store) replace(d *database, at *state) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.finishWriting() // pending transactions, and an earlier failure, no longer matter
	if s.dir != nil {
		if err := s.switchTo(d.identity, at.head); err != nil {
			return errors.Join(err, d.backend.close())
		}
	}
	old := s.db()
	d.loads = old.loads + 1
	s.state = at
	s.pruned = 0
	s.failed = nil
	s.deleteCursors = nil
	old.graph.Close()
	s.current.Store(d)
	s.startGraph()
	s.rebuildRequests()
	s.retire(old)
	return nil
}

// switchTo records in the directory that a durable database is the current one. The caller
// holds mu.
func (s *Store) switchTo(o identity, head Revision) error {
	err := s.dir.switchTo(o)
	s.reached("switched")
	if err == nil {
		err = s.dir.checkpoint(o, head)
	}
	if err != nil { // either may be the current one; both stay until the store is opened again
		s.failed = s.synced(err)
		return &StorageError{Op: "writing", Err: err}
	}
	s.reached("noted")
	return nil
}

// reached tells a test how far a Load or Compact has come.
func (s *Store) reached(step string) {
	if s.step != nil {
		s.step(step)
	}
}
