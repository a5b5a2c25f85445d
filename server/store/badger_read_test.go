package store

import (
	"errors"
	"os"
	"path/filepath"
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
	s, err := Open(Config{Dir: dir, MinFree: 1, memTable: smallMemTable})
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
