// Package fileio has the durable file operations that the store shares with badgerguard, and
// classifies their errors.
package fileio

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// SyncError means that a file or directory could not be made durable.
type SyncError struct{ err error }

func (e *SyncError) Error() string {
	return fmt.Sprintf("a disk write failed: %v; repair or replace the disk and restart: acknowledged writes are in the log", e.err)
}

func (e *SyncError) Unwrap() error { return e.err }

// Sync makes a file or directory durable, including what was written through a
// memory map.
func Sync(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	err = f.Sync()
	if err != nil {
		err = &SyncError{err}
	}
	return errors.Join(err, f.Close())
}

// Write writes a small file atomically.
func Write(name, text string) error {
	tmp := name + ".tmp"
	if err := os.WriteFile(tmp, []byte(text), 0o600); err != nil {
		return err
	}
	if err := Sync(tmp); err != nil {
		return err
	}
	if err := os.Rename(tmp, name); err != nil {
		return err
	}
	return Sync(filepath.Dir(name))
}

// Copy copies a file durably, and replaces an existing one. It reads the data
// through the system, because some file systems would copy what is on the disk.
func Copy(to, from string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	out, err := os.OpenFile(to, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return errors.Join(err, in.Close())
	}
	_, err = io.CopyBuffer(struct{ io.Writer }{out}, struct{ io.Reader }{in}, make([]byte, 1<<20))
	if err == nil {
		err = out.Sync()
	}
	return errors.Join(err, out.Close(), in.Close())
}

// UnsyncedFile marks a directory with files that the disk did not accept. After
// such an error, Linux forgets that these files must still be written: it shows the
// new contents while the machine runs, and the next sync succeeds. So the files
// have to be written again. The mark is only needed until the machine stops.
const UnsyncedFile = "UNSYNCED"

// Unsynced reports whether a directory is marked.
func Unsynced(dir string) (bool, error) {
	_, err := os.Stat(filepath.Join(dir, UnsyncedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
