package store

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/internal/store/internal/badgerguard"
)

const (
	// bulkLinger is the pause between large writes that ends bulk mode.
	bulkLinger = 3 * time.Second

	// bulkTableTime is the time within which large writes must fill a memory table to sustain
	// bulk mode. Slower ones cause few compactions anyway.
	bulkTableTime = 30 * time.Second
)

// bulkMode lets level 0 grow to bulkTables during imports, which saves compactions.
// Otherwise it is compacted at servingTables, because a scan seeks in each of its tables.
//
// It is a leaky bucket: large writes add credit by their size, and the time between them uses it
// up. The mode begins when the credit reaches bulkLinger, and ends when none is left.
//
// A database opens in bulk mode, since it may have been closed in it. The mode ends only when the
// base level has no excess (see pace).
type bulkMode struct {
	serving atomic.Bool  // the mode has ended; written under mu
	writers atomic.Int32 // large writes in progress; written under mu

	mu     sync.Mutex
	timer  *time.Timer // calls endBulkMode; nil without wide levels, and after closing
	credit time.Duration
	idle   time.Time // when the last large write ended
}

// levelZeroLimit returns the number of tables at which level 0 is compacted.
func (m *bulkMode) levelZeroLimit() int {
	if m.serving.Load() {
		return servingTables
	}
	return bulkTables
}

func (m *bulkMode) writing() bool { return m.writers.Load() > 0 }

func (m *bulkMode) closed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.timer == nil
}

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

// beginLargeWrite is followed by endLargeWrite.
func (b *backend) beginLargeWrite(size int64, now time.Time) {
	m := &b.bulk
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.writers.Add(1) == 1 {
		m.credit -= min(now.Sub(m.idle), m.credit)
	}
	if m.timer == nil {
		return
	}
	tables := float64(size) / float64(b.config.memTable)
	m.credit = min(m.credit+time.Duration(tables*float64(bulkTableTime)), bulkLinger)
	if m.credit == bulkLinger {
		m.serving.Store(false)
		badgerguard.SetLevelZeroTables(b.db, bulkTables)
	}
}

func (b *backend) endLargeWrite(now time.Time) {
	m := &b.bulk
	m.mu.Lock()
	defer m.mu.Unlock()
	m.writers.Add(-1)
	m.idle = now
	if m.timer != nil {
		m.timer.Reset(m.credit)
	}
}

func (b *backend) endBulkMode() {
	b.bulk.mu.Lock()
	defer b.bulk.mu.Unlock()
	if b.bulk.timer == nil || b.bulk.writing() || b.fault() != nil {
		return
	}
	top := b.topLevels()
	if top.tables >= servingTables && top.excess > 0 {
		b.bulk.timer.Reset(bulkLinger)
		return
	}
	b.bulk.serving.Store(true)
	badgerguard.SetLevelZeroTables(b.db, servingTables)
}
