package pgsource

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

func TestSpoolOverflowsToFile(t *testing.T) {
	var s spool
	defer s.close()
	const lines = 2500
	for i := range lines {
		s.add(fmt.Sprintf("%1000d", i))
	}
	for range 2 {
		n := 0
		err := s.each(func(line string) error {
			if line != fmt.Sprintf("%1000d", n) {
				return fmt.Errorf("unexpected line %q", line)
			}
			n++
			return nil
		})
		if err != nil || n != lines || s.list.InMemory() {
			t.Fatalf("read %d lines, in memory %v: %v", n, s.list.InMemory(), err)
		}
	}
}

func TestSpoolReportsUnusableDirectory(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	t.Setenv("TMPDIR", missing)
	t.Setenv("TMP", missing)
	s := spool{memory: 10}
	defer s.close()
	s.add("longer than the memory")
	s.add("short")
	err := s.each(func(line string) error { return fmt.Errorf("unexpected line %q", line) })
	if err == nil || !strings.Contains(err.Error(), "needs space in TMPDIR") {
		t.Errorf("got %v, want advice on TMPDIR", err)
	}
}
