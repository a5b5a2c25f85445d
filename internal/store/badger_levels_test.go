package store

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestWideLevels(t *testing.T) {
	c := &Config{MinFree: 1, memTable: smallMemTable, Thresholds: thresholds.Default()}
	var freed atomic.Uint64
	c.Disk = func(string) (free, total uint64, _ error) { return 2 + freed.Load(), 1 << 40, nil }
	b, err := openWith(withWideLevels(backendOptions(t.TempDir(), c.memTable)).WithBaseLevelSize(2*c.memTable), c)
	must(t, err)
	defer func() { must(t, b.close()) }()
	random := rand.New(rand.NewPCG(1, 1))
	var rev Revision
	write := func() {
		entries := make([]entry, 50)
		for i := range entries {
			entries[i] = entry{key: binary.BigEndian.AppendUint64([]byte{tableForward}, random.Uint64()), value: make([]byte, 2000)}
		}
		rev++
		must(t, b.load(rev, entries))
	}
	s := &Store{config: *c, dir: &directory{}}
	s.current.Store(&database{backend: b})
	growing := &Transaction{Updates: updates(t, Touch, "document:a#viewer@user:a")}
	must(t, s.CheckSpace(growing))
	b.beginLargeWrite(c.memTable, time.Now()) // however slow the machine is
	for range 85 {
		write()
	}
	testenv.Eventually(t, "writes leave room for the next compaction", func() bool {
		return errors.As(s.CheckSpace(growing), new(*DiskFullError))
	})
	must(t, s.CheckSpace(&Transaction{Updates: updates(t, Delete, "document:a#viewer@user:a")}))

	b.endLargeWrite(time.Now())
	b.endBulkMode()
	testenv.Eventually(t, "the compaction waits for disk space", func() bool { return b.room.state().awaited > 0 })
	freed.Store(1 << 30)
	testenv.Eventually(t, "level 0 is compacted after an import", func() bool { return b.topLevels().tables < servingTables })

	b.beginLargeWrite(c.memTable, time.Now())
	b.endBulkMode()
	if b.db.Opts().NumLevelZeroTables != bulkTables {
		t.Fatal("bulk mode ends during a large write")
	}
	for range 330 {
		write()
	}
	testenv.Eventually(t, "level 0 is compacted", func() bool { return b.topLevels().tables < bulkTables })
	paced := &backend{db: b.db, watch: b.watch, wideLevels: true, config: &Config{}} // level 0 has no room
	must(t, paced.pace(16*c.memTable))
	if top := b.topLevels(); top.excess > 0 {
		t.Errorf("a write went ahead of the compactions: %+v", top)
	}
}

func TestBulkModeFollowsTheWriteRate(t *testing.T) {
	c := &Config{MinFree: 1, memTable: smallMemTable, Thresholds: thresholds.Default()}
	c.Disk = func(string) (free, total uint64, _ error) { return 1 << 40, 1 << 40, nil }
	b, err := openWith(withWideLevels(backendOptions(t.TempDir(), c.memTable)), c)
	must(t, err)
	defer func() { must(t, b.close()) }()
	now := time.Now()
	write := func(pause time.Duration) (bulk bool) {
		now = now.Add(pause)
		b.beginLargeWrite(c.memTable/100, now)
		defer b.endLargeWrite(now)
		return b.bulk.levelZeroLimit() == bulkTables
	}
	b.endBulkMode()
	for range 100 {
		if write(time.Second) {
			t.Fatal("occasional large writes start bulk mode")
		}
	}
	for range 100 {
		write(time.Second / 10)
	}
	if !write(0) {
		t.Fatal("an import does not start bulk mode")
	}
	testenv.Eventually(t, "bulk mode ends despite occasional large writes", func() bool {
		time.Sleep(time.Second / 2)
		return !write(time.Second)
	})
}
