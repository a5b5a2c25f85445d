package graphindex

import (
	"math"
	"slices"
	"sync/atomic"

	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
)

// Source is the graph.Source of one snapshot.
type Source struct {
	index    *Index
	revision uint64
	held     atomic.Pointer[version] // nil until there is a view
	closed   version                 // held after Close
	failed   atomic.Bool             // a read of the view failed, so this source no longer offers one
	later    atomic.Pointer[Source]  // serves unchanged rows; nil until ForRow needs it

	hits, misses atomic.Int64
	rewindAt     atomic.Int64 // misses
}

// Open prepares the source of a revision that readers can see. The caller must call Close.
func (s *Source) Open(x *Index, revision uint64) {
	s.index = x
	s.revision = revision
	s.acquire()
}

// Close releases the view.
func (s *Source) Close() {
	if v := s.held.Swap(&s.closed); v != nil && v != &s.closed {
		v.file.release()
	}
	if later := s.later.Load(); later != nil {
		later.Close()
	}
	s.index.hits.Add(uint64(s.hits.Swap(0)))
	s.index.misses.Add(uint64(s.misses.Swap(0)))
}

// View implements graph.Source.
func (s *Source) View() *graph.View {
	v := s.held.Load()
	if v == nil || v == &s.closed || v.file.damaged.Load() || s.failed.Load() {
		return nil
	}
	if viewed := &s.index.viewed; !viewed.Load() { // all cores share it, so it is rarely written
		viewed.Store(true)
	}
	return v.view
}

func (s *Source) acquire() {
	v := s.index.retainVersion(s.revision)
	if v != nil && v.from > s.revision {
		if v.first() <= s.revision {
			s.holdWithin(v)
			return
		}
		v.file.release()
		v = s.index.views.get(s.revision)
		if v != nil && !v.file.retain() {
			return
		}
	}
	if v != nil {
		s.hold(v)
	}
}

// hold takes over a reference to the version's file.
func (s *Source) hold(v *version) {
	if v.file.modified() {
		s.index.discard(v.file, errModified)
	}
	if v.file.damaged.Load() || !s.held.CompareAndSwap(nil, v) {
		v.file.release()
	}
}

// retainVersion returns the version of a revision, or else the oldest; nil if there is none.
func (x *Index) retainVersion(revision uint64) *version {
	if v := x.newest(); v != nil && v.from <= revision && v.file.retain() {
		return v
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for i, v := range slices.Backward(x.versions) {
		if v.first() <= revision || i == 0 {
			v.file.retain()
			return v
		}
	}
	return nil
}

// readsPerStat is how many reads a snapshot makes before it checks its file again.
const readsPerStat = 64

// Count implements graph.Source.
func (s *Source) Count(reads int) {
	if s.hits.Add(int64(reads))%readsPerStat >= int64(reads) {
		return
	}
	if v := s.held.Load(); v != nil && v != &s.closed && v.file.modified() {
		s.index.discard(v.file, errModified)
	}
}

// Read calls read with the view. It reports whether there is one, and it is intact afterwards.
func (s *Source) Read(read func(*graph.View)) bool {
	view := s.View()
	if view == nil {
		return false
	}
	if err := graph.Guard(func() { read(view) }); err != nil {
		s.Discard(err)
	} else if v := s.held.Load(); v != &s.closed && v.file.modified() {
		s.index.discard(v.file, errModified)
	}
	return s.View() == view
}

// Discard implements graph.Source.
func (s *Source) Discard(cause error) {
	v := s.held.Load()
	if v != nil && v != &s.closed && !s.failed.Swap(true) {
		s.index.diagnose(v.file, cause)
	}
}

// Thresholds implements graph.Source.
func (s *Source) Thresholds() *thresholds.Evaluator { return &s.index.config.Thresholds.Evaluator }

// Seen implements graph.Source.
func (s *Source) Seen(key uint64) bool { return s.index.cache.seen(cacheKey{s.revision, key}) }

// Cached implements graph.Source.
func (s *Source) Cached(key uint64) any { return s.index.cache.get(cacheKey{s.revision, key}) }

// Cache implements graph.Source.
func (s *Source) Cache(key uint64, value any, bytes int64) {
	s.put(cacheKey{s.revision, key}, value, bytes)
}

// anyRevision is in the keys of values that all revisions share. No revision has this number.
const anyRevision = math.MaxUint64

// Kept implements graph.Source.
func (s *Source) Kept(key uint64) any { return s.index.cache.get(cacheKey{anyRevision, key}) }

// Keep implements graph.Source.
func (s *Source) Keep(key uint64, value any, bytes int64) {
	s.put(cacheKey{anyRevision, key}, value, bytes)
}

// put drops a value that may come from a damaged view.
func (s *Source) put(key cacheKey, value any, bytes int64) {
	if s.held.Load() == nil || s.View() != nil {
		s.index.cache.put(key, value, bytes)
	}
}

// CacheLimit implements graph.Source.
func (s *Source) CacheLimit() int64 { return s.index.cache.maxBytes/2 - cacheEntryBytes }

// Verify compares the view with the store, and has the graph rebuilt if they differ. It returns
// only errors of the scan.
func (s *Source) Verify(scan graph.Scan) error {
	view := s.View()
	if view == nil {
		return nil
	}
	if err := s.index.read(s.held.Load().file, func() error { return view.Verify(scan) }); s.View() != nil {
		return err
	}
	return nil
}
