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

// A file that changed less than quiet ago may still be being written, so it is read later. That is
// repeated at most maxDelays times, because a file that never rests must be read too.
const (
	quiet     = 250 * time.Millisecond
	maxDelays = 20
)

// Partial marks an error of load as one that comes with a value, which replaces the previous
// one. It returns nil for nil.
func Partial(err error) error {
	if err == nil {
		return nil
	}
	return partialError{err}
}

type partialError struct{ error }

func (e partialError) Unwrap() error { return e.error }

// Value is a value that is read from files, and read again when one of them
// changes. If a change cannot be read, this is logged and the last good value stays
// in use, unless the error is Partial. Value is safe for concurrent use. It has no goroutine: Get checks the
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

	mu     sync.Mutex    // held while the files are checked
	seen   []os.FileInfo // nil for a file that is missing or forbidden
	delays int           // checks in a row that found a file being written
}

// New reads the files for the first time. It returns the error of load, even a Partial one.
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

// Valid reports whether the last result of Get is that of the files, without a fault.
func (r *Value[T]) Valid() bool { return !r.broken.Load() }

// Get returns the newest good value.
func (r *Value[T]) Get() T {
	if passed := r.now().Sub(r.began); int64(passed) >= r.next.Load() && r.mu.TryLock() {
		defer r.mu.Unlock()
		r.next.Store(int64(passed + every))
		states := look(r.files)
		if r.delays < maxDelays && r.beingWritten(states) {
			r.delays++
			r.next.Store(int64(passed + quiet))
		} else {
			r.delays = 0
			r.refresh(states)
		}
	}
	return *r.value.Load()
}

// beingWritten reports whether a file was changed in place a moment ago. One that was replaced
// by a rename is complete.
func (r *Value[T]) beingWritten(states []os.FileInfo) bool {
	for i, state := range states {
		if unchanged(state, r.seen[i]) || !os.SameFile(state, r.seen[i]) {
			continue
		}
		if r.now().Sub(state.ModTime()).Abs() < quiet {
			return true
		}
	}
	return false
}

// refresh reads the files again if they changed. While several files are replaced
// one by one, they may not match for a moment. A failed load is retried, because its
// cause, such as a permission, can go away without a change.
func (r *Value[T]) refresh(states []os.FileInfo) {
	changed := !slices.EqualFunc(states, r.seen, unchanged)
	if !changed && r.Valid() {
		return
	}
	r.seen = states
	value, err := r.load()
	_, partial := errors.AsType[partialError](err)
	if err == nil || partial {
		r.value.Store(&value)
	}
	r.broken.Store(err != nil)
	switch {
	case err == nil:
		r.log.Info("reloaded changed files", "files", r.files)
	case !changed: // it has been logged
	case partial:
		r.log.Error("could not reload all of the changed files; their valid parts are in use", "files", r.files, "error", err)
	default:
		r.log.Error("could not reload changed files; keeping the previous values", "files", r.files, "error", err)
	}
}
