package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/pemba-authz/pemba/internal/store/internal/badgerguard"
	"github.com/pemba-authz/pemba/internal/store/internal/fileio"
)

// Leftovers are removed once the directory is accepted, and before the space is measured. Only if
// the verification lacks space are some removed earlier.
const (
	// unverifiedFile, in the directory of a database, keeps a doubt whose evidence was removed.
	unverifiedFile = "UNVERIFIED"

	// smallFiles is room for the manifest, the journals of the log and the like.
	smallFiles = 4 << 20
)

func (d *directory) unverifiedPath() string {
	return filepath.Join(d.database(d.identity), unverifiedFile)
}

func (d *directory) markUnverified() error {
	if err := os.WriteFile(d.unverifiedPath(), nil, 0o600); err != nil {
		return describe(d.path, err)
	}
	return fileio.Sync(d.database(d.identity))
}

// discardUnverified removes a table and records the doubt in one step, which needs no space.
func (d *directory) discardUnverified(table string) error {
	if err := os.Rename(table, d.unverifiedPath()); err != nil {
		return describe(d.path, err)
	}
	if err := fileio.Sync(d.database(d.identity)); err != nil {
		return err
	}
	return os.Truncate(d.unverifiedPath(), 0)
}

func (s *Store) lacks(bytes uint64) bool {
	_, full := errors.AsType[*DiskFullError](s.checkSpace(bytes))
	return full
}

// makeRoom removes leftovers of a database that is not verified yet, the least valuable first,
// until need bytes are free.
func (s *Store) makeRoom(found *survey, need uint64) error {
	steps := []func() error{func() error { return s.removeDisposable(found) }}
	if !found.suspect {
		steps = append(steps, s.dir.dropOthers)
		for _, table := range found.files.Unlisted {
			steps = append(steps, func() error { return s.dir.discardUnverified(table.Path) })
		}
		steps = append(steps, s.dir.emptyAside)
	}
	for _, step := range append(steps, s.dir.dropGraph) {
		if !s.lacks(need) {
			break
		}
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// removeDisposable removes what cannot be the only copy of any data.
func (s *Store) removeDisposable(found *survey) error {
	if s.config.RemoveLeftovers != nil {
		if err := s.config.RemoveLeftovers(); err != nil {
			return describe(s.dir.path, err)
		}
	}
	if found.files == nil {
		return s.dir.removeAll(s.dir.database(s.dir.identity))
	}
	return s.dir.removeAll(found.files.Disposable...)
}

// removeLeftovers removes all leftovers of an accepted directory, and checks that the start fits.
func (s *Store) removeLeftovers(found *survey) error {
	paths := []string{filepath.Join(s.dir.path, asideDir)}
	if found.files != nil {
		for _, table := range found.files.Unlisted {
			paths = append(paths, table.Path)
		}
	}
	if err := errors.Join(s.removeDisposable(found), s.dir.removeAll(paths...), s.dir.dropOthers()); err != nil {
		return err
	}
	// Each write-ahead log becomes a table of about its size, and is removed before the next.
	largest, _ := found.logBytes()
	need := min(largest+largest/8+smallFiles, s.config.MinFree/deletingNeeds)
	if s.lacks(max(need, s.config.MinFree/RunningNeeds)) {
		if err := s.dir.dropGraph(); err != nil {
			return err
		}
	}
	if found.files == nil { // a new node must also write its first revisions
		need = s.config.MinFree / deletingNeeds
	}
	if err := s.checkSpace(need); err != nil {
		return fmt.Errorf("free disk space first: %w", err)
	}
	return nil
}

func (d *directory) removeAll(paths ...string) error {
	for _, path := range paths {
		if err := os.RemoveAll(path); err != nil {
			return describe(d.path, err)
		}
	}
	return nil
}

// dropGraph removes the finished graph file too, because only the index can tell it from the others.
func (d *directory) dropGraph() error { return d.removeAll(filepath.Join(d.path, graphDir)) }

// unused reports whether the first start ended before the database could store anything.
func (d *directory) unused() (bool, error) {
	if d.identity.name != databaseDir { // a loaded database was complete before it became the current one
		return false, nil
	}
	files, err := os.ReadDir(d.database(d.identity))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, describe(d.path, err)
	}
	return !slices.ContainsFunc(files, mayHoldData), nil
}

// mayHoldData is false for an empty log, and for the files that Badger creates before its first.
func mayHoldData(f fs.DirEntry) bool {
	if kind := "*" + filepath.Ext(f.Name()); kind == walPattern || kind == valueLogPattern {
		info, err := f.Info()
		return err != nil || info.Size() > 0
	}
	return !slices.Contains([]string{
		lockFile, badgerguard.Manifest, badgerguard.Manifest + "-REWRITE", badger.KeyRegistryFileName, badger.KeyRegistryRewriteFileName, "DISCARD",
	}, f.Name())
}

// flushTimeout only matters if Badger cannot remove a log.
const flushTimeout = time.Minute

// flushLogs turns the write-ahead logs into tables before the database is used, in two cases. Badger
// ends the process if a log that was written under another memory limit does not fit into a memory
// table. And on a full disk, the first writes need the space that the logs occupy.
func (s *Store) flushLogs(dir string) error {
	c := &s.config
	logs, err := filesMatching(dir, walPattern)
	if err != nil || len(logs) == 0 {
		return err
	}
	tooLarge := c.MemoryLimit > 0 && c.memTable < memTableSize && slices.ContainsFunc(logs, func(name string) bool {
		info, err := os.Stat(name)
		return err != nil || info.Size() != 2*c.memTable
	})
	if !tooLarge && !s.lacks(c.MinFree) {
		return nil
	}
	b, err := openWithoutCompactions(dir, c)
	if err != nil {
		return err
	}
	for began := time.Now(); countMemtables(dir) > 1 && b.fault() == nil && time.Since(began) < flushTimeout; {
		time.Sleep(compactionPoll)
	}
	return b.close()
}
