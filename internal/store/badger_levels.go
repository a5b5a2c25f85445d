package store

import (
	"cmp"
	"time"

	"github.com/dgraph-io/badger/v4"
)

// Each compaction of level 0 rewrites the whole base level, and moving data to the next level
// costs the ratio of their sizes. With random ids, Badger's default levels therefore rewrite each
// key many times. These sizes are in memory tables.
const (
	bulkTables      = 28 // in level 0; see bulkMode
	servingTables   = 5  // likewise
	baseLevelTables = 16

	// spareTables are accepted while level 0 is being compacted. Badger would merge four in memory.
	spareTables = 3

	// queuedTables may be full, but not yet in level 0.
	queuedTables = 2

	// unreservedTables of compaction output fit in the default MinFree, beside what deletes need and
	// the memory tables that are not in level 0 yet.
	unreservedTables = 4
)

// withWideLevels returns options that trade temporary disk space for fewer compactions.
func withWideLevels(o badger.Options) badger.Options {
	// Moving a table also rewrites the two that its ends overlap, so those must not be larger.
	o.TableSizeMultiplier = 1
	return o.WithNumLevelZeroTables(bulkTables).
		WithNumLevelZeroTablesStall(bulkTables + spareTables).
		WithBaseLevelSize(baseLevelTables * o.MemTableSize).
		WithBaseTableSize(o.MemTableSize / 4)
}

// topLevels describes level 0, and the base level into which it is compacted.
type topLevels struct {
	tables int   // in level 0
	bytes  int64 // of both levels
	excess int64 // bytes that compactions must move out of the base level

	tableBytes uint64 // the size of the largest tables that compactions write
	totalBytes uint64 // of all levels
}

func (b *backend) topLevels() topLevels {
	levels := b.db.Levels()
	top := topLevels{tables: levels[0].NumTables, bytes: levels[0].Size}
	top.tableBytes = uint64(levels[len(levels)-1].TargetFileSize)
	for i, level := range levels {
		top.totalBytes += uint64(level.Size)
		if !level.IsBaseLevel {
			continue
		}
		top.bytes += level.Size
		if i < len(levels)-1 {
			top.excess = max(level.Size-level.TargetSize, 0)
		}
	}
	return top
}

// compactionPoll is half of the interval at which Badger starts compactions.
const compactionPoll = 25 * time.Millisecond

// pace delays a large write, so that the base level has no excess when level 0 is full. Otherwise
// Badger would merge level 0 into one table, which it builds in memory, keep that memory, and
// then stall all writes. A write waits for at most twice its own size to be moved.
func (b *backend) pace(size int64) error {
	if !b.wideLevels {
		return nil
	}
	top := b.topLevels()
	if top.tables >= bulkTables {
		return b.awaitLevelZero(size)
	}
	b.levelZeroFull.Store(nil)
	goal := top.excess - 2*size
	room := int64(bulkTables-queuedTables-top.tables) * b.config.memTable
	return b.waitWhile(func(next topLevels) bool {
		goal += max(next.excess-top.excess, 0) // level 0 was compacted
		top = next
		return top.excess > max(goal, room, 0)
	})
}

// awaitLevelZero spreads the spare tables over a compaction of unknown length, so that revocations
// do not wait for all of it. A write waits for its share of the time that this has taken so far.
func (b *backend) awaitLevelZero(size int64) error {
	began := time.Now()
	since := &began
	if !b.levelZeroFull.CompareAndSwap(nil, since) {
		since = cmp.Or(b.levelZeroFull.Load(), since)
	}
	delay := began.Sub(*since).Seconds() * float64(size) / float64(b.config.memTable)
	return b.waitWhile(func(top topLevels) bool {
		return top.tables >= bulkTables && time.Since(began).Seconds() < delay
	})
}

func (b *backend) waitWhile(behind func(topLevels) bool) error {
	for behind(b.topLevels()) {
		select {
		case <-time.After(compactionPoll):
		case <-b.watch.Broken():
			return b.fault()
		}
	}
	return nil
}
