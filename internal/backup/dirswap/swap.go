// Package dirswap builds the data of a node inside its directory, and puts it into service only when
// it is complete. Restores and first loads use it.
package dirswap

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/pemba-authz/pemba/internal/lib/durable"
	"github.com/pemba-authz/pemba/internal/store"
)

// What a restore has in a data directory while it runs. The new data is made
// inside the directory, as that may be where a disk is mounted.
const (
	restoringDir = "restoring"
	replayingDir = "replaying" // temporary files
	replacedDir  = "replaced"
	restoredFile = "restored" // in restoring: it is whole

	storeLock   = "LOCK"   // that a store holds while it is open
	storeFormat = "FORMAT" // without it a directory with anything in it is not a store
	storeLog    = "raft"
)

// Swap puts new data in the place of that of a directory. At any moment the
// directory either holds one of the two, whole, or has no FORMAT, so that nobody
// opens it: the old FORMAT leaves first and the new one comes last.
type Swap struct {
	Next    string // where the caller builds the new data
	Held    bool   // there is data
	Resumed bool   // what an interrupted swap had begun was completed

	dir, old string
	lock     *os.File
	before   func() error // a test's, before each step
}

// Open locks a directory, which is made if need be, against stores, and
// clears what an interrupted restore has left.
func Open(dir string) (*Swap, error) {
	s := &Swap{dir: dir, Next: filepath.Join(dir, restoringDir), old: filepath.Join(dir, replacedDir)}
	var err error
	if s.lock, err = store.Lock(dir); err != nil {
		return nil, err
	}
	if err = s.resume(); err == nil {
		s.Held, err = isStore(dir)
	}
	if err != nil {
		return nil, errors.Join(err, s.lock.Close())
	}
	return s, nil
}

// Close lets go of the lock. A directory in which nothing was made goes.
func (s *Swap) Close() error {
	err := s.lock.Close()
	if entries, listed := os.ReadDir(s.dir); listed == nil && len(entries) == 1 && entries[0].Name() == storeLock {
		err = errors.Join(err, os.Remove(filepath.Join(s.dir, storeLock)))
		_ = os.Remove(s.dir) // it may be where a disk is mounted
	}
	return err
}

// resume completes a swap that was begun, and discards what was not whole.
func (s *Swap) resume() error {
	whole, err := exists(filepath.Join(s.Next, restoredFile))
	if err != nil {
		return err
	}
	begun, err := exists(s.old)
	if err != nil {
		return err
	}
	if !whole || !begun {
		return s.Discard()
	}
	s.Resumed = true
	return s.exchange()
}

// Discard removes what a restore has made.
func (s *Swap) Discard() error {
	return errors.Join(os.RemoveAll(filepath.Join(s.dir, replayingDir)), os.RemoveAll(s.Next), os.RemoveAll(s.old))
}

// Work creates the directory for temporary files.
func (s *Swap) Work() (string, error) {
	dir := filepath.Join(s.dir, replayingDir)
	return dir, os.Mkdir(dir, 0o700)
}

// Swap puts the new data, which is closed, in the place of the old.
func (s *Swap) Swap() error {
	if err := os.WriteFile(filepath.Join(s.Next, restoredFile), nil, 0o600); err != nil {
		return err
	}
	if err := errors.Join(durable.SyncDir(s.Next), os.Mkdir(s.old, 0o700)); err != nil {
		return err
	}
	return s.exchange()
}

// exchange moves the old data out and the new data in. It goes on where it was
// interrupted: the log of the new data is the first to come in, so that as long
// as it has not, what else is there is old.
func (s *Swap) exchange() error {
	outside, err := exists(filepath.Join(s.Next, storeLog))
	if err != nil {
		return err
	}
	if outside {
		err := s.move(s.dir, s.old, storeFormat)
		if err == nil {
			err = s.moveAll(s.dir, s.old)
		}
		if err == nil {
			err = s.move(s.Next, s.dir, storeLog)
		}
		if err != nil {
			return err
		}
	}
	if err := s.moveAll(s.Next, s.dir, storeFormat); err != nil {
		return err
	}
	if err := s.move(s.Next, s.dir, storeFormat); err != nil {
		return err
	}
	return s.Discard()
}

// spared reports whether an entry of a data directory is not data.
func spared(name string) bool {
	return slices.Contains([]string{storeLock, "lost+found", restoringDir, replayingDir, replacedDir, restoredFile}, name)
}

// moveAll moves the data of a directory into another, but for some entries.
func (s *Swap) moveAll(from, to string, but ...string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if spared(e.Name()) || slices.Contains(but, e.Name()) {
			continue
		}
		if err := s.move(from, to, e.Name()); err != nil {
			return err
		}
	}
	return nil
}

// move moves one entry, if it is there, durably.
func (s *Swap) move(from, to, name string) error {
	if s.before != nil {
		if err := s.before(); err != nil {
			return err
		}
	}
	err := os.Rename(filepath.Join(from, name), filepath.Join(to, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(durable.SyncDir(to), durable.SyncDir(from))
}

func exists(name string) (bool, error) {
	_, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// isStore reports whether a directory holds anything but what every disk has.
func isStore(dir string) (bool, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	for _, e := range entries {
		if !spared(e.Name()) {
			return true, nil
		}
	}
	return false, err
}
