package graphindex

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	minCacheBytes   = 16 << 20
	maxCacheBytes   = 64 << 20
	cacheEntryBytes = 512
)

// resultCache holds expensive and repeated results by revision, so no write has to invalidate it. Entries of
// old revisions are never used again however popular they were, so it evicts by recency alone:
// when the young generation is half of the cache, it replaces the old one.
//
// An entry also keeps its compiled schema or model alive, which its size does not include. So while
// there are writes, the young generation replaces the old one after maxAge too.
type resultCache struct {
	maxBytes int64
	maxAge   time.Duration
	recent   [1 << 16]atomic.Uint32 // tags of keys, so that a first request takes no lock

	mu         sync.Mutex
	young, old generation
	counts     CacheStats
}

type generation struct {
	entries  map[cacheKey]cacheEntry
	bytes    int64
	began    time.Time
	revision uint64 // of its first entry
}

type cacheKey struct{ revision, key uint64 }

type cacheEntry struct {
	value any
	bytes int64
}

// CacheStats describes the result cache.
type CacheStats struct {
	Hits, Misses, Evictions uint64
	Bytes                   int64
}

// seen keeps the two latest tags of each slot.
func (c *resultCache) seen(k cacheKey) bool {
	slot := &c.recent[k.key%uint64(len(c.recent))]
	tag := uint16(k.key>>48 + k.revision)
	tags := slot.Load()
	if uint16(tags) == tag || uint16(tags>>16) == tag {
		return true
	}
	slot.Store(tags<<16 | uint32(tag))
	return false
}

func (c *resultCache) get(key cacheKey) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	value := c.find(key)
	if value == nil {
		c.counts.Misses++
	} else {
		c.counts.Hits++
	}
	return value
}

func (c *resultCache) find(key cacheKey) any {
	e, ok := c.young.entries[key]
	if !ok {
		if e, ok = c.old.entries[key]; ok {
			c.insert(key, e)
		}
	}
	return e.value
}

func (c *resultCache) put(key cacheKey, value any, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	bytes += cacheEntryBytes
	if bytes <= c.maxBytes/2 {
		c.insert(key, cacheEntry{value, bytes})
	}
}

func (c *resultCache) insert(key cacheKey, e cacheEntry) {
	c.young.remove(key)
	c.old.remove(key)
	aged := key.revision != c.young.revision && time.Since(c.young.began) >= c.maxAge
	if c.young.entries == nil || aged || c.young.bytes+e.bytes > c.maxBytes/2 {
		c.counts.Evictions += uint64(len(c.old.entries))
		c.old = c.young
		c.young = generation{entries: map[cacheKey]cacheEntry{}, began: time.Now(), revision: key.revision}
	}
	c.young.entries[key] = e
	c.young.bytes += e.bytes
}

func (g *generation) remove(key cacheKey) {
	g.bytes -= g.entries[key].bytes
	delete(g.entries, key)
}

func (c *resultCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.young = generation{}
	c.old = generation{}
}

func (c *resultCache) stats() CacheStats {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.counts
	s.Bytes = c.young.bytes + c.old.bytes
	return s
}
