package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/pemba-authz/pemba/internal/store/internal/fileio"
)

// CURRENT names the database in use. It is replaced atomically, which completes a
// Load. Without the file, the directory has one database, the first. All other
// databases are leftovers.
const (
	currentFile    = "CURRENT"
	currentFormat  = "%s revision %d floor %d\n"
	databasePrefix = databaseDir + "-"
)

// readCurrent returns the origin of the current database.
func readCurrent(path string) (identity, error) {
	text, err := os.ReadFile(filepath.Join(path, currentFile))
	if errors.Is(err, fs.ErrNotExist) {
		return identity{name: databaseDir}, nil
	}
	if err != nil {
		return identity{}, describe(path, err)
	}
	var o identity
	_, err = fmt.Sscanf(string(text), currentFormat, &o.name, &o.base, &o.floor)
	if err != nil || databaseNumber(o.name) == 0 || !strings.HasSuffix(string(text), "\n") {
		return identity{}, &CorruptError{Dir: path, Msg: fmt.Sprintf("%s says %.80q", currentFile, text)}
	}
	return o, nil
}

// Base returns the revision of the dump that the database started with, 0 for none.
func (s *Store) Base() Revision { return s.db().identity.base }

// BaseOf is Base for a directory that is not open.
func BaseOf(dir string) (Revision, error) {
	o, err := readCurrent(dir)
	return o.base, err
}

// databaseNumber returns the number in the name of a loaded database, 0 for other
// names.
func databaseNumber(name string) int {
	digits, ok := strings.CutPrefix(name, databasePrefix)
	n, err := strconv.Atoi(digits)
	if !ok || err != nil || n < 1 {
		return 0
	}
	return n
}

// databases returns the names of all databases, including leftovers.
func (d *directory) databases() ([]string, error) {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return nil, describe(d.path, err)
	}
	var names []string
	for _, e := range entries {
		if e.IsDir() && (e.Name() == databaseDir || databaseNumber(e.Name()) > 0) {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// newName returns a name that no database has.
func (d *directory) newName() (string, error) {
	names, err := d.databases()
	last := 0
	for _, name := range names {
		last = max(last, databaseNumber(name))
	}
	return fmt.Sprintf("%s%d", databasePrefix, last+1), err
}

// switchTo makes a durable database the current one.
func (d *directory) switchTo(o identity) error {
	d.noting.Lock()
	defer d.noting.Unlock()
	if err := fileio.Sync(d.path); err != nil { // it has the entry of the database's own directory
		return describe(d.path, err)
	}
	if err := fileio.Write(filepath.Join(d.path, currentFile), fmt.Sprintf(currentFormat, o.name, o.base, o.floor)); err != nil {
		return describe(d.path, err)
	}
	d.identity = o
	return nil
}

// dropOthers removes the leftovers. Before it removes the first database, it writes a checkpoint
// that names the current one. An older version, which does not know CURRENT, cannot read that, and
// so does not take the directory for an empty one.
func (d *directory) dropOthers() error {
	names, err := d.databases()
	if err != nil {
		return err
	}
	for _, name := range slices.Backward(names) { // the first comes last, because it may need space
		if name == d.identity.name {
			continue
		}
		if name == databaseDir {
			err = d.checkpointCurrent()
		}
		if err == nil {
			err = os.RemoveAll(filepath.Join(d.path, name))
		}
		if err != nil {
			return describe(d.path, err)
		}
	}
	return nil
}

// checkpointCurrent makes the checkpoint name the current database, unless it does.
func (d *directory) checkpointCurrent() error {
	rev, err := d.durable()
	if err != nil {
		return err
	}
	text, err := os.ReadFile(filepath.Join(d.path, checkpointFile))
	if err == nil && string(text) == fmt.Sprintf(checkpointFormat, rev, d.identity.name) {
		return nil
	}
	return d.checkpoint(d.identity, rev)
}
