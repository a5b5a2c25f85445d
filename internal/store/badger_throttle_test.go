package store

import (
	"encoding/binary"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/store/internal/badgerguard"
	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestThrottleEndsBesideUrgentWork(t *testing.T) {
	c := &Config{MinFree: 1, memTable: smallMemTable, Thresholds: thresholds.Default()}
	var used atomic.Uint64
	c.Disk = func(string) (free, total uint64, _ error) { return 1<<30 - used.Load(), 1 << 30, nil }
	b, err := openWith(withWideLevels(backendOptions(t.TempDir(), c.memTable)), c)
	must(t, err)
	defer func() { must(t, b.close()) }()
	expect := func(state string, urgent bool) {
		t.Helper()
		if b.compactionsUrgent() != urgent {
			t.Fatalf("%s: urgent is %t", state, !urgent)
		}
	}
	var rev Revision
	writeUntil := func(tables int) {
		for b.topLevels().tables < tables {
			rev++
			key := binary.BigEndian.AppendUint64([]byte{tableForward}, uint64(rev%7))
			must(t, b.apply(rev, []entry{{key: binary.BigEndian.AppendUint64(key, uint64(rev)), value: make([]byte, 30_000)}}))
		}
	}
	b.beginLargeWrite(c.memTable, time.Now())
	expect("during an import", true)
	b.endLargeWrite(time.Now())
	b.endBulkMode()
	b.bulk.timer.Stop()
	writeUntil(1)
	expect("while serving", false)
	used.Store(1<<30 - 2)
	expect("with a full disk", true)
	used.Store(0)

	badgerguard.SetLevelZeroTables(b.db, bulkTables)
	writeUntil(urgentTables)
	expect("behind the writes", true)
	badgerguard.SetLevelZeroTables(b.db, servingTables)
	testenv.Eventually(t, "level 0 is compacted without delay", func() bool { return b.topLevels().tables < servingTables })
	expect("after catching up", false)
	b.bulk.close()
	expect("while closing", true)
}
