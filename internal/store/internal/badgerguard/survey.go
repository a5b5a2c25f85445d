package badgerguard

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/pemba-authz/pemba/internal/store/internal/fileio"
)

// Survey describes the files of a database that is not open. Badger repairs a database while it
// opens it, by discarding what it cannot read, and panics at some kinds of damage. A survey only
// reads, and tells what would be discarded.
type Survey struct {
	Newest     uint64 // the highest version in a listed table
	TornList   bool   // the manifest ends with an incomplete change
	Logs       []Log  // the write-ahead logs, oldest first
	Unlisted   []Unlisted
	Disposable []string // paths of unfinished tables, and of the output of compactions that are undone

	dir       string
	undo      *undo
	valueLogs []string // paths
	empty     []string // paths of logs without a header, which Badger would refuse
}

// Unlisted is a complete table that the manifest does not know. Either a crash came before it was
// listed, or the manifest has lost its record. A survey sorts them by Newest.
type Unlisted struct {
	Path   string
	Newest uint64 // its highest version
}

// TakeSurvey verifies all checksums of a database, and changes no file. It calls visit with each
// entry of the write-ahead logs that is not a deletion.
func TakeSurvey(dir string, visit func(key, value []byte)) (*Survey, error) {
	undo, err := planUndo(dir)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", Manifest, err)
	}
	s := &Survey{dir: dir, undo: undo, TornList: undo.torn}
	registry, err := badger.OpenKeyRegistry(badger.KeyRegistryOptions{Dir: dir, ReadOnly: true})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", badger.KeyRegistryFileName, err)
	}
	if err := errors.Join(registry.Close(), s.checkListed()); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if id, ok := table.ParseFileID(e.Name()); ok {
			err = s.addTable(id, path)
		} else if ext := filepath.Ext(path); ext == walSuffix || ext == valueLogSuffix {
			err = s.addLog(path, visit)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", e.Name(), err)
		}
	}
	slices.SortFunc(s.Logs, func(a, b Log) int { return cmp.Compare(a.Number, b.Number) })
	slices.SortFunc(s.Unlisted, func(a, b Unlisted) int { return cmp.Compare(a.Newest, b.Newest) })
	return s, nil
}

// tableReaders keep a disk busy whose cache is cold.
const tableReaders = 3

func (s *Survey) checkListed() error {
	paths := s.undo.tablePaths()
	newest := make([]uint64, len(paths)+1)
	errs := make([]error, len(paths))
	var readers sync.WaitGroup
	for first := range tableReaders {
		readers.Go(func() {
			for i := first; i < len(paths); i += tableReaders {
				newest[i], errs[i] = checkFile(paths[i], func(int) error { return nil })
			}
		})
	}
	readers.Wait()
	s.Newest = slices.Max(newest)
	return cmp.Or(errs...)
}

func (s *Survey) addTable(id uint64, path string) error {
	if s.undo.outputs[id] {
		s.Disposable = append(s.Disposable, path)
		return nil
	}
	if s.undo.tables[id] != nil || s.undo.inputs[id] {
		return nil
	}
	newest, err := newestInTable(path)
	switch {
	case err == nil:
		s.Unlisted = append(s.Unlisted, Unlisted{path, newest})
	case fileio.Remedy(s.dir, err) != "":
		return err
	default: // Badger lists a table only after all of it is durable
		s.Disposable = append(s.Disposable, path)
	}
	return nil
}

// Mirror fills an empty directory with the database as it would be after Repair. Tables are only
// linked, so Badger must open the mirror read-only.
func (s *Survey) Mirror(to string) error {
	for _, path := range append(s.undo.tablePaths(), s.valueLogs...) {
		if err := link(filepath.Join(to, filepath.Base(path)), path); err != nil {
			return err
		}
	}
	for _, log := range s.Logs {
		if err := log.copyTo(to); err != nil {
			return err
		}
	}
	list, err := encodeList(s.undo.tables)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(to, Manifest), list, 0o600)
}

func link(name, target string) error {
	if os.Link(target, name) == nil {
		return nil
	}
	relative, err := filepath.Rel(filepath.Dir(name), target)
	if err != nil {
		return err
	}
	return os.Symlink(relative, name)
}

// RemoveMirror removes a mirror, if it exists.
func RemoveMirror(dir string) error {
	entries, _ := os.ReadDir(dir) // RemoveAll reports what matters
	for _, e := range entries {
		// Badger never unmaps the logs of a read-only database, so they would keep their space.
		if filepath.Ext(e.Name()) != walSuffix {
			continue
		}
		if err := os.Truncate(filepath.Join(dir, e.Name()), 0); err != nil {
			return err
		}
	}
	return os.RemoveAll(dir)
}

// Repair makes the database ready for Badger, which then removes the tables that are not listed.
func (s *Survey) Repair() error {
	for _, path := range s.empty {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	for _, log := range s.Logs {
		if err := log.trim(); err != nil {
			return err
		}
	}
	return s.undo.apply()
}
