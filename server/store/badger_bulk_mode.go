package store

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/server/store/internal/badgerguard"
)

// bulkLinger is the pause between large writes that ends bulk mode.
const bulkLinger = 3 * time.Second

// bulkMode lets level 0 grow to bulkTables while large writes arrive, which saves compactions.
// Otherwise it is compacted at servingTables, because a scan seeks in each of its tables.
//
// A database opens in bulk mode, since it may have been closed in it. The mode ends only when the
// base level has no excess (see pace), and the disk has room for the compaction that follows.
type bulkMode struct {
	serving atomic.Bool  // the mode has ended; written under mu
	writers atomic.Int32 // large writes in progress; written under mu

	mu    sync.Mutex
	timer *time.Timer // calls endBulkMode; nil without wide levels, and after closing
}

// levelZeroLimit returns the number of tables at which level 0 is compacted.
func (m *bulkMode) levelZeroLimit() int {
	if m.serving.Load() {
		return servingTables
	}
	return bulkTables
}

func (m *bulkMode) writing() bool { return m.writers.Load() > 0 }

func (m *bulkMode) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.timer != nil {
		m.timer.Stop()
		m.timer = nil
	}
}

func (b *backend) openBulkMode() {
	b.bulk.mu.Lock()
	defer b.bulk.mu.Unlock()
	b.bulk.timer = time.AfterFunc(bulkLinger, b.endBulkMode)
}

// addBulkWriters is called with 1 before a large write, and with -1 after it.
func (b *backend) addBulkWriters(n int32) {
	b.bulk.mu.Lock()
	defer b.bulk.mu.Unlock()
	b.bulk.writers.Add(n)
	if b.bulk.timer == nil {
		return
	}
	b.bulk.timer.Reset(bulkLinger)
	b.bulk.serving.Store(false)
	badgerguard.SetLevelZeroTables(b.db, bulkTables)
}

func (b *backend) endBulkMode() {
	b.bulk.mu.Lock()
	defer b.bulk.mu.Unlock()
	if b.bulk.timer == nil || b.bulk.writing() || b.fault() != nil {
		return
	}
	top := b.topLevels()
	if top.tables >= servingTables && (top.excess > 0 || b.roomFor(b.config.MinFree+b.compactionReserve()) != nil) {
		b.bulk.timer.Reset(bulkLinger)
		return
	}
	b.bulk.serving.Store(true)
	badgerguard.SetLevelZeroTables(b.db, servingTables)
}
