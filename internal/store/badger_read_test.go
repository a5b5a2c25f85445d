package store

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestReadsWithoutMemoryTable keeps Badger from creating its second write-ahead log. Reads
// that reach it afterwards must return the reason: no panic, and no empty result.
func TestReadsWithoutMemoryTable(t *testing.T) {
	dir, err := os.MkdirTemp("", "pemba")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }() // a stopped database is never closed, and may still be writing a table
	s, err := OpenAt(Config{Dir: dir, MinFree: 1, memTable: smallMemTable}, emptyState)
	if err != nil {
		t.Fatal(err)
	}
	b := s.db().backend
	if err := os.Mkdir(filepath.Join(b.dir, "00002.mem"), 0o700); err != nil {
		t.Fatal(err)
	}
	key := []byte("key")
	for rev := Revision(1); err == nil && rev < 1000; rev++ {
		err = b.apply(rev, []entry{{key: key, value: make([]byte, smallMemTable/100)}})
	}
	fault := b.fault()
	if fault == nil || !strings.Contains(fault.Error(), "could not create a write-ahead log") {
		t.Fatalf("the write ended with %v, the database with %v", err, fault)
	}
	v := b.view(1)
	if _, err := v.item(key); !errors.Is(err, fault) {
		t.Errorf("reading a key: %v", err)
	}
	if _, _, err := v.page(key, "", 1); !errors.Is(err, fault) {
		t.Errorf("reading a page: %v", err)
	}
	if _, _, err := v.chain("audit", 1); !errors.Is(err, fault) {
		t.Errorf("reading a chain: %v", err)
	}
}

func TestScanSkipsOldVersions(t *testing.T) {
	s, err := OpenAt(Config{InMemory: true, memTable: smallMemTable}, emptyState)
	must(t, err)
	defer func() { must(t, s.Close()) }()
	b, keys := s.db().backend, []string{"ka", "ka\x00", "ka\x00\x00", "kb", "kc"} // a seek must not miss a direct successor
	want := make([][]string, 100)
	for rev := 1; rev < len(want); rev++ {
		entries := []entry{{key: []byte("l")}}
		for i, key := range keys {
			e := entry{key: []byte(key), remove: rev>>i&1 == 1}
			if !e.remove {
				e.value = []byte{byte(rev)}
				want[rev] = append(want[rev], key+string(e.value))
			}
			entries = append(entries, e)
		}
		must(t, b.apply(Revision(rev), entries))
	}
	for rev := range want {
		all, err := b.view(Revision(rev)).scan([]byte("k"))
		must(t, err)
		var got []string
		for all.seek(nil); all.valid(); all.next() {
			value, err := all.value()
			must(t, err)
			got = append(got, string(all.key())+string(value))
		}
		all.close()
		if !slices.Equal(got, want[rev]) || all.steps > len(keys)*2*keysBeforeSeek { // later and earlier versions
			t.Errorf("revision %d: %q in %d steps, want %q", rev, got, all.steps, want[rev])
		}
	}
}
