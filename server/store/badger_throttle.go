package store

import (
	"sync"
	"time"
)

const (
	// throttleFactor is the time between two tables of compactions, relative to building one.
	throttleFactor = 3

	// maxBuildTime keeps a suspended process from counting as a slow compaction.
	maxBuildTime = time.Second

	// urgentTables in level 0 show that throttled compactions do not keep up with the writes.
	urgentTables = servingTables + 2
)

// throttle spreads the tables of all compactions over time. Badger builds up to five at once for
// each, which occupies every core of a small node for seconds, while checks queue up.
type throttle struct {
	mu   sync.Mutex
	next time.Time // when the last waiting compaction continues
}

// reserve returns when a compaction that has just built a table may continue.
func (t *throttle) reserve(now time.Time, took time.Duration) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	took = min(took, maxBuildTime)
	if began := now.Add(-took); t.next.Before(began) {
		t.next = began
	}
	t.next = t.next.Add(throttleFactor * took)
	return t.next
}

func (t *throttle) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.next = time.Time{}
}

// throttleCompaction is called by a compaction for each table that it has built.
func (b *backend) throttleCompaction(took time.Duration) {
	until := b.throttle.reserve(time.Now(), took)
	for time.Now().Before(until) {
		if b.compactionsUrgent() {
			b.throttle.reset()
			return
		}
		time.Sleep(min(time.Until(until), 2*compactionPoll))
	}
}

// compactionsUrgent reports whether a delay could stall writes or closing, or let writes take the
// disk space that a running compaction needs. Only wide levels leave room for a delay.
func (b *backend) compactionsUrgent() bool {
	if !b.bulk.serving.Load() || b.bulk.closed() {
		return true
	}
	top := b.topLevels()
	return top.tables >= urgentTables || b.roomFor(b.config.MinFree+uint64(top.bytes)) != nil
}
