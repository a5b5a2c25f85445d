//go:build unix

package store

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// Lock makes a data directory if there is none, and keeps other processes out of it
// until the file is closed. If another process has it, it returns a *DirectoryInUseError.
func Lock(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, describe(dir, err)
	}
	lock, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, describe(dir, err)
	}
	return flock(dir, lock, syscall.LOCK_EX)
}

// lockForReading keeps servers out of a data directory without changing it. It returns nil if there
// is no lock file.
func lockForReading(dir string) (*os.File, error) {
	lock, err := os.Open(filepath.Join(dir, lockFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return flock(dir, lock, syscall.LOCK_SH)
}

// flock closes the file if it fails.
func flock(dir string, lock *os.File, how int) (*os.File, error) {
	err := syscall.Flock(int(lock.Fd()), how|syscall.LOCK_NB)
	switch {
	case errors.Is(err, syscall.EWOULDBLOCK):
		return nil, errors.Join(&DirectoryInUseError{Dir: dir}, lock.Close())
	case err != nil:
		return nil, errors.Join(describe(dir, err), lock.Close())
	}
	return lock, nil
}
