package store

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4"

	"github.com/pemba-authz/pemba/server/store/internal/badgerguard"
)

// removeLeftovers removes files without data that a crash has left and Badger would refuse.
func (d *directory) removeLeftovers(durable Revision) error {
	dir := d.database(d.origin)
	files, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var rest []string
	for _, f := range files {
		info, err := f.Info()
		if err != nil {
			return err
		}
		// A log is empty for a moment while it is created or removed.
		if kind := "*" + filepath.Ext(f.Name()); info.Size() > 0 || kind != walPattern && kind != valueLogPattern {
			rest = append(rest, f.Name())
		} else if err := os.Remove(filepath.Join(dir, f.Name())); err != nil {
			return err
		}
	}
	if durable > 0 || d.origin.name != databaseDir || slices.ContainsFunc(rest, mayHoldData) {
		return nil
	}
	for _, name := range rest { // the first start was interrupted
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// mayHoldData is false for the files that Badger creates before its first write-ahead log.
func mayHoldData(name string) bool {
	return !slices.Contains([]string{
		lockFile, badgerguard.Manifest, badgerguard.Manifest + "-REWRITE", badger.KeyRegistryFileName, badger.KeyRegistryRewriteFileName, "DISCARD",
	}, name)
}

// flushOtherLogs turns write-ahead logs into tables if they were written under another memory
// limit. Badger ends the process if a log does not fit into a memory table.
func flushOtherLogs(dir string, c *Config) error {
	if dir == "" || c.MemoryLimit <= 0 || c.memTable >= memTableSize {
		return nil
	}
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if !slices.ContainsFunc(files, func(f fs.DirEntry) bool {
		info, err := f.Info()
		return "*"+filepath.Ext(f.Name()) == walPattern && (err != nil || info.Size() != 2*c.memTable)
	}) {
		return nil
	}
	b, err := openWith(backendOptions(dir, memTableSize), c)
	if err != nil {
		return err
	}
	return b.close()
}
