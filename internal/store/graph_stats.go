package store

import "strings"

// GraphStats describes the graph index.
type GraphStats struct {
	Enabled bool
	Ready   bool   // reads of the head use it
	Problem string // why it is not ready, or why its last merge failed; "" if neither

	BaseBytes, DeltaBytes int64
	Mapped                bool // the base is a file

	Merges, Builds uint64 // started
	Failures       uint64 // of merges and builds, and bases that proved damaged
}

// CacheStats counts events since the database was opened. Hits and misses of open
// snapshots are added when these are closed.
type CacheStats struct {
	Hits, Misses    uint64 // reads that the graph served, and that the database served
	Evictions       uint64 // from the result cache
	Entries         int    // objects in the graph
	Bytes, MaxBytes uint64 // of the graph's delta and the result cache
	Answers         AnswerStats
}

// AnswerStats counts events of the result cache, which holds expensive checks and lookups.
type AnswerStats struct {
	Hits, Misses uint64
	Evictions    uint64
	Bytes        uint64
}

// GraphStats returns Stats().Graph at less cost. It waits for a write that is being applied.
func (s *Store) GraphStats() GraphStats {
	s.mu.Lock()
	defer s.mu.Unlock()
	g, _ := s.db().graphStats()
	return g
}

// BuildingGraph reports whether the first graph index since a start or a load is being built. It
// does not wait for a write.
func (s *Store) BuildingGraph() bool { return s.db().graph.Building() }

func (d *database) graphStats() (GraphStats, CacheStats) {
	if !d.graph.Enabled() {
		return GraphStats{}, CacheStats{}
	}
	s := d.graph.Stats(d.head.Load())
	g := GraphStats{
		Enabled: true, Ready: s.Ready, BaseBytes: s.BaseBytes, DeltaBytes: s.DeltaBytes, Mapped: s.Mapped,
		Merges: s.Merges, Builds: s.Builds, Failures: s.Failures,
	}
	if s.Failure != nil {
		g.Problem, _, _ = strings.Cut(s.Failure.Error(), "\n")
	} else if !s.Ready {
		g.Problem = "the log is being replayed"
	}
	return g, CacheStats{
		Hits: s.Hits, Misses: s.Misses, Evictions: s.Cache.Evictions, Entries: s.Objects,
		Bytes: uint64(s.DeltaBytes + s.Cache.Bytes), MaxBytes: uint64(d.store.config.CacheBytes),
		Answers: AnswerStats{Hits: s.Cache.Hits, Misses: s.Cache.Misses, Evictions: s.Cache.Evictions, Bytes: uint64(s.Cache.Bytes)},
	}
}
