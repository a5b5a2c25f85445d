package store

import (
	"errors"
	"hash/maphash"
	"os"
	"sync/atomic"

	"github.com/pemba-authz/pemba/internal/store/internal/graphindex"
)

// database is what snapshots read from. Load and Compact replace it, but open snapshots keep
// theirs.
type database struct {
	store    *Store
	identity identity
	backend  *backend
	schemas  *schemas
	readers  readers
	loads    int // how many Loads came before it

	graph     *graphindex.Index
	documents *documentChanges // nil without a graph
	stores    *storeLog
	moves     atomic.Pointer[cachedMoves]
	requests  *requestIndex

	filterKeys atomic.Int64 // keys that filters have visited

	// Guarded by the store's mu.
	filter     *keyFilter // nil unless an import is under way
	unfiltered bool       // too much is stored to make one

	// head is the revision that readers see. It is set after everything of the
	// revision was written, and applied to the graph.
	head atomic.Uint64
}

// identity is where a database is and what it started with.
type identity struct {
	name  string   // of its subdirectory; empty in memory
	base  Revision // of the dump that it started with; 0 if it started empty
	floor Revision // of that dump
}

// openDatabase opens the database with which the store starts.
func (s *Store) openDatabase(o identity) (*database, error) {
	path := ""
	if s.dir != nil {
		path = s.dir.database(o)
		if err := s.flushLogs(path); err != nil {
			return nil, err
		}
	}
	b, err := openWith(servingOptions(path, &s.config).WithChecksumVerificationMode(surveyed), &s.config)
	if err != nil {
		return nil, err
	}
	b.recovered = Revision(b.db.MaxVersion())
	return s.newDatabase(o, b), nil
}

func (s *Store) newDatabase(o identity, b *backend) *database {
	d := &database{store: s, identity: o, backend: b}
	d.readers.open = map[Revision]int{}
	d.readers.idle.L = &d.readers.mu
	return d
}

// start makes the database readable up to a state.
func (d *database) start(at *state) {
	d.head.Store(uint64(at.head))
	d.backend.empty.beginWrite(at.head, nil)
	d.readers.floor = max(at.floor, d.identity.floor)
	d.readers.kept = at.floor
	d.readers.forget(d.backend)
	d.requests = newRequestIndex(at.head, d.store.config.memTable)
	d.stores = &storeLog{from: at.head, through: at.head}
	d.graph = d.store.newGraph(d.backend)
	if d.graph.Enabled() {
		d.documents = &documentChanges{from: at.head, seed: maphash.MakeSeed()}
	}
}

// newest returns the revision that readers see.
func (d *database) newest() Revision { return Revision(d.head.Load()) }

// db returns the current database.
func (s *Store) db() *database { return s.current.Load() }

// sync makes everything durable that was applied.
func (d *database) sync() error {
	head := d.newest()
	if err := d.backend.barrier(); err != nil {
		return err
	}
	if d.store.dir == nil {
		return nil
	}
	return d.store.dir.checkpoint(d.identity, head)
}

// retire closes a database when its last reader has finished, and removes its
// files.
func (s *Store) retire(d *database) {
	d.backend.retired.Store(true)
	s.retiring.Go(func() {
		d.readers.drain()
		d.backend.room.discard()
		err := d.backend.close()
		if d.identity.name != "" {
			err = errors.Join(err, os.RemoveAll(s.dir.database(d.identity)))
			s.reached("removed")
		}
		if err != nil {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.retired = errors.Join(s.retired, err)
		}
	})
}
