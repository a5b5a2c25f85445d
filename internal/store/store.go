package store

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/store/internal/badgerguard"
)

// Config is the configuration of a store. Dir or InMemory is required; all other
// fields have good defaults.
type Config struct {
	Dir      string // created if it does not exist
	InMemory bool   // keep nothing on disk; Dir must be empty

	// CacheBytes limits the memory for recent changes to the graph index. 0 means 64 MiB, and a
	// negative number disables the index.
	CacheBytes int64

	// MemoryLimit is the memory limit of the process in bytes; 0 means none. The store
	// sizes its write buffers by it.
	MemoryLimit int64

	// Sync makes every Apply durable before it returns. Without it, a crash of the
	// machine, though not of the process, may lose the newest revisions as a whole.
	Sync bool

	// MinFree is how many bytes must stay free on the disk; 0 means 256 MiB. Below
	// it, transactions that only delete are still accepted, down to a quarter of
	// it. Below an eighth a write stops the store, which is closed properly only if there
	// is space for the memory tables. Nothing that was acknowledged is lost. Badger
	// writes tables of up to 32 MiB, and the system kills the process if there is
	// no space for one, so values below the default are for tests.
	MinFree uint64
	// Disk returns how many bytes this user can still write to the disk of a
	// directory, and its size. If it is nil, the store asks the system.
	Disk func(dir string) (free, total uint64, err error)

	// Failed is called once, from another goroutine, if the database has to stop.
	// From then on, every read and write fails, and the process must end: the store
	// is only complete when another process opens it. It may be nil.
	Failed func(error)

	// Damaged is called whenever a backup, dump, graph build or compaction finds that the stored
	// data differs from what was written. It must not wait for the store. It may be nil.
	Damaged func(fault string)

	// CheckWritten may refuse a directory whose newest revision is the given one, before anything
	// in it is changed. It is called several times, and may be nil.
	CheckWritten func(Revision) error

	// RemoveLeftovers removes the caller's temporary files from the locked directory, before a start
	// measures the free space. It may be called twice, and may be nil.
	RemoveLeftovers func() error

	// AwaitSpace is called while a transaction cannot be written, because the disk is full. It waits
	// for a moment, and reports whether to try again. If it is nil, the transaction fails at once.
	AwaitSpace func() bool

	// Logger receives errors that the store recovers from. It may be nil.
	Logger *slog.Logger

	// Syncing is called before a file is made durable, and done after it. It may be
	// nil.
	Syncing func() (done func())

	Retention          time.Duration // revisions younger than this are kept; 0 means 7 days
	RetentionRevisions uint64        // of those, only this many of the newest; 0 means 5,000,000

	// KeepFormat keeps OpenAt from raising the format of the directory by itself, which it does if
	// a table is too large to compact. See also Store.AllowNewFormat.
	KeepFormat bool
	upgrade    *formatUpgrade

	// Thresholds is for Pemba's own tests. Other programs leave it nil.
	Thresholds *thresholds.Set

	// Set by tests; zero means the default.
	memTable  int64 // size of a memory table
	graphStep func(string)
}

// DefaultMinFree is the default of Config.MinFree.
const DefaultMinFree = 256 << 20

const (
	defaultCacheBytes         = 64 << 20
	defaultRetention          = 7 * 24 * time.Hour
	defaultRetentionRevisions = 5_000_000

	// Tests start many stores in memory. With a cache of at most this size, these get small
	// memory tables too.
	smallCache = 16 << 20

	// Memory tables and the buffers that write them take up to twenty times the size of one.
	memTableShare = 64
	minMemTable   = 2 << 20
)

// validate returns all faults of the configuration, and sets the defaults.
func (c *Config) validate() error {
	var errs []error
	if c.Dir == "" && !c.InMemory {
		errs = append(errs, errors.New("no data directory is specified; specify one, or use an in-memory store"))
	}
	if c.Dir != "" && c.InMemory {
		errs = append(errs, fmt.Errorf("an in-memory store cannot have a data directory, but %s was specified", c.Dir))
	}
	if c.Retention < 0 {
		errs = append(errs, fmt.Errorf("retention is %v; it must not be negative", c.Retention))
	}
	if c.CacheBytes == 0 {
		c.CacheBytes = defaultCacheBytes
	}
	if c.MinFree == 0 {
		c.MinFree = DefaultMinFree
	}
	if c.Disk == nil {
		c.Disk = (&roomyDisks{ask: diskOf, needed: c.MinFree}).space
	}
	c.Thresholds = cmp.Or(c.Thresholds, thresholds.Default())
	c.memTable = cmp.Or(c.memTable, c.Thresholds.MemTableBytes)
	if c.memTable == 0 {
		c.memTable = memTableSize
		if c.MemoryLimit > 0 {
			c.memTable = memTableWithin(c.MemoryLimit)
		}
		if c.InMemory && c.CacheBytes > 0 && c.CacheBytes <= smallCache {
			c.memTable = min(c.memTable, smallCache/2)
		}
	}
	if c.Retention == 0 {
		c.Retention = defaultRetention
	}
	if c.RetentionRevisions == 0 {
		c.RetentionRevisions = defaultRetentionRevisions
	}
	return errors.Join(errs...)
}

// Store keeps relationships, schemas and documents by revision. It is safe for
// concurrent use: transactions are applied one after the other, and readers do not
// wait for them.
type Store struct {
	config  Config
	base    func() ([]byte, error) // the argument of OpenAt
	dir     *directory             // nil in memory
	current atomic.Pointer[database]
	opened  atomic.Int64 // number of open snapshots
	recent  recentStats

	recentNeed atomic.Pointer[measuredNeed] // see hasAmpleSpace

	step     func(string)   // called with each step of Load in tests; else nil
	loading  sync.Mutex     // held by Load and Compact
	urgent   atomic.Int32   // callers of lockLoading that wait
	indexing sync.WaitGroup // see rebuildRequests
	retiring sync.WaitGroup // databases that were replaced and still have readers

	mu            sync.Mutex      // held while a transaction is applied; guards the fields below
	deleteCursors deleteCursors   // progress of deletes with a limit
	state         *state          // after the newest transaction, including those pending
	pendingWrites []*pendingWrite // transactions that are being written, in order
	pruned        Revision        // there are no records below this revision
	failed        error           // while writing; no transaction is accepted after it
	retired       error           // from closing databases that were replaced
	stopped       bool
}

func (s *Store) open() error {
	if s.config.InMemory {
		if err := s.readBase(); err != nil {
			return err
		}
		return s.openAccepted(identity{}, &survey{})
	}
	found, err := s.prepareDirectory()
	if err != nil {
		return err
	}
	from, err := s.splitOversizedTables()
	if err != nil {
		return s.corrupt("the database cannot be opened", err)
	}
	if err := s.openAccepted(from, found); err != nil {
		return err
	}
	if from != s.dir.identity {
		if err := s.switchTo(from, found.durable); err != nil {
			return err
		}
	}
	return errors.Join(s.dir.removeAll(s.dir.unverifiedPath()), s.dir.dropOthers())
}

// prepareDirectory locks the directory, decides whether it is usable, and only then repairs what a
// crash has left. See open_survey.go.
func (s *Store) prepareDirectory() (found *survey, err error) {
	s.dir, err = openDirectory(s.config.Dir)
	if err != nil {
		return nil, err
	}
	format, err := readFeatures(s.dir.path)
	if err != nil {
		return nil, describe(s.dir.path, err)
	}
	if format.overflow {
		s.AllowNewFormat()
	}
	if err := s.readBase(); err != nil {
		return nil, err
	}
	if err := badgerguard.RemoveMirror(filepath.Join(s.dir.path, trialDir)); err != nil {
		return nil, describe(s.dir.path, err)
	}
	found, err = s.takeSurvey()
	if err != nil {
		return nil, err
	}
	if err := s.settleDoubt(found); err != nil {
		return nil, err
	}
	if err := s.removeLeftovers(found); err != nil || found.files == nil {
		return found, err
	}
	if err := found.files.Repair(); err != nil {
		return nil, s.corrupt("the database cannot be repaired", err)
	}
	if err := Resync(s.dir.database(s.dir.identity), walPattern, valueLogPattern); err != nil { // tables were checked when they were written
		return nil, fmt.Errorf("rewriting files after a failed disk write: %w", err)
	}
	return found, nil
}

// openAccepted opens a database and makes it readable.
func (s *Store) openAccepted(from identity, found *survey) error {
	d, err := s.openDatabase(from)
	if err != nil {
		return s.corrupt("the database cannot be opened", err)
	}
	s.current.Store(d)
	if err := s.loadState(found.durable); err != nil {
		return err
	}
	if found.doubt != "" {
		if err := s.verifyAtStart(); err != nil {
			return err
		}
	}
	d.start(s.state)
	return nil
}

// loadState loads the schemas, and checks that a durable revision exists.
func (s *Store) loadState(durable Revision) error {
	if err := s.loadBase(); err != nil {
		return err
	}
	found, err := s.Written()
	if err != nil {
		return s.corrupt("the change records cannot be read", err)
	}
	if found < durable {
		return s.behind(durable, found)
	}
	return s.checkWritten(found)
}

func (s *Store) corrupt(msg string, err error) error {
	return openError(s.config.Dir, msg, err)
}

// Close closes the store. It waits for a Load and for
// open snapshots, and refuses new ones.
func (s *Store) Close() error {
	s.lockLoading()
	defer s.loading.Unlock()
	s.mu.Lock()
	if s.stopped {
		s.mu.Unlock()
		return ErrClosed
	}
	s.stopped = true
	errs := []error{s.finishWriting()}
	s.mu.Unlock()

	d := s.db()
	d.graph.Close()
	d.readers.drain()
	errs = append(errs, s.synced(d.sync()), d.backend.close())
	s.retiring.Wait()
	s.indexing.Wait()
	errs = append(errs, s.retired)
	if s.dir != nil {
		errs = append(errs, s.dir.closeAfter(d.backend.closing))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("closing the store: %w", err)
	}
	return nil
}

// Head returns the newest revision that readers can see.
func (s *Store) Head() Revision { return s.db().newest() }

// Floor returns the oldest revision that can be read.
func (s *Store) Floor() Revision { return s.db().readers.oldest() }

// Sync makes everything durable that was applied.
func (s *Store) Sync() error {
	sn, err := s.Snapshot(0) // keeps the database from being retired
	if err != nil {
		return err
	}
	defer sn.Close()
	if err := s.synced(sn.db.sync()); err != nil {
		return fmt.Errorf("syncing the store: %w", err)
	}
	return nil
}

// Stats are the statistics of a store.
type Stats struct {
	Head, Floor   Revision
	Time          time.Time // of the newest transaction
	Hash          Hash      // of the state at the head
	Relationships int64
	Tuples        int64 // of all namespaces; Relationships and Counts leave them out
	Counts        map[Kind]int64
	Bytes         int64 // size of the database's tables
	Snapshots     int   // open ones
	Cache         CacheStats
	Internals     Internals
	Graph         GraphStats
}

// Stats returns the statistics at the newest revision. It waits for a transaction
// that is being applied.
func (s *Store) Stats() Stats {
	st, dir := s.statsInMemory()
	st.Internals.Memtables = countMemtables(dir) // it reads the disk, for which writes must not wait
	return st
}

// statsInMemory also returns the directory of the database; "" if it has none, or is closed.
func (s *Store) statsInMemory() (st Stats, dir string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st = Stats{
		Head: s.state.head, Floor: s.state.floor, Time: fromMillis(s.state.time), Hash: s.state.hash,
		Relationships: s.state.countIn(""), Tuples: s.state.countIn(allNamespaces), Counts: withoutTuples(s.state.counts),
		Snapshots: int(s.opened.Load()),
	}
	st.Graph, st.Cache = s.db().graphStats()
	if !s.stopped {
		st.Bytes = s.db().backend.size()
		st.Internals = s.db().backend.internals()
		dir = s.db().backend.dir
	}
	return st, dir
}
