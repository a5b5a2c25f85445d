package store

import (
	"errors"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/pb"

	"github.com/pemba-authz/pemba/internal/lib/cpushare"
	"github.com/pemba-authz/pemba/internal/store/internal/badgerguard"
	"github.com/pemba-authz/pemba/internal/store/internal/fileio"
)

// backend is all that the rest of the package uses of Badger: apply at a revision,
// view at a revision, set the floor, make durable. Another storage engine that
// keeps versions could replace it.
type backend struct {
	db    *badger.DB
	dir   string             // empty in memory
	watch *badgerguard.Watch // nil in memory

	config *Config // of the store

	recovered    Revision    // the newest version that the start found; see withoutStored
	replayHasGap atomic.Bool // withoutStored has found an entry missing

	retired atomic.Bool // another database has replaced it

	closing chan struct{} // nil unless close has returned early; closed once the files are unused

	levelZeroTables, stallTables int // the options with which it was opened

	wideLevels    bool
	room          compactionRoom
	bulk          bulkMode
	levelZeroFull atomic.Pointer[time.Time] // since when; see awaitLevelZero

	records   recordIndexes
	overflows overflows
	empty     emptyRanges
	steps     atomic.Int64 // versions that scans have stepped over
}

// entry is one key to write.
type entry struct {
	key, value []byte
	mark       byte // Badger's user byte
	remove     bool
}

func (e *entry) size() int64 { return int64(len(e.key) + len(e.value) + entryOverhead) }

// Badger counts for each entry its key, its value, two bytes, and ten for the
// version. A transaction also has an entry that ends it.
const (
	entryOverhead   = 12
	commitOverhead  = 128
	commitEntries   = 2
	memTableSize    = 32 << 20 // 15 % of it is the limit of a transaction: 4.8 MiB, 52,000 keys
	valueLogSize    = 16 << 20 // no value is large enough to be stored there
	valueThreshold  = 64 << 10
	walPattern      = "*.mem"
	valueLogPattern = "*.vlog"
)

// tableInOneBuffer is the size of a table that Badger can build in its first buffer, of 4 MiB, even
// from large values, which take up to 3.5 times their size there. Each further buffer is twice as
// large as the last, and Badger keeps the buffers of eight tables for reuse.
const tableInOneBuffer = 1088 << 10

// memTableWithin returns the size of a memory table under a memory limit.
func memTableWithin(limit int64) int64 {
	size := min(max(limit/memTableShare, minMemTable), memTableSize)
	if size < 7*tableInOneBuffer { // a third buffer would take most of such a limit
		return min(size, 3*tableInOneBuffer)
	}
	return size
}

// openBackend opens the database of a directory, or one in memory for "".
func openBackend(dir string, c *Config) (*backend, error) {
	return openWith(servingOptions(dir, c), c)
}

// surveyed is the checksum mode of a database whose tables a start has just verified.
const surveyed = options.NoVerification

// openWithoutCompactions opens a surveyed database, whatever the size of its write-ahead logs.
func openWithoutCompactions(dir string, c *Config) (*backend, error) {
	const neverStall = 1 << 20
	o := backendOptions(dir, memTableSize).WithChecksumVerificationMode(surveyed)
	return openWith(o.WithNumCompactors(0).WithNumLevelZeroTablesStall(neverStall), c)
}

func servingOptions(dir string, c *Config) badger.Options {
	o := backendOptions(dir, c.memTable)
	if c.MemoryLimit > 0 && c.memTable <= memTableSize/4 {
		// Compactions hold over a dozen buffers of twice the size of a table, which otherwise
		// doubles with each level.
		o.TableSizeMultiplier = 1
	}
	if c.MemoryLimit > 0 && c.memTable <= 3*tableInOneBuffer {
		o.BaseTableSize = tableInOneBuffer
	}
	if tables := c.Thresholds.LevelZeroTables; tables > 0 {
		o.NumLevelZeroTables = tables
	} else if dir != "" && c.memTable == memTableSize {
		o = withWideLevels(o)
	}
	return o
}

func openWith(o badger.Options, c *Config) (*backend, error) {
	b := &backend{dir: o.Dir, config: c, wideLevels: o.NumLevelZeroTables == bulkTables}
	b.levelZeroTables = o.NumLevelZeroTables
	b.stallTables = o.NumLevelZeroTablesStall
	b.room.admitted = map[int]*admission{}
	b.room.waiting = map[int]uint64{}
	b.overflows.since = map[string]Revision{}
	b.empty.minKeys = max(c.Thresholds.EmptyRangeKeys, 1)
	if o.InMemory || o.ReadOnly {
		var err error
		b.db, err = badger.OpenManaged(o)
		return b, err
	}
	// When Badger opens, it queues the write-ahead logs that it finds. With more
	// logs than memory tables it would wait for a compaction, which waits for the
	// watch.
	logs, err := filesMatching(o.Dir, walPattern)
	if err != nil {
		return nil, err
	}
	b.watch = badgerguard.NewWatch(o.Dir, c.Failed, b.requireSpace, func(err error) error { return &StorageError{Op: "writing", Err: err} })
	b.watch.Built = (&cpushare.Pacer{Capped: true, Urgent: b.compactionsUrgent}).PauseAfter
	b.watch.Admit = b.awaitRoom
	b.watch.Ended = b.room.ended
	o = o.WithLogger(b.watch).WithNumMemtables(max(o.NumMemtables, len(logs)))
	opened := make(chan error, 1)
	go func() {
		var err error
		b.db, err = badger.OpenManaged(o)
		opened <- err
	}()
	select {
	case err = <-opened:
	case <-b.watch.Broken(): // Badger waits for a compaction that will never end
		return nil, b.fault()
	}
	if err != nil {
		return nil, err
	}
	if err := b.watch.Open(b.db); err != nil {
		b.watch.Fail(err)
		return nil, err
	}
	if b.wideLevels {
		b.openBulkMode()
	}
	return b, b.loadOverflows()
}

// fault returns why the database can no longer be used, nil if it can.
func (b *backend) fault() error {
	if b.watch == nil {
		return nil
	}
	return b.watch.Fault()
}

func backendOptions(dir string, memTable int64) badger.Options {
	return badger.DefaultOptions(dir).
		WithInMemory(dir == "").
		WithLogger(nil).
		WithMetricsEnabled(false).
		WithDetectConflicts(false). // otherwise committed transactions stay in memory, and replaying a log runs out of it
		WithNumVersionsToKeep(1).   // below the discard timestamp; all versions above it are kept
		WithMemTableSize(memTable).
		WithNumMemtables(2).
		WithNumCompactors(badgerguard.Compactors).
		WithCompression(options.None).
		WithBlockCacheSize(0).
		WithIndexCacheSize(0).
		WithChecksumVerificationMode(options.OnTableRead). // otherwise a damaged table returns wrong data or panics
		WithValueLogFileSize(valueLogSize).
		WithValueThreshold(valueThreshold)
}

// close closes the database. After a fault it leaves the files as they are, as if
// the process had been killed, because Badger must not write or remove anything
// then. While a compaction waits for room, closing continues in the background.
func (b *backend) close() error {
	b.bulk.close()
	if b.watch == nil {
		return b.db.Close()
	}
	if err := b.watch.Check(); err != nil {
		return err
	}
	if err := b.roomToClose(); err != nil {
		return err
	}
	b.watch.Closing()
	closed := make(chan error, 1)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		closed <- errors.Join(b.db.Close(), b.watch.Closed())
	}()
	for {
		select {
		case err := <-closed:
			return err
		case <-b.watch.Broken():
			return b.fault()
		case <-time.After(roomPoll):
		}
		// Badger cannot cancel a compaction. What was written is durable, so the process may end.
		if room := b.room.state(); room.awaited > 0 && !room.discarded {
			b.closing = ended
			return nil
		}
	}
}

// fits reports whether the entries are within the limits of one atomic write.
func (b *backend) fits(entries []entry) bool {
	size := int64(commitOverhead)
	for i := range entries {
		size += entries[i].size()
	}
	maxEntries := int(b.db.MaxBatchCount()) - commitEntries
	return len(entries) < maxEntries && size < b.db.MaxBatchSize()
}

// apply writes the entries at a revision, all or none. Before it returns, readers
// at that revision may see some of them.
func (b *backend) apply(rev Revision, entries []entry) error {
	entries, err := b.prepare(rev, entries)
	if err != nil {
		return err
	}
	return b.await(b.commit(rev, entries))
}

// await returns the result of a write that was started. If a compaction fails, the
// writes that wait for it never end, so it also watches for a fault.
func (b *backend) await(ended <-chan error) error {
	if b.watch == nil {
		return <-ended
	}
	select {
	case err := <-ended:
		return err
	case <-b.watch.Broken():
		return b.fault()
	}
}

// prepare precedes every write, and returns its entries as they are stored.
func (b *backend) prepare(rev Revision, entries []entry) ([]entry, error) {
	b.empty.beginWrite(rev, entries)
	if err := b.overflowLongHistories(rev, entries); err != nil {
		return nil, err
	}
	return b.withoutStored(rev, b.overflows.route(rev, entries)), nil
}

func failedWrite(err error) <-chan error {
	ended := make(chan error, 1)
	ended <- err
	return ended
}

// commit starts an atomic write of prepared entries.
func (b *backend) commit(rev Revision, entries []entry) <-chan error {
	if len(entries) > 0 {
		if err := b.awaitSpace(); err != nil {
			return failedWrite(err)
		}
	}
	txn := b.db.NewTransactionAt(uint64(rev), true)
	defer txn.Discard()
	all := make([]badger.Entry, len(entries))
	for i := range entries {
		e := &entries[i]
		var err error
		if e.remove {
			err = txn.Delete(e.key)
		} else {
			all[i] = badger.Entry{Key: e.key, Value: e.value}
			err = txn.SetEntry(all[i].WithMeta(e.mark))
		}
		if err != nil {
			return failedWrite(err)
		}
	}
	ended := make(chan error, 1)
	if err := txn.CommitAt(uint64(rev), func(err error) { ended <- err }); err != nil {
		ended <- err
	}
	return ended
}

// startParts is start for entries that may be too many for one atomic write. After
// a crash, only the first of them may be written. Many entries go through a loader: a transaction
// keeps its writes in a map, and in random order they cost a memory table several times as much.
func (b *backend) startParts(rev Revision, entries []entry) <-chan error {
	entries, err := b.prepare(rev, entries)
	if err != nil {
		return failedWrite(err)
	}
	if len(entries) < b.config.Thresholds.LoaderEntries && b.fits(entries) {
		return b.commit(rev, entries)
	}
	ended := make(chan error, 1)
	go func() { ended <- b.load(rev, entries) }()
	return ended
}

// partsAhead is how many parts may wait while one is written.
const partsAhead = 2

func (b *backend) load(rev Revision, entries []entry) error {
	var size int64
	for i := range entries {
		size += entries[i].size()
	}
	b.beginLargeWrite(size, time.Now())
	defer func() { b.endLargeWrite(time.Now()) }()
	if err := b.pace(size); err != nil {
		return err
	}
	loader := b.db.NewKVLoader(partsAhead)
	for part := range slices.Chunk(entries, b.config.Thresholds.LoaderEntries) {
		if err := b.awaitSpace(); err != nil {
			return err
		}
		if err := loadEntries(loader, rev, part); err != nil {
			return err
		}
	}
	return loader.Finish()
}

// loadEntries copies the keys, but the loader keeps the values.
func loadEntries(loader *badger.KVLoader, rev Revision, entries []entry) error {
	for i := range entries {
		e := &entries[i]
		kv := pb.KV{Key: e.key, Value: e.value, UserMeta: []byte{e.mark}, Version: uint64(rev)}
		if e.remove {
			kv.Value = nil
			kv.Meta = []byte{badgerDeleted}
		}
		if err := loader.Set(&kv); err != nil {
			return err
		}
	}
	return nil
}

// setFloor allows Badger to drop versions that no reader at rev or later can see.
func (b *backend) setFloor(rev Revision) { b.db.SetDiscardTs(uint64(rev)) }

// barrier makes everything durable that was applied. Badger itself would only sync
// the newest write-ahead log, and an older one that is not yet a table would be
// lost in a power failure.
func (b *backend) barrier() error {
	if b.dir == "" {
		return nil
	}
	if err := b.watch.Check(); err != nil {
		return err
	}
	for _, pattern := range []string{walPattern, valueLogPattern} {
		names, err := filesMatching(b.dir, pattern)
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := b.sync(name); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
		}
	}
	return b.sync(b.dir)
}

// sync makes a file or directory durable, and reports the time that it takes.
func (b *backend) sync(name string) error {
	if b.config.Syncing != nil {
		defer b.config.Syncing()()
	}
	return fileio.Sync(name)
}

// checkBlocks verifies the checksums of all tables, and calls rest after each block.
func (b *backend) checkBlocks(rest func(read int) error) error {
	return badgerguard.CheckBlocks(b.db, b.dir, rest)
}

// size returns the bytes of the tables. The newest writes are not in a table yet.
func (b *backend) size() int64 {
	var n int64
	for _, level := range b.db.Levels() {
		n += level.Size
	}
	return n
}
