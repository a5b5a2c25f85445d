package store

import (
	"errors"
	"fmt"

	"github.com/pemba-authz/pemba/internal/store/internal/badgerguard"
	"github.com/pemba-authz/pemba/internal/store/internal/fileio"
)

// Remedy returns what to do about an error that the environment caused, such as a resource
// limit. It returns "" for other errors, which may mean damage. dir is the data directory.
func Remedy(dir string, err error) string { return fileio.Remedy(dir, err) }

// openError returns a *CorruptError, unless err says nothing about the stored data.
func openError(dir, msg string, err error) error {
	if remedy := Remedy(dir, err); remedy != "" {
		return fmt.Errorf("data directory %s cannot be opened: %w; %s, then restart", dir, err, remedy)
	}
	if errors.As(err, new(*NoRoomError)) || errors.As(err, new(*badgerguard.LostTableError)) || errors.As(err, new(*fileio.SyncError)) {
		return err
	}
	return &CorruptError{Dir: dir, Msg: msg, Err: err}
}
