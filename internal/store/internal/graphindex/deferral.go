package graphindex

import (
	"errors"
	"time"
)

// Keeping a large graph current during an import takes many merges, and memory for the changes
// between them. If nobody reads it meanwhile, one build afterward is cheaper. The graph is given
// up only after it has doubled unread, so that this build is proportional to the import.

var errDeferred = errors.New("the graph was not read during a large import, and is built afterward")

// importPause is the time without large writes after which an import has probably ended.
const importPause = 2 * time.Second

// A base below these sizes is never deferred. A node that has served reads within servicePeriod will
// probably get more, however few they are, so it keeps its graph as long as merges are quick.
const (
	minDeferredIdle    = 4 << 20
	minDeferredServing = bulkDelta
	servicePeriod      = time.Hour
)

// service tells whether the node serves reads. Unlike usage, it outlasts a deferral.
type service struct {
	misses uint64
	until  time.Time // servicePeriod after the write that noticed the last view or miss
}

// minDeferred returns the size of the smallest base that may be deferred. The caller holds writing.
func (x *Index) minDeferred() int64 {
	s := &x.service
	now := time.Now()
	if misses := x.misses.Load(); x.viewed.Swap(false) || misses != s.misses {
		s.misses = misses
		s.until = now.Add(servicePeriod)
	}
	if now.Before(s.until) {
		return minDeferredServing
	}
	return minDeferredIdle
}

// usage follows the reads of the graph.
type usage struct {
	reads    uint64 // hits, or misses while it is deferred
	base     int64  // its size when it was last read or built; 0 if it has to be noted
	deferred bool
	loading  time.Time // when the import was last known to continue
}

// defers reports whether the graph is to be dropped until an import ends. The caller holds writing.
func (x *Index) defers(v *version) bool {
	u := &x.usage
	base := v.file.base.Size()
	if reads := x.hits.Load(); reads != u.reads || u.base == 0 {
		u.reads = reads
		u.base = max(base, 1)
	}
	return base >= max(2*u.base, x.minDeferred()) && v.view.DeltaBytes() > x.maxDelta(base)
}

// deferGraph drops the graph. The caller holds writing.
func (x *Index) deferGraph() {
	x.usage = usage{deferred: true, reads: x.misses.Load(), loading: time.Now()}
	x.backlog.abort(errDeferred)
	x.drop(errDeferred)
	x.views.clear()
	x.removeFilesExcept("") // a start would apply the whole import to it in memory
}

// importContinues reports whether a deferred build must give way to a revision with n changes. Once
// a read has missed the graph, it is built beside the import. The caller holds writing.
func (x *Index) importContinues(n int) bool {
	return x.usage.deferred && n >= x.config.Thresholds.LoaderEntries && x.misses.Load() == x.usage.reads
}

// deferredDue returns when the graph is to be built: after a read has missed it, or after the
// import. A write that waits for compactions is not its end. The caller holds writing.
func (x *Index) deferredDue() time.Time {
	if x.config.Loading != nil && x.config.Loading() && x.misses.Load() == x.usage.reads {
		x.usage.loading = time.Now()
	}
	return x.usage.loading.Add(importPause)
}
