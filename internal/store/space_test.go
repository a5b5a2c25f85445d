package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

// TestWritable checks that a lack of inodes counts as a lack of space.
func TestWritable(t *testing.T) {
	for _, test := range []struct {
		disk syscall.Statfs_t
		want uint64
		says string
	}{
		{syscall.Statfs_t{Bsize: 4096, Bavail: 1 << 20, Files: 1 << 20, Ffree: 1 << 19}, 4 << 30, ""},
		{syscall.Statfs_t{Bsize: 4096, Bavail: 1 << 20, Files: 1 << 20, Ffree: 22}, 44 << 20, "22 inodes free, and 128 must"},
		{syscall.Statfs_t{Bsize: 4096, Bavail: 1 << 20, Files: 1 << 20}, 0, "0 inodes free, and 128 must"},
		{syscall.Statfs_t{Bsize: 4096, Bavail: 1 << 20}, 4 << 30, ""}, // as Btrfs reports it
		{syscall.Statfs_t{Bsize: 4096, Bavail: 256, Files: 1 << 20, Ffree: 22}, 1 << 20, "1 MiB free, and 256 MiB must"},
	} {
		if got := writable(&test.disk); got != test.want {
			t.Errorf("%d bytes can be written to %+v, not %d", got, test.disk, test.want)
		}
		if test.want >= DefaultMinFree {
			continue
		}
		err := &DiskFullError{Free: test.want, Need: DefaultMinFree, Inodes: fewInodes(&test.disk, DefaultMinFree)}
		if !strings.Contains(err.Error(), test.says) {
			t.Errorf("%+v: %v; want %q", test.disk, err, test.says)
		}
	}
}

// TestNoRoom fills a disk suddenly. Afterwards nothing may be written, neither by
// transactions nor by compactions nor while the store closes. Everything that was
// acknowledged must be there when the disk has space again.
func TestNoRoom(t *testing.T) {
	for _, test := range []struct {
		name   string
		left   uint64
		closes bool // without an error
	}{
		{"nothing left", 0, false},
		{"enough left to close", 4 << 20, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			const size = 1 << 30
			var free atomic.Uint64
			free.Store(size)
			c := Config{Dir: t.TempDir(), MinFree: 64 << 20, memTable: smallMemTable}
			c.Disk = func(string) (uint64, uint64, error) { return free.Load(), size, nil }
			s := openAt(t, c, nil)
			text := testSchema
			applyAt(t, s, 1, &Transaction{Schema: &text})
			applyAt(t, s, 2, &Transaction{Updates: updates(t, Create, "document:a#viewer@user:anne")})

			free.Store(test.left)
			var full *NoRoomError
			tx := &Transaction{Time: testTime, Updates: updates(t, Create, "document:b#viewer@user:anne")}
			if _, err := s.Apply(3, tx); !errors.As(err, &full) || IsRefusal(err) {
				t.Errorf("a transaction: %v", err)
			}
			if err := s.db().backend.watch.BeginTable(0, true); !errors.As(err, &full) {
				t.Errorf("a table of a compaction: %v", err)
			}
			err := s.Close()
			if closed := s.db().backend.db.IsClosed(); !errors.As(err, &full) || closed != test.closes {
				t.Errorf("closing: %v; the database was closed: %t, want %t", err, closed, test.closes)
			}

			free.Store(size)
			dir := t.TempDir() // for this process has not ended
			if err := os.CopyFS(dir, os.DirFS(c.Dir)); err != nil {
				t.Fatal(err)
			}
			c.Dir = dir
			if rev, err := openAt(t, c, nil).Written(); rev != 2 || err != nil {
				t.Errorf("revision 2 was acknowledged, and there is %d, %v", rev, err)
			}
		})
	}
}

// With the default sizes, a flush takes more than deletes leave above an eighth of MinFree.
func TestWritesContinueDuringFlush(t *testing.T) {
	var free uint64
	b := &backend{dir: t.TempDir(), config: &Config{MinFree: DefaultMinFree}}
	b.config.Disk = func(string) (uint64, uint64, error) { return free, 1 << 30, nil }
	const afterFlush = DefaultMinFree/deletingNeeds - memTableSize*9/8
	for i, step := range []struct {
		free uint64
		runs bool
	}{{afterFlush, false}, {afterFlush, true}, {1 << 20, false}} {
		must(t, os.WriteFile(filepath.Join(b.dir, fmt.Sprint(i, ".mem")), nil, 0o600))
		free = step.free
		if err := b.requireSpace(); (err == nil) != step.runs {
			t.Errorf("with %d memory tables and %d bytes free: %v", i+1, free, err)
		}
	}
}

// TestRoomyDisks: only plenty of room is remembered, and only for a moment.
func TestRoomyDisks(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		const needed = 100
		var free uint64
		disks := roomyDisks{needed: needed, ask: func(string) (uint64, uint64, error) { return free, 2 * plenty, nil }}
		for i, step := range []struct {
			age        time.Duration // of what is remembered
			free, want uint64
		}{
			{0, needed + plenty, needed + plenty},
			{0, 1, 1},
			{0, 2 * plenty, 2 * plenty},
			{roomyFor - 1, 1, 2 * plenty},
			{roomyFor, 1, 1},
		} {
			if known, ok := disks.known.Load("dir"); ok { // the test's clock stands still
				known.(*roomyDisk).asked = time.Now().Add(-step.age)
			}
			free = step.free
			if got, _, err := disks.space("dir"); got != step.want || err != nil {
				t.Errorf("step %d: %d bytes free, %v; want %d", i, got, err, step.want)
			}
		}
	})
}
