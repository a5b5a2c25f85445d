package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/pemba-authz/pemba/internal/store/internal/fileio"
)

// Badger cannot tell that its list of tables has lost its end. It would take the
// missing tables for leftovers and delete them. So CHECKPOINT names a revision that
// is certainly durable, and a start refuses a database that lacks it.
const (
	checkpointFile   = "CHECKPOINT"
	checkpointFormat = "revision %d of %s\n" // the first database has no name
	tablePattern     = "*.sst"
)

// checkpoint records that a revision of a database is durable, if it is the current
// database.
func (d *directory) checkpoint(o identity, rev Revision) error {
	d.noting.Lock()
	defer d.noting.Unlock()
	if o.name != d.identity.name {
		return nil
	}
	text := fmt.Sprintf(checkpointFormat, rev, o.name)
	if o.name == databaseDir {
		text = strings.TrimSuffix(text, " of "+o.name+"\n") + "\n"
	}
	return fileio.Write(filepath.Join(d.path, checkpointFile), text)
}

// durable returns the last recorded revision of the current database, or that of
// the dump that it started with.
func (d *directory) durable() (Revision, error) {
	text, err := os.ReadFile(filepath.Join(d.path, checkpointFile))
	if errors.Is(err, fs.ErrNotExist) {
		return d.identity.base, nil
	}
	if err != nil {
		return 0, describe(d.path, err)
	}
	rev := Revision(0)
	name := databaseDir
	if n, err := fmt.Sscanf(string(text), checkpointFormat, &rev, &name); err != nil && n != 1 {
		return 0, &CorruptError{Dir: d.path, Msg: fmt.Sprintf("%s says %.80q", checkpointFile, text)}
	}
	if name != d.identity.name { // the database was replaced since
		return d.identity.base, nil
	}
	return max(rev, d.identity.base), nil
}
