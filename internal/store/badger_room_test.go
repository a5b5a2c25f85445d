package store

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// crampedDisk is a database on a disk that has room for writes, but not for a compaction.
type crampedDisk struct {
	*backend
	store  *Store
	free   atomic.Uint64
	random *rand.Rand
	rev    Revision
	keys   [][]byte
}

func newCrampedDisk(t *testing.T) *crampedDisk {
	d := &crampedDisk{random: rand.New(rand.NewPCG(1, 1))}
	c := &Config{MinFree: 1 << 10, memTable: smallMemTable, Thresholds: thresholds.Default()}
	c.Failed = func(err error) { t.Errorf("the database stopped: %v", err) }
	c.Disk = func(string) (free, total uint64, _ error) { return d.free.Load(), 1 << 40, nil }
	d.free.Store(1 << 20)
	var err error
	d.backend, err = openWith(backendOptions(t.TempDir(), c.memTable).WithNumLevelZeroTables(2).WithNumLevelZeroTablesStall(7), c)
	must(t, err)
	d.store = &Store{config: *c, dir: &directory{}}
	d.store.current.Store(&database{backend: d.backend})
	for d.topLevels().tables < 2 {
		d.write(t)
	}
	testenv.Eventually(t, "the compaction waits", func() bool { return d.room.state().awaited > 0 })
	return d
}

func (d *crampedDisk) write(t *testing.T) {
	entries := make([]entry, 50)
	for i := range entries {
		entries[i] = entry{key: binary.BigEndian.AppendUint64([]byte{tableForward}, d.random.Uint64()), value: make([]byte, 2000)}
	}
	d.rev++
	d.keys = append(d.keys, entries[0].key)
	must(t, d.apply(d.rev, entries))
	// Pending flushes would add tables that the test does not expect.
	testenv.Eventually(t, "the memory table is flushed", func() bool { return countMemtables(d.dir) <= 1 })
}

func (d *crampedDisk) read(t *testing.T) {
	for _, key := range d.keys {
		if _, ok, err := d.view(d.rev).get(key); !ok || err != nil {
			t.Fatalf("%x is lost: %v", key, err)
		}
	}
}

func TestCompactionWaitsForRoom(t *testing.T) {
	d := newCrampedDisk(t)
	if got := d.store.CompactionSpace(); got.Awaited <= d.free.Load() || got.Running {
		t.Errorf("the store reports %+v", got)
	}
	deletes := &Transaction{}
	must(t, d.store.CheckSpace(deletes))
	for d.store.CheckSpace(deletes) == nil {
		if d.topLevels().tables >= d.stallTables {
			t.Fatal("deletes are accepted although level 0 stalls them")
		}
		d.write(t)
	}
	d.free.Store(0)
	d.read(t)
	d.free.Store(1 << 30)
	testenv.Eventually(t, "level 0 is compacted", func() bool { return d.topLevels().tables < 2 })
	must(t, d.store.CheckSpace(deletes))
	d.read(t)
	must(t, d.close())
}

func TestDeletesLeaveRoomForRunningCompaction(t *testing.T) {
	d := newCrampedDisk(t)
	d.room.mu.Lock()
	d.room.admitted[99] = &admission{outstanding: 2 << 20}
	d.room.mu.Unlock()
	if err := d.store.CheckSpace(&Transaction{}); !errors.As(err, new(*DiskFullError)) {
		t.Errorf("a delete: %v", err)
	}
	d.room.discard()
	must(t, d.close())
}

func TestClosingBesideWaitingCompaction(t *testing.T) {
	d := newCrampedDisk(t)
	must(t, d.close())
	d.free.Store(1 << 30)
	<-d.closing
	reopened, err := openWith(backendOptions(d.dir, smallMemTable), d.config)
	must(t, err)
	d.backend = reopened
	d.read(t)
	must(t, d.close())
}

func TestDirectoryStaysLockedWhileClosing(t *testing.T) {
	c := Config{Dir: t.TempDir(), MinFree: 1 << 20}
	open := func() (*Store, error) { return OpenAt(c, emptyState) }
	s, err := open()
	must(t, err)
	closing := make(chan struct{})
	s.db().backend.closing = closing
	must(t, s.Close())
	if _, err := open(); !errors.As(err, new(*DirectoryInUseError)) {
		t.Fatalf("opening during the close: %v", err)
	}
	close(closing)
	testenv.Eventually(t, "the lock is released", func() bool {
		s, err = open()
		return err == nil
	})
	must(t, s.Close())
}

// A replaced database must close, or its files would keep the disk full.
func TestDiscardedDatabaseCloses(t *testing.T) {
	d := newCrampedDisk(t)
	d.room.discard()
	must(t, d.close())
	reopened, err := openWith(backendOptions(d.dir, smallMemTable), &Config{MinFree: 1, Disk: diskOf, Thresholds: thresholds.Default()})
	must(t, err) // it has released its lock
	must(t, reopened.close())
}
