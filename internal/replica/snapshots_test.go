package replica

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestLeftoverSnapshots(t *testing.T) {
	dir := t.TempDir()
	for _, file := range []string{
		"2-9-1000/state.bin", // was being removed
		"2-10-2000/meta.json", "2-10-2000/state.bin",
		"2-11-3000/state.bin",     // damaged
		"2-12-4000.tmp/meta.json", // was being written
		"notes/state.bin",
	} {
		name := filepath.Join(dir, file)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := removeLeftovers(dir); err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var left []string
	for _, e := range entries {
		left = append(left, e.Name())
	}
	if want := []string{"2-10-2000", "2-11-3000", "notes"}; !slices.Equal(left, want) {
		t.Errorf("left %q, want %q", left, want)
	}
}
