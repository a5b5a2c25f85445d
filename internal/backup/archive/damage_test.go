package archive

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestDamagedDataDisplacesNoBackup(t *testing.T) {
	data := t.TempDir()
	h := startOn(t, t.TempDir(), 1, data)
	h.propose(store.Transaction{Updates: []store.Update{h.change(store.Touch, "doc:plans#viewer@user:leaver")}})
	good := h.step()
	must(t, h.replica.StartCompaction()) // which writes tables
	testenv.Eventually(t, "the compaction ends", func() bool { return h.replica.Compaction().Runs > 0 })

	tables, err := filepath.Glob(filepath.Join(data, "db-*", "*.sst"))
	must(t, err)
	for _, name := range tables {
		contents, err := os.ReadFile(name)
		must(t, err)
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		must(t, err)
		_, err = f.WriteAt(bytes.ReplaceAll(contents, []byte("leaver"), []byte("leaves")), 0)
		must(t, errors.Join(err, f.Close()))
	}
	files := func() []string {
		names, err := filepath.Glob(filepath.Join(h.dir, h.timeline(), "*", "*"))
		must(t, err)
		return names
	}
	before := files()
	h.ahead = 100 * time.Hour
	if err := h.maintain(t.Context()); !errors.As(err, new(*store.CorruptError)) || h.replica.Damaged() == nil {
		t.Errorf("a full backup: %v; the node: %v", err, h.replica.Damaged())
	}
	if after := files(); len(before) == 0 || !slices.Equal(before, after) {
		t.Errorf("the location had %q, and has %q", before, after)
	}
	h.restores(Target{}, good)
}
