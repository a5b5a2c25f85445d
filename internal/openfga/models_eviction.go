package openfga

import (
	"context"
	"runtime"
	"runtime/metrics"
	"time"
)

// A model's size is only an estimate: a pattern in a condition can take a hundred times as much. So
// a node that runs low on memory evicts all compiled models, and calls compile those in use again.

// Percentages of the memory limit.
const (
	// The node refuses lists above 75 %, and writes above 90 % (backend.MemoryGate). Models go first.
	evictBeforeLists  = 70
	evictBeforeWrites = 85

	// When something else holds the memory, models still get this much. Otherwise every call would compile one.
	modelReserve = 5
)

const (
	evictionEvery = time.Second // how often the heap is sampled while nothing is compiled
	floorLifetime = time.Minute // models may take the place of what a floor measured
)

// evictor evicts compiled models under memory pressure. It must not be used concurrently.
type evictor struct {
	caches  *caches
	limit   int64        // bytes
	live    func() int64 // the heap after the last garbage collection
	collect func()

	floor    int64 // the smallest heap since the last eviction, which evicting again would not free
	measured time.Time
}

// keepEvicting runs until ctx ends.
func (c *caches) keepEvicting(ctx context.Context, memoryLimit int64) {
	e := evictor{caches: c, limit: memoryLimit, live: liveHeap, collect: runtime.GC}
	tick := time.NewTicker(evictionEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.compiled:
		case <-tick.C:
		}
		e.relieve(time.Now())
	}
}

// relieve evicts the models if the heap is above the threshold.
func (e *evictor) relieve(now time.Time) {
	live := e.live()
	e.floor = min(e.floor, live)
	if now.Sub(e.measured) > floorLifetime {
		e.floor = 0
	}
	if live <= e.threshold() {
		return
	}
	if e.caches.models.Len()+e.caches.copies.Len() > 0 {
		e.caches.models.Clear()
		e.caches.copies.Clear()
		e.collect() // until then, the node would refuse calls by the old size
	}
	e.floor = e.live()
	e.measured = now
}

// threshold returns the size of the heap above which an eviction may prevent refusals.
func (e *evictor) threshold() int64 {
	percent := e.limit / 100
	level := evictBeforeLists * percent
	if e.floor > level {
		level = evictBeforeWrites * percent
	}
	return max(level, e.floor+modelReserve*percent)
}

func liveHeap() int64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
