package store

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/pemba-authz/pemba/internal/store/internal/fileio"
)

// synced returns the error of a sync. If the disk caused it, the database stops,
// because the next sync would succeed without writing the data.
func (s *Store) synced(err error) error {
	if b := s.db().backend; b.watch != nil && errors.As(err, new(*fileio.SyncError)) {
		NoteUnsynced(b.dir)
		b.watch.Fail(err)
	}
	return err
}

// NoteUnsynced marks a directory with files that the disk did not accept.
func NoteUnsynced(dir string) {
	_ = os.WriteFile(filepath.Join(dir, fileio.UnsyncedFile), nil, 0o600) // a disk that does not even accept this must be repaired first
}

// Resync writes the files that match the patterns again, if the directory is
// marked. No process may have them open.
func Resync(dir string, patterns ...string) error {
	if found, err := fileio.Unsynced(dir); err != nil || !found {
		return err
	}
	for _, pattern := range patterns {
		names, err := filesMatching(dir, pattern)
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := fileio.Copy(name+".new", name); err != nil {
				return err
			}
			if err := os.Rename(name+".new", name); err != nil {
				return err
			}
		}
	}
	if err := fileio.Sync(dir); err != nil {
		return err
	}
	return os.Remove(filepath.Join(dir, fileio.UnsyncedFile))
}
