// Package unreported remembers the changes whose commands ended without reporting a result. The
// server cannot tell their repetitions from new commands with the same input.
//
// Each is an empty file named COMMAND-TARGET-ID, of which the first two parts are hashes.
//
// # Invariants
//
//   - A file exists before the last transaction of its change is requested, so it survives SIGKILL.
//   - A running command locks its file, so a concurrent one is no repetition.
//   - A missing file only separates two runs, whose undo then reports a conflict.
package unreported

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/gofrs/flock"

	"github.com/pemba-authz/pemba/internal/protocol/changeid"
)

const (
	maxAge   = 7 * 24 * time.Hour
	maxFiles = 1000
)

var fileName = regexp.MustCompile(`^([0-9a-f]{32})-([0-9a-f]{32})-([0-9a-f]{16})$`)

// Run describes a command that is about to write.
type Run struct {
	Command string // its name and input
	Target  string
	ID      changeid.ID // for a new change

	// Knows reports whether the target has a change that was sent to another, such as another member.
	Knows func(changeid.ID) bool
}

// Change is the record of a running command. The caller must call Keep or Remove.
type Change struct {
	ID   changeid.ID // differs from that of the Run if it repeats an earlier one
	lock *flock.Flock
}

// Begin takes over the record of an earlier run of the command, or else creates one.
func Begin(r Run) (*Change, error) {
	dir, err := directory()
	if err != nil {
		return nil, err
	}
	names, err := prune(dir)
	if err != nil {
		return nil, err
	}
	command := hash(r.Command)
	target := hash(r.Target)
	for _, name := range names {
		parts := fileName.FindStringSubmatch(name)
		id, err := changeid.Parse(parts[3])
		if err != nil || parts[1] != command {
			continue
		}
		c := &Change{ID: id, lock: flock.New(filepath.Join(dir, name), flock.SetFlag(os.O_RDWR))}
		if locked, _ := c.lock.TryLock(); !locked { // its command is running, or has just removed it
			continue
		}
		if parts[2] == target || r.Knows(id) {
			return c, nil
		}
		c.Keep()
	}
	return create(filepath.Join(dir, fmt.Sprint(command, "-", target, "-", r.ID)), r.ID)
}

func create(path string, id changeid.ID) (*Change, error) {
	c := &Change{ID: id, lock: flock.New(path, flock.SetFlag(os.O_RDWR|os.O_CREATE))}
	if _, err := c.lock.TryLock(); err != nil {
		_ = os.Remove(path) // it exists only if the file system has no locks
		return nil, err
	}
	return c, nil
}

// Keep leaves the record for a repetition.
func (c *Change) Keep() {
	_ = c.lock.Unlock() // the end of the process unlocks it too
}

// Remove makes the next run of the command a new change.
func (c *Change) Remove() error {
	err := os.Remove(c.lock.Path())
	c.Keep()
	if err != nil { // Windows cannot remove an open file
		return os.RemoveAll(c.lock.Path())
	}
	return nil
}

func directory() (string, error) {
	state := os.Getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(state) {
		home, err := os.UserHomeDir()
		if err == nil {
			_, err = os.Stat(home) // a service account's may be meant not to exist
		}
		if err != nil {
			return "", err
		}
		state = filepath.Join(home, ".local", "state")
	}
	dir := filepath.Join(state, "pemba", "changes")
	return dir, os.MkdirAll(dir, 0o700)
}

// prune removes the records beyond the limits, and returns the others, newest first.
func prune(dir string) (names []string, _ error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var files []fs.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil && fileName.MatchString(e.Name()) {
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for i, f := range files {
		if i < maxFiles && time.Since(f.ModTime()) < maxAge {
			names = append(names, f.Name())
		} else {
			_ = os.Remove(filepath.Join(dir, f.Name())) // the next command tries again
		}
	}
	return names, nil
}

func hash(text string) string { return fmt.Sprintf("%.16x", sha256.Sum256([]byte(text))) }
