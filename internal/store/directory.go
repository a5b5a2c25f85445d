package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/pemba-authz/pemba/internal/store/internal/fileio"
)

// The contents of a data directory besides Badger's own directory. checkpoint.go
// and current.go have more.
const (
	formatFile  = "FORMAT"
	lockFile    = "LOCK"
	databaseDir = "db"
)

// directory is a data directory that this process has locked.
type directory struct {
	path string
	lock *os.File

	noting   sync.Mutex // held while CURRENT or CHECKPOINT is being replaced
	identity identity   // of the current database
}

// openDirectory creates the directory if it does not exist, locks it, and checks
// that it is empty or holds a store of a known format.
func openDirectory(path string) (*directory, error) {
	lock, err := Lock(path)
	if err != nil {
		return nil, err
	}
	d := &directory{path: path, lock: lock}
	if d.identity, err = readCurrent(path); err == nil {
		err = d.checkFormat()
	}
	if err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

// describe adds advice to an error of the file system.
func describe(path string, err error) error {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("data directory %s: %w; grant this user write permission", path, err)
	case errors.Is(err, syscall.ENOTDIR), errors.Is(err, fs.ErrExist):
		return fmt.Errorf("data directory %s: %w; specify a directory, not a file", path, err)
	case Remedy(path, err) != "":
		return fmt.Errorf("data directory %s: %w; %s", path, err, Remedy(path, err))
	}
	return fmt.Errorf("data directory %s: %w", path, err)
}

// filesMatching returns the paths in dir whose names match. Unlike filepath.Glob, it takes dir
// literally, and reports a directory that exists but cannot be read.
func filesMatching(dir, pattern string) (paths []string, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if ok, _ := filepath.Match(pattern, e.Name()); ok { // the patterns are constants
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, err
}

// database returns the directory of a database.
func (d *directory) database(o identity) string { return filepath.Join(d.path, o.name) }

// close releases the lock.
func (d *directory) close() error { return d.lock.Close() }

// closeAfter keeps the lock while the database is still closing in the background. Badger's own lock
// is not enough, because files are removed after its release.
func (d *directory) closeAfter(closing <-chan struct{}) error {
	if closing == nil {
		return d.close()
	}
	go func() {
		<-closing
		_ = d.close() // the caller has left
	}()
	return nil
}

func (d *directory) checkFormat() error {
	text, err := os.ReadFile(filepath.Join(d.path, formatFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return d.begin()
	case err != nil:
		return describe(d.path, err)
	}
	var number int
	_, err = fmt.Sscanf(string(text), formatPrefix+"%d\n", &number)
	switch {
	case err != nil:
	case number >= formatLogged && number <= formatOverflow:
		if parseFeatures(string(text)).text() == string(text) {
			return nil
		}
	case number > formatOverflow:
		return &FormatError{Dir: d.path, Msg: fmt.Sprintf("has format %d, from a newer version of pemba; this version reads format %d: use the newer version", number, formatLogged) + unlessDamaged}
	default:
		return &FormatError{Dir: d.path, Msg: fmt.Sprintf("has format %d, from an older version of pemba; this version reads format %d: convert it with `pemba debug export-old DIR FILE` of 0.11.0 and `pemba backup restore FILE --data-dir NEW`", number, formatLogged) + unlessDamaged}
	}
	return &FormatError{Dir: d.path, Msg: fmt.Sprintf("is damaged: it has a %s file with unexpected contents: %.80q; %s", formatFile, text, damageRemedy)}
}

const unlessDamaged = ". If no such version has used it, its " + formatFile + " file is damaged: " + damageRemedy

// begin marks an empty directory as a store.
func (d *directory) begin() error {
	names, err := os.ReadDir(d.path)
	if err != nil {
		return describe(d.path, err)
	}
	has := func(name string) bool {
		return slices.ContainsFunc(names, func(n fs.DirEntry) bool { return n.Name() == name })
	}
	if !has("restoring") && (has(checkpointFile) || has(currentFile) || (has(databaseDir) && has("raft"))) {
		return &FormatError{Dir: d.path, Msg: fmt.Sprintf("is damaged: it has no %s file; %s", formatFile, damageRemedy)}
	}
	for _, n := range names {
		if n.Name() == "restoring" { // where `pemba backup restore` builds the store
			return &FormatError{Dir: d.path, Msg: "holds an incomplete restore; wait for `pemba backup restore` or `pemba relationship import --schema`, or run it again"}
		}
		if n.Name() != lockFile && n.Name() != "lost+found" && !strings.HasPrefix(n.Name(), formatFile) {
			return &FormatError{Dir: d.path, Msg: fmt.Sprintf("is not empty and holds no store (it has %s); specify an empty or new directory", n.Name())}
		}
	}
	if err := fileio.Write(filepath.Join(d.path, formatFile), formatText(formatLogged)); err != nil {
		return describe(d.path, err)
	}
	return nil
}
