package openfga

import (
	"github.com/pemba-authz/pemba/server/bounded"
	"github.com/pemba-authz/pemba/server/store"
)

// caches hold what calls would otherwise derive from a store's documents each time. An entry may
// be evicted at any moment.
type caches struct {
	stores bounded.Cache[string, *knownStore]
	models bounded.Cache[modelKey, compiledModel]
	quiet  bounded.Cache[changesQuery, position] // how far the changes after a position are all of other types
}

// The sizes of the caches, unless the memory limit requires less.
const (
	cachedStores     = 100_000
	cachedModelBytes = 256 << 20
	cachedPolls      = 10_000

	bytesPerStore = 1 << 10
)

// newCaches gives models at most a quarter of the memory limit, and stores a sixteenth.
func newCaches(memoryLimit int64) caches {
	stores := int64(cachedStores)
	modelBytes := int64(cachedModelBytes)
	if memoryLimit > 0 {
		stores = min(stores, max(memoryLimit/16/bytesPerStore, 1))
		modelBytes = min(modelBytes, max(memoryLimit/4, 1))
	}
	// A model that is larger than the cache takes all of it. Otherwise every call would compile it.
	weight := func(m compiledModel) uint32 { return min(m.bytes, uint32(modelBytes)) }
	return caches{
		stores: bounded.New[string, *knownStore](int(stores)),
		models: bounded.Weighted[modelKey](uint64(modelBytes), weight),
		quiet:  bounded.New[changesQuery, position](cachedPolls),
	}
}

// evictDeleted frees the entries of stores that do not exist in snap.
func (c *caches) evictDeleted(snap *store.Snapshot) {
	deleted := func(of space) bool {
		_, alive, err := snap.Document(of.alive())
		return err == nil && !alive
	}
	c.stores.DeleteFunc(func(_ string, known *knownStore) bool {
		return !snap.DocumentUnchanged(known.key, known.seen) // findStore would read it again anyway
	})
	c.models.DeleteFunc(func(key modelKey, _ compiledModel) bool { return deleted(key.space) })
}
