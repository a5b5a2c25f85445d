// Package reload keeps a value that is read from files, such as certificates or
// keys, and reads it again when one of the files changes.
package reload

import (
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// every is how often the files are checked for changes.
const every = time.Second

// Value is a value that is read from files, and read again when one of them
// changes. If a change cannot be read, this is logged and the last good value stays
// in use. Value is safe for concurrent use. It has no goroutine: Get checks the
// files from time to time.
type Value[T any] struct {
	files []string
	load  func() (T, error)
	log   *slog.Logger
	now   func() time.Time

	value  atomic.Pointer[T]
	broken atomic.Bool // the last load failed
	began  time.Time
	next   atomic.Int64 // when to check the files again, in nanoseconds after began

	mu   sync.Mutex    // held while the files are checked
	seen []os.FileInfo // nil for a file that is missing or forbidden
}

// New reads the files for the first time. It returns the error of load.
func New[T any](log *slog.Logger, now func() time.Time, load func() (T, error), files ...string) (*Value[T], error) {
	r := &Value[T]{files: files, load: load, log: log, now: now, seen: look(files)}
	value, err := load()
	if err != nil {
		return nil, err
	}
	r.value.Store(&value)
	r.began = now()
	r.next.Store(int64(every))
	return r, nil
}

func look(files []string) []os.FileInfo {
	states := make([]os.FileInfo, len(files))
	for i, name := range files {
		state, err := os.Stat(name) // load reports the error
		if err == nil && !forbidden(name, state) {
			states[i] = state
		}
	}
	return states
}

// forbidden reports whether this process may not read a file. A new owner or mode changes neither
// its size nor its time. Only regular files are opened, because opening a pipe can block.
func forbidden(name string, state os.FileInfo) bool {
	if !state.Mode().IsRegular() {
		return false
	}
	f, err := os.Open(name)
	if err == nil {
		_ = f.Close() // nothing was written
	}
	return errors.Is(err, os.ErrPermission)
}

// unchanged also compares the identity of the files: a replacement may have the same size
// and a preserved time.
func unchanged(a, b os.FileInfo) bool {
	if a == nil || b == nil {
		return a == b
	}
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

// Valid reports whether the last result of Get is that of the files, and not an earlier one.
func (r *Value[T]) Valid() bool { return !r.broken.Load() }

// Get returns the newest good value.
func (r *Value[T]) Get() T {
	if passed := r.now().Sub(r.began); int64(passed) >= r.next.Load() && r.mu.TryLock() {
		defer r.mu.Unlock()
		r.next.Store(int64(passed + every))
		r.refresh()
	}
	return *r.value.Load()
}

// refresh reads the files again if they changed. While several files are replaced
// one by one, they may not match for a moment. A failed load is retried, because its
// cause, such as a permission, can go away without a change.
func (r *Value[T]) refresh() {
	states := look(r.files)
	changed := !slices.EqualFunc(states, r.seen, unchanged)
	if !changed && r.Valid() {
		return
	}
	r.seen = states
	value, err := r.load()
	r.broken.Store(err != nil)
	if err != nil {
		if changed {
			r.log.Error("could not reload changed files; keeping the previous values", "files", r.files, "error", err)
		}
		return
	}
	r.value.Store(&value)
	r.log.Info("reloaded changed files", "files", r.files)
}
