package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/internal/store/internal/badgerguard"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// smallTables configures a store whose new databases have tables of 512 KiB.
func smallTables(dir string) Config {
	return Config{Dir: dir, MinFree: 1, CacheBytes: -1, MemoryLimit: 64 << 20, memTable: smallMemTable}
}

// severalTables returns a state and a dump that fills several such tables.
func severalTables(t *testing.T) (state, dump []byte) {
	s := open(t, Config{InMemory: true, CacheBytes: -1})
	apply(t, s, &Transaction{Schema: new(testSchema)})
	apply(t, s, large(t, 15_000))
	return dumpOf(t, s)
}

func newTestBulk(t *testing.T, dir string) *bulk {
	c := smallTables(t.TempDir())
	must(t, c.validate())
	c.upgrade = new(formatUpgrade)
	w, err := newBulk(dir, &c)
	must(t, err)
	return w
}

// randomVersions have histories that cross the size of a table, removals, marks and the largest values.
func randomVersions(random *rand.Rand) (all []version) {
	for i := range 40 {
		key := documentKey(fmt.Sprintf("k%03d", i))
		for rev := Revision(1 + random.IntN(30)); rev > 0; rev-- {
			e := entry{key: key, remove: random.IntN(4) == 0}
			if !e.remove {
				size := []int{0, 1, 100, 5000, maxValue}[random.IntN(5)]
				e.value = bytes.Repeat([]byte{byte(rev)}, size)
				e.mark = byte(random.IntN(3))
			}
			all = append(all, version{e, rev})
		}
	}
	return all
}

func TestBulkKeepsEveryVersion(t *testing.T) {
	want := randomVersions(rand.New(rand.NewPCG(testenv.Seed(t), 0)))
	for _, mayOverflow := range []bool{false, true} {
		for _, dir := range []string{"", filepath.Join(t.TempDir(), databaseDir)} {
			w := newTestBulk(t, dir)
			w.mayOverflow = mayOverflow
			for _, v := range want {
				v.value = bytes.Clone(v.value)
				must(t, w.add(&v))
				clear(v.value) // callers reuse it
			}
			b, err := w.finish()
			must(t, err)
			var got []version
			must(t, b.view(^Revision(0)).versions(func() Revision { return 0 }, func(v *version) error {
				got = append(got, version{entry{bytes.Clone(v.key), bytes.Clone(v.value), v.mark, v.remove}, v.rev})
				return nil
			}))
			if !slices.EqualFunc(got, want, sameVersion) {
				t.Errorf("in %q: the %d versions differ from the %d that were added", dir, len(got), len(want))
			}
			if overflowed := len(b.overflows.all()) > 0; overflowed != mayOverflow {
				t.Errorf("in %q: keys have overflowed: %t, want %t", dir, overflowed, mayOverflow)
			}
			if dir != "" {
				checkNewTables(t, b)
			}
			must(t, b.close())
		}
	}
}

func sameVersion(a, b version) bool {
	return bytes.Equal(a.key, b.key) && bytes.Equal(a.value, b.value) && a.mark == b.mark && a.remove == b.remove && a.rev == b.rev
}

func checkNewTables(t *testing.T, b *backend) {
	t.Helper()
	must(t, b.checkBlocks(func(int) error { return nil }))
	tables := b.db.Tables()
	if len(tables) < 3 {
		t.Errorf("only %d tables", len(tables))
	}
	lastKeys := map[string]uint64{}
	withoutVersion := func(key []byte) string { return string(key[:len(key)-8]) }
	for _, table := range tables {
		lastKeys[withoutVersion(table.Right)] = table.ID
	}
	for _, table := range tables {
		if other, found := lastKeys[withoutVersion(table.Left)]; found && other != table.ID {
			t.Errorf("tables %d and %d share the key %q", other, table.ID, table.Left)
		}
		if table.Level != b.db.Opts().MaxLevels-1 || table.BloomFilterSize == 0 {
			t.Errorf("table %d is in level %d, with a filter of %d bytes", table.ID, table.Level, table.BloomFilterSize)
		}
	}
}

func TestBulkRefusesDisorder(t *testing.T) {
	for _, next := range []version{{entry{key: documentKey("a")}, 9}, {entry{key: documentKey("b")}, 5}, {entry{key: documentKey("b")}, 6}} {
		w := newTestBulk(t, filepath.Join(t.TempDir(), databaseDir))
		must(t, w.add(&version{entry{key: documentKey("b")}, 5}))
		if w.cancel(w.add(&next)) == nil {
			t.Errorf("version %d of %s was accepted", next.rev, next.key)
		}
	}
}

func TestLoadWithoutTables(t *testing.T) {
	c := smallTables(t.TempDir())
	s, _, _ := beforeLoad(t, c)
	state, dump := dumpOf(t, open(t, Config{InMemory: true, memTable: smallMemTable}))
	must(t, s.Load(t.Context(), state, bytes.NewReader(dump)))
	s = reopen(t, s, c)
	if s.Head() != 0 || count(t, s) != 0 {
		t.Errorf("%+v", s.Stats())
	}
}

// TestCrashAmongTables opens what a crash leaves at each step of writing a database.
func TestCrashAmongTables(t *testing.T) {
	state, dump := severalTables(t)
	c := smallTables(t.TempDir())
	s, _, _ := beforeLoad(t, c)
	before := s.State()
	loaded := t.TempDir()
	s.step = func(step string) {
		if step == "loaded" {
			must(t, os.CopyFS(loaded, os.DirFS(c.Dir)))
		}
	}
	must(t, s.Load(t.Context(), state, bytes.NewReader(dump)))
	name := s.db().identity.name
	shut(t, s)
	tables, err := filesMatching(filepath.Join(loaded, name), tablePattern)
	must(t, err)
	if len(tables) < 3 {
		t.Fatalf("only %d tables", len(tables))
	}

	crash := func() {
		t.Helper()
		c.Dir = t.TempDir()
		must(t, os.CopyFS(c.Dir, os.DirFS(loaded)))
		s := openAt(t, c, before)
		if _, err := os.Stat(filepath.Join(c.Dir, name)); !errors.Is(err, fs.ErrNotExist) || count(t, s) != 1 {
			t.Errorf("%d relationships; the leftover: %v", count(t, s), err)
		}
		shut(t, s)
	}
	// The steps are taken back, beginning with the files that Badger adds when it opens the database.
	files, err := filesMatching(filepath.Join(loaded, name), "*")
	must(t, err)
	manifest := filepath.Join(loaded, name, badgerguard.Manifest)
	for _, file := range files {
		if file != manifest && !slices.Contains(tables, file) {
			must(t, os.Remove(file))
		}
	}
	crash()
	must(t, os.Rename(manifest, manifest+".tmp"))
	crash()
	for _, file := range slices.Backward(append(tables, manifest+".tmp")) {
		must(t, os.Truncate(file, 10))
		crash()
		must(t, os.Remove(file))
		crash()
	}
}

// TestLoadEndsAmongTables cuts off a dump while tables are being written.
func TestLoadEndsAmongTables(t *testing.T) {
	state, dump := severalTables(t)
	s, _, _ := beforeLoad(t, smallTables(t.TempDir()))
	for part := range int64(5) {
		err := s.Load(t.Context(), state, io.LimitReader(bytes.NewReader(dump), part*int64(len(dump))/5))
		names, listErr := s.dir.databases()
		if !errors.As(err, new(*DumpError)) || listErr != nil || len(names) != 1 {
			t.Errorf("after %d fifths: %v; there are %q, %v", part, err, names, listErr)
		}
	}
	must(t, s.Load(t.Context(), state, bytes.NewReader(dump)))
	shut(t, s)
}
