package openfga

import (
	"runtime"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pemba-authz/pemba/internal/lib/bounded"
	"github.com/pemba-authz/pemba/internal/store"
)

// caches hold what calls would otherwise derive from a store's documents each time. An entry may
// be evicted at any moment.
type caches struct {
	stores  bounded.Cache[string, *knownStore]
	digests bounded.Cache[modelKey, digest]
	models  bounded.Cache[digest, compiledModel]
	copies  bounded.Cache[copyKey, compiledModel] // see inStore

	loading      chan struct{} // has an element for each running call of load
	compiled     chan struct{} // wakes keepEvicting
	compilations *atomic.Uint64
}

// The sizes of the caches, unless the memory limit requires less.
const (
	cachedStores     = 100_000
	cachedModelBytes = 256 << 20

	bytesPerStore = 1 << 10 // including the digest of a model
)

// newCaches gives models at most a quarter of the memory limit, and stores a sixteenth. As many
// copies fit as models, because each follower of permission sets needs its copy at every revision.
func newCaches(memoryLimit int64) caches {
	stores := int64(cachedStores)
	modelBytes := int64(cachedModelBytes)
	if memoryLimit > 0 {
		stores = min(stores, max(memoryLimit/16/bytesPerStore, 1))
		modelBytes = min(modelBytes, max(memoryLimit/4, 1))
	}
	return caches{
		stores:       bounded.New[string, *knownStore](int(stores)),
		digests:      bounded.New[modelKey, digest](int(stores)),
		models:       modelCache[digest](modelBytes),
		copies:       modelCache[copyKey](max(modelBytes/copiesPerModel, 1)),
		loading:      make(chan struct{}, runtime.GOMAXPROCS(0)),
		compiled:     make(chan struct{}, 1),
		compilations: new(atomic.Uint64),
	}
}

// modelCache lets a model that is larger than the cache take all of it. Otherwise every call would compile it.
func modelCache[K comparable](bytes int64) bounded.Cache[K, compiledModel] {
	return bounded.Weighted[K](uint64(bytes), func(m compiledModel) uint32 { return min(m.bytes, uint32(bytes)) })
}

// evictDeleted frees the entries of stores that do not exist in snap, and the models that no other
// store has used.
func (c *caches) evictDeleted(snap *store.Snapshot) {
	c.stores.DeleteFunc(func(_ string, known *knownStore) bool {
		return !snap.DocumentUnchanged(known.key, known.seen) // findStore would read it again anyway
	})
	alive := map[space]bool{}
	used := map[digest]bool{}
	usedInStore := map[copyKey]bool{}
	c.digests.DeleteFunc(func(key modelKey, sum digest) bool {
		if _, known := alive[key.space]; !known {
			_, found, err := snap.Document(key.space.alive())
			alive[key.space] = found || err != nil
		}
		if alive[key.space] {
			used[sum] = true
			usedInStore[copyKey{sum, key.space.prefix()}] = true
		}
		return !alive[key.space]
	})
	c.models.DeleteFunc(func(sum digest, _ compiledModel) bool { return !used[sum] })
	c.copies.DeleteFunc(func(key copyKey, _ compiledModel) bool { return !usedInStore[key] })
}

func (c *caches) registerMetrics(r prometheus.Registerer) {
	r.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "pemba_openfga_model_cache_models", Help: "Distinct models of OpenFGA stores that are held in compiled form.",
		}, func() float64 { return float64(c.models.Len()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "pemba_openfga_model_cache_bytes", Help: "Estimated memory of the compiled models of OpenFGA stores.",
		}, func() float64 { return float64(c.models.Weight() + c.copies.Weight()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "pemba_openfga_model_compilations_total", Help: "Compilations of models of OpenFGA stores. If it grows while no models are written, they do not fit the cache.",
		}, func() float64 { return float64(c.compilations.Load()) }),
	)
}
