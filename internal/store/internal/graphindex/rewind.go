package graphindex

import (
	"errors"
	"math"
	"slices"
	"sync"

	"github.com/pemba-authz/pemba/internal/graph"
)

// The view of an old revision is derived by undoing change records, once the snapshot has spent
// about as much on reading the database. So one check does not pay for a long history. A view that
// could not be kept for later requests is not derived.
const (
	rewindBytesPerMiss = 256
	rewindBatch        = 8192 // changes between two pauses
)

var (
	errHistoryUnread  = errors.New("the change records are missing, or not yet worth reading")
	errHistoryTooLong = errors.New("the view of the revision would be too large")
)

// Missed counts reads that the database served.
func (s *Source) Missed(reads int) { s.misses.Add(int64(reads)) }

// Rewound implements graph.Source.
func (s *Source) Rewound() bool {
	v := s.held.Load()
	return v != nil && v.rewound
}

// Rewind implements graph.Source.
func (s *Source) Rewind(pause func() error, maxBytes int64) error {
	x := s.index
	misses := s.misses.Load()
	if later := s.later.Load(); later != nil { // single rows are of no use to the graph evaluator
		misses += later.hits.Load()
	}
	if misses < max(s.rewindAt.Load(), x.config.Thresholds.FirstRewind) || s.held.Load() != nil || s.failed.Load() {
		return nil
	}
	if !x.rewinding.TryLock() {
		return nil
	}
	defer x.rewinding.Unlock()
	s.rewindAt.Store(2 * misses)
	s.acquire()
	if s.held.Load() != nil {
		return nil
	}
	// While a view is derived, each change is in memory twice.
	maxChanges := min(x.views.maxBytes/changeBytes-maxVersionChanges, maxBytes/(2*changeBytes))
	err := s.rewind(pause, min(misses*rewindBytesPerMiss, x.config.Budget/16), maxChanges)
	switch err {
	case errHistoryTooLong:
		s.rewindAt.Store(math.MaxInt64)
		return nil
	case errHistoryUnread:
		return nil
	}
	return err
}

func (s *Source) rewind(pause func() error, maxRecordBytes, maxChanges int64) error {
	x := s.index
	later := x.retainVersion(s.revision)
	if later == nil {
		return nil
	}
	defer later.file.release()
	var undo []graph.Change
	paused := 0
	for changes, err := range x.config.Store.Changes(s.revision, later.from, true, maxRecordBytes) {
		if err != nil {
			return errHistoryUnread
		}
		if int64(len(undo)+len(changes)) > maxChanges {
			return errHistoryTooLong
		}
		undo = append(undo, changes...)
		if len(undo) >= paused+rewindBatch {
			paused = len(undo)
			if err := pause(); err != nil {
				return err
			}
		}
	}
	slices.Reverse(undo)
	v := &version{from: s.revision, view: later.view, file: later.file, rewound: true}
	for batch := range slices.Chunk(undo, rewindBatch) {
		if err := pause(); err != nil {
			return err
		}
		apply := v.view.Apply
		if v.view == later.view { // it is shared
			apply = v.view.Overlay
		}
		if err := graph.Guard(func() { v.view = apply(batch) }); err != nil {
			s.failed.Store(true)
			x.diagnose(v.file, err)
			return nil
		}
	}
	x.views.put(v, int64(len(undo)+maxVersionChanges)*changeBytes)
	v.file.retain()
	s.hold(v)
	return nil
}

// viewCache holds the rewound versions that were used last, without references to their files. It is
// separate from the result cache, so that large views cannot evict the candidates of open cursors.
type viewCache struct {
	maxBytes int64

	mu      sync.Mutex
	entries []cachedView // the most recently used is last
	bytes   int64
}

type cachedView struct {
	*version
	bytes int64
}

// get returns nil if the revision has no version.
func (c *viewCache) get(revision uint64) *version {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.entries, func(e cachedView) bool { return e.from == revision })
	if i < 0 {
		return nil
	}
	found := c.entries[i]
	c.entries = append(slices.Delete(c.entries, i, i+1), found)
	return found.version
}

func (c *viewCache) put(v *version, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes += bytes
	c.entries = slices.DeleteFunc(c.entries, func(e cachedView) bool {
		evict := c.bytes > c.maxBytes || e.from == v.from
		if evict {
			c.bytes -= e.bytes
		}
		return evict
	})
	c.entries = append(c.entries, cachedView{v, bytes})
}

func (c *viewCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries = nil
	c.bytes = 0
}

func (c *viewCache) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}
