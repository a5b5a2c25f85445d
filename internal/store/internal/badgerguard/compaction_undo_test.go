package badgerguard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/table"
)

// compacted returns a directory in the state after a crash directly after a
// compaction, before the result was verified. It still has the tables that the
// compaction read, whose numbers are also returned.
func compacted(t *testing.T) (dir string, read []uint64) {
	t.Helper()
	from := t.TempDir()
	w := withTables(t, from)
	w.mu.Lock()
	h, err := w.hold() // keeps the tables from being released
	w.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range w.db.Tables() {
		read = append(read, x.ID)
	}
	if err := w.db.Flatten(1); err != nil {
		t.Fatal(err)
	}
	if err := w.Check(); err != nil {
		t.Fatal(err)
	}
	dir = t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.release(h); err != nil {
		t.Fatal(err)
	}
	left := listed(t, dir)
	if len(read) != 2 || len(left) != 1 {
		t.Fatalf("tables %v were compacted to %v; want two to one", read, left)
	}
	return dir, read
}

const testKeys = 400

func testKey(i int) []byte { return fmt.Appendf(nil, "key%04d", i) }

func testOptions(dir string) badger.Options {
	return badger.DefaultOptions(dir).WithLogger(nil).WithNumCompactors(Compactors).
		WithMemTableSize(1 << 20).WithValueThreshold(1 << 10).WithValueLogFileSize(1 << 20).WithCompression(options.None).WithBlockCacheSize(0)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// withTables returns the watch of a database with overlapping tables in two levels, which
// Flatten merges.
func withTables(t *testing.T, dir string) *Watch {
	t.Helper()
	for half := range 2 {
		db, err := badger.OpenManaged(testOptions(dir).WithCompactL0OnClose(half == 0))
		must(t, err)
		tx := db.NewTransactionAt(1, true)
		for i := half; i < testKeys; i += 2 {
			must(t, tx.Set(testKey(i), nil))
		}
		must(t, tx.CommitAt(1, nil))
		must(t, db.Close())
	}
	// A compaction that the watch stops never returns, so only a panic ends the test.
	w := NewWatch(dir, func(err error) { panic(err) }, func() error { return nil }, func(err error) error { return err })
	db, err := badger.OpenManaged(testOptions(dir).WithLogger(w))
	must(t, err)
	must(t, w.Open(db))
	t.Cleanup(func() {
		w.Closing()
		must(t, errors.Join(db.Close(), w.Closed()))
	})
	return w
}

// verify checks that a database is intact and has all keys of withTables.
func verify(t *testing.T, dir string) {
	t.Helper()
	db, err := badger.OpenManaged(testOptions(dir))
	must(t, err)
	defer func() { must(t, db.Close()) }()
	must(t, CheckBlocks(db, dir, func(int) error { return nil }))
	tx := db.NewTransactionAt(1, false)
	defer tx.Discard()
	for i := range testKeys {
		if _, err := tx.Get(testKey(i)); err != nil {
			t.Fatalf("%s: %v", testKey(i), err)
		}
	}
}

// listed returns the numbers of the tables in a directory.
func listed(t *testing.T, db string) []uint64 {
	t.Helper()
	list, err := openTableList(db, filepath.Join(db, Manifest))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = list.close() }()
	if _, err := list.next(); err != nil {
		t.Fatal(err)
	}
	return slices.Sorted(maps.Keys(list.tables))
}

// replaceList does what Badger does after ten thousand removed tables: it replaces
// the list of changes by a list of all tables. The old file keeps its name.
func replaceList(t *testing.T, db string) {
	t.Helper()
	name := filepath.Join(db, Manifest)
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	last := listHeader
	for at := last; at < len(text); at += listFrame + int(binary.BigEndian.Uint32(text[at:])) {
		last = at
	}
	list, err := openTableList(db, name)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = list.close() }()
	changes, err := list.next()
	if err != nil || !changes[len(changes)-1].compaction() {
		t.Fatalf("%v; the newest change is %+v", err, changes[len(changes)-1])
	}
	if err := writeList(db, list.tables); err != nil {
		t.Fatal(err)
	}
	all, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, slices.Delete(all, listHeader, listHeader+listFrame), 0o600); err != nil { // Badger's begins at once
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(db, keptList)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(db, keptList), text[:last], 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestUndoCompactions checks that a compaction whose result was not verified is
// undone when the store is opened, whether it lost data or not. This requires that
// all the tables that it read still exist.
func TestUndoCompactions(t *testing.T) {
	for _, test := range []struct {
		name   string
		change func(t *testing.T, db string, read []uint64)
		back   bool
	}{
		{"untouched", func(*testing.T, string, []uint64) {}, true},
		{"list replaced", func(t *testing.T, db string, _ []uint64) { replaceList(t, db) }, true},
		{"a table removed", func(t *testing.T, db string, read []uint64) {
			if err := os.Truncate(filepath.Join(db, table.IDToFilename(read[0])), 0); err != nil {
				t.Fatal(err)
			}
		}, false},
		{"a table copied", func(t *testing.T, db string, read []uint64) {
			name := table.IDToFilename(read[0])
			if err := os.Mkdir(filepath.Join(db, keptTables), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.Rename(filepath.Join(db, name), filepath.Join(db, keptTables, name)); err != nil {
				t.Fatal(err)
			}
		}, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			db, read := compacted(t)
			test.change(t, db, read)
			before := listed(t, db)
			survey, err := TakeSurvey(db, func(_, _ []byte) {})
			must(t, err)
			if test.back && (len(survey.Unlisted) > 0 || len(survey.Disposable) == 0) {
				t.Errorf("unlisted are %v, and disposable %v", survey.Unlisted, survey.Disposable)
			}
			for _, path := range survey.Disposable {
				must(t, os.Remove(path))
			}
			survey, err = TakeSurvey(db, func(_, _ []byte) {}) // as after a crash at this point
			must(t, err)
			must(t, survey.Repair())
			after := listed(t, db)
			for _, id := range read {
				if slices.Contains(after, id) != test.back {
					t.Errorf("tables %v were compacted to %v, and then there are %v", read, before, after)
				}
			}
			verify(t, db)
		})
	}
}

// TestWatchHears checks that Badger reports its compactions in the way that the
// watch expects. If this fails with a new version of Badger, that version can lose
// data: see Watch.
func TestWatchHears(t *testing.T) {
	w := withTables(t, t.TempDir())
	before := listed(t, w.dir)
	if err := w.db.Flatten(1); err != nil {
		t.Fatal(err)
	}
	if err := w.Check(); err != nil {
		t.Fatal(err)
	}
	if after := listed(t, w.dir); slices.Equal(after, before) {
		t.Fatalf("nothing was compacted: the tables were %v and are %v", before, after)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.running)+len(w.unaudited)+len(w.holds) > 0 {
		t.Errorf("%d compactions are not done, %d changes not judged, %d holds not released", len(w.running), len(w.unaudited), len(w.holds))
	}
}
