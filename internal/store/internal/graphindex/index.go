// Package graphindex keeps the graph of a store up to date: it applies each revision, merges or
// rebuilds the base in the background (refresh.go), keeps it in files (file.go, checkpoint.go), and
// hands out views (source.go), also of old revisions (rewind.go, changed_rows.go).
//
// # Invariants
//
//   - The graph is disposable. No failure here reaches a write or a read: readers that get no
//     view use the database.
//   - Apply or ApplySeries is called for every revision, in order, before readers can see it.
//   - The versions are contiguous and end at the head. If a revision cannot be applied, all
//     are dropped.
//   - A file is used only if its checksum is right, and the store's record of its revision has its
//     state hash. The hash covers all relationships, so it also rejects other histories.
//   - A base stays mapped until its last version and reader have released it.
package graphindex

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
)

// Store is the source of truth.
type Store interface {
	// Scan keeps a revision readable until done is called.
	Scan(ctx context.Context, revision uint64) (scan graph.Scan, done func(), err error)
	// Changes yields the changes of the revisions in (after, to] in batches, or with undo their inverses.
	// It fails if one is missing, or their records exceed maxBytes.
	Changes(after, to uint64, undo bool, maxBytes int64) iter.Seq2[[]graph.Change, error]
	// Recorded reports whether the store has written a revision with this state.
	Recorded(graph.Stamp) bool
	// CheckSpace fails if the disk's remaining space is reserved for the database.
	CheckSpace() error
}

// Config configures an Index.
type Config struct {
	Store  Store
	Dir    string // "" keeps the base in memory
	Budget int64  // bytes for the delta; a negative number disables the graph

	// Loading reports whether a large write is in progress. It may be nil, and must not block.
	Loading func() bool

	Logger *slog.Logger // nil logs nothing

	Thresholds *thresholds.Set   // nil for the default
	Step       func(step string) // called during a refresh; for tests
}

const (
	minBudget = 16 << 20

	// Views of recent revisions are kept up to this many changes. Others are derived on demand.
	maxVersionChanges = 4096

	// Start does not wait for a larger build.
	maxStartRelationships = 100_000

	changeBytes = 192 // estimates a change in the delta or the backlog

	// applyBytes estimates what applying a change allocates if both its objects are new: the
	// change itself, two ids, and the growth of the symbol tables.
	applyBytes = 1024
)

var (
	errBacklog   = errors.New("writes arrive faster than the graph can be merged within --cache-size")
	errDiverged  = errors.New("the log does not lead to the state of the graph file")
	errNotLoaded = errors.New("the graph is being built")
)

// Index is the graph of one database. It is safe for concurrent use.
type Index struct {
	config  Config
	cache   resultCache
	views   viewCache
	changed changedRows // written under writing

	ctx        context.Context
	cancel     context.CancelFunc
	background sync.WaitGroup
	wake       chan struct{}
	requests   chan chan<- error // see Merge

	// Locks are taken in this order.
	refreshing sync.Mutex
	rewinding  sync.Mutex

	writing  sync.Mutex // guards the fields up to mu
	head     graph.Stamp
	backlog  *backlog // nil unless a refresh runs
	schedule schedule
	replay   replay
	usage    usage
	service  service

	mu       sync.Mutex // changes to versions also need writing
	versions []*version
	last     atomic.Pointer[version] // of versions, for readers of the head; nil if there is none
	failure  error                   // why there is no graph, or why the last refresh failed

	deferrable atomic.Bool // the running refresh; see prioritize
	viewed     atomic.Bool // a reader got a view since the last write; a check of unknown objects counts no hit

	diagnosing    sync.Mutex
	nextDiagnosis time.Time // guarded by diagnosing

	hits, misses, merges, builds, failures atomic.Uint64
}

// version is the view of the revisions from one up to that of the next version.
type version struct {
	from    uint64
	view    *graph.View
	file    *file
	series  *series // may be nil; has the revisions before from that were applied with it
	rewound bool    // it was derived from a later one
	changes int     // once published, including those of all earlier versions
}

// New returns an index without a graph. The caller must call Close.
func New(c Config) *Index {
	if c.Budget >= 0 {
		c.Budget = max(c.Budget, minBudget)
	}
	c.Thresholds = cmp.Or(c.Thresholds, thresholds.Default())
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	x := &Index{config: c, wake: make(chan struct{}, 1), requests: make(chan chan<- error)}
	x.cache.maxBytes = min(max(c.Budget/4, minCacheBytes), maxCacheBytes)
	x.cache.maxAge = c.Thresholds.ResultAge
	x.views.maxBytes = x.cache.maxBytes / 2
	if x.Enabled() {
		x.changed.seed = maphash.MakeSeed()
		x.changed.slots = make([]atomic.Uint64, min(1+c.Budget/budgetPerRowSlot, maxRowSlots))
	}
	x.ctx, x.cancel = context.WithCancel(context.Background())
	return x
}

// Enabled reports whether the index needs to be told of changes.
func (x *Index) Enabled() bool { return x.config.Budget > 0 }

// Start loads the graph of the store's head, or begins to build it. It precedes the first Apply.
func (x *Index) Start(head graph.Stamp, relationships int64) {
	if !x.Enabled() {
		return
	}
	x.writing.Lock()
	x.head = head
	x.changed.advance(head.Revision, false)
	x.schedule.refreshed = time.Now()
	x.schedule.written = time.Now()
	var v *version
	f := x.load()
	if f != nil {
		x.replay.after = f.start.Revision
		x.replay.bytes = int64(head.Revision-min(head.Revision, f.start.Revision)) * changeBytes
		v = x.catchUp(x.ctx, f, head.Revision, x.config.Thresholds.StartBytes)
	} else if relationships == 0 {
		v = &version{from: head.Revision, view: graph.Empty(), file: newFile(new(graph.Base))}
	}
	x.drop(errNotLoaded)
	if v != nil {
		x.publish(v)
		x.setFailure(nil)
	}
	x.writing.Unlock()

	ready := make(chan struct{})
	x.background.Go(func() {
		if v == nil {
			_ = x.refresh(f) // Stats reports the failure, and run retries
		}
		close(ready)
		x.run()
	})
	if relationships <= maxStartRelationships {
		select {
		case <-ready: // a small store starts with its graph
		case <-time.After(quietPeriod):
		}
	}
}

// Close stops the background work. Open sources keep their views.
func (x *Index) Close() {
	x.cancel()
	x.background.Wait()
	x.writing.Lock()
	defer x.writing.Unlock()
	x.drop(x.ctx.Err())
}

// Apply adds a revision with its retention floor and n changes. It may retain what changes returns.
func (x *Index) Apply(at graph.Stamp, floor uint64, n int, changes func() []graph.Change) {
	if !x.Enabled() {
		return
	}
	x.writing.Lock()
	defer x.writing.Unlock()
	defer x.reschedule()
	x.apply([]Step{{At: at, Floor: floor, Changes: n}}, changes)
}

// apply makes at most one version. The caller holds writing.
func (x *Index) apply(steps []Step, changes func() []graph.Change) {
	last := steps[len(steps)-1]
	at := last.At
	n := 0
	for _, step := range steps {
		n += step.Changes
	}
	changes = sync.OnceValue(changes)
	added := n == 0 // changes that the graph does not take may be too many to list
	defer func() { x.changed.advance(at.Revision, added) }()
	before := x.head
	newest := x.newest()
	x.head = at
	x.replay.floor = last.Floor
	x.replay.bytes += int64(len(steps)+n) * changeBytes
	if n > 0 {
		x.schedule.written = time.Now()
		x.backlog.add(n, changes, x.config.Budget/2)
	}
	if x.importContinues(n) {
		x.usage.loading = time.Now()
		x.backlog.abort(errDeferred)
	}
	switch {
	case newest == nil:
	case newest.from > before.Revision: // the log is being replayed up to the file
		x.schedule.written = time.Now()
		if at.Revision >= newest.from && at != newest.file.start {
			x.drop(errDiverged)
		}
	case n == 0:
	case newest.view.DeltaBytes()+int64(n)*applyBytes > x.config.Budget:
		x.drop(errBacklog)
	default:
		var next *version
		if err := graph.Guard(func() { next = newest.successor(steps, changes()) }); err != nil {
			x.discardAll(err)
			return
		}
		next.file.retain()
		x.publish(next)
		x.changed.add(at.Revision, changes())
		added = true
		if x.defers(next) {
			x.deferGraph()
		}
	}
}

// newest returns nil if there is no graph. Without writing or mu, its file may be released at any time.
func (x *Index) newest() *version { return x.last.Load() }

// publish appends a version, which owns a reference to its file. The caller holds writing.
func (x *Index) publish(v *version) {
	if before := x.newest(); before != nil {
		v.changes += before.changes
	}
	x.mu.Lock()
	x.versions = append(x.versions, v)
	x.last.Store(v)
	x.mu.Unlock()
	old := max(len(x.versions)-x.config.Thresholds.GraphVersions, 0)
	for old+1 < len(x.versions) && v.changes-x.versions[old+1].changes > maxVersionChanges {
		old++
	}
	x.trim(old)
}

// trim releases the n oldest versions. The caller holds writing.
func (x *Index) trim(n int) {
	old := x.versions[:n]
	x.mu.Lock()
	x.versions = x.versions[n:]
	if len(x.versions) == 0 {
		x.last.Store(nil)
	}
	x.mu.Unlock()
	for _, v := range old {
		v.file.release()
	}
	clear(old)
}

// drop leaves the index without a graph. The caller holds writing.
func (x *Index) drop(cause error) {
	x.trim(len(x.versions))
	x.setFailure(cause)
}

func (x *Index) setFailure(err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.failure = err
}

// diagnose handles a reader's error from graph.Guard. It discards the base only if that is
// damaged: otherwise one query that meets a programming error would remove the graph for all
// callers, on every node that it reaches.
func (x *Index) diagnose(f *file, cause error) {
	if graph.IsMemoryFault(cause) || f.modified() {
		x.discard(f, cause)
		return
	}
	if !x.diagnosing.TryLock() {
		return
	}
	defer x.diagnosing.Unlock()
	began := time.Now()
	if began.Before(x.nextDiagnosis) {
		return
	}
	var mismatch error
	fault := graph.Guard(func() { mismatch = f.base.CheckSum() })
	if damage := cmp.Or(fault, mismatch); damage != nil {
		x.discard(f, damage)
		return
	}
	// The checksum reads the whole base, so a repeated query must not compute it each time.
	x.nextDiagnosis = time.Now().Add(max(time.Second, 10*time.Since(began)))
	x.config.Logger.Error("a query failed on the intact graph index, and is answered from the database; please report this bug", "error", cause)
}

// discard stops all use of a base, and of everything that may have been derived from it.
func (x *Index) discard(f *file, cause error) {
	if f.damaged.Swap(true) {
		return
	}
	x.writing.Lock()
	defer x.writing.Unlock()
	if x.ctx.Err() == nil { // otherwise the directory may belong to another index
		x.discardAll(cause)
	}
}

// discardAll is drop for a graph that may be wrong. The caller holds writing.
func (x *Index) discardAll(cause error) {
	x.failures.Add(1)
	x.backlog.abort(cause)
	for _, v := range x.versions {
		v.file.damaged.Store(true)
	}
	x.drop(cause)
	x.removeFilesExcept("")
	x.cache.clear()
	x.views.clear()
	x.schedule.failed()
	x.reschedule()
}

// Building reports whether the first graph is being built or loaded. It does not wait for a write.
func (x *Index) Building() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.failure == errNotLoaded
}

// Stats describes an Index.
type Stats struct {
	Ready                    bool
	Failure                  error
	Mapped                   bool
	BaseBytes, DeltaBytes    int64
	Objects                  int
	Hits, Misses             uint64
	Merges, Builds, Failures uint64
	Cache                    CacheStats
}

// Stats returns the statistics, given the store's head.
func (x *Index) Stats(head uint64) Stats {
	s := Stats{
		Hits: x.hits.Load(), Misses: x.misses.Load(), Merges: x.merges.Load(), Builds: x.builds.Load(), Failures: x.failures.Load(),
		Cache: x.cache.stats(),
	}
	s.Cache.Bytes += x.views.size()
	x.mu.Lock()
	defer x.mu.Unlock()
	s.Failure = x.failure
	if v := x.newest(); v != nil {
		s.Ready = v.from <= head
		s.Mapped = v.file.handle != nil
		s.BaseBytes = v.file.base.Size()
		s.DeltaBytes = v.view.DeltaBytes()
		s.Objects = v.view.Len()
	}
	return s
}
