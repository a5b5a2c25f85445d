package graphindex

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/ristretto/v2/z"

	"github.com/pemba-authz/pemba/internal/graph"
)

// Files are named by revision, and never renamed or rewritten. A partial one has no checksum.
const fileSuffix = ".graph"

// file owns the memory of a base.
type file struct {
	base    *graph.Base
	start   graph.Stamp // of a loaded file: that of its checkpoint, or else of its base
	refs    atomic.Int64
	damaged atomic.Bool
	problem error // why a large base is on the heap

	// Zero for a base on the heap.
	path    string
	handle  *os.File
	mapping []byte
	info    os.FileInfo // from before the checksum was verified
	opened  time.Time
	checked atomic.Int64 // nanoseconds after opened
}

func newFile(b *graph.Base) *file {
	f := &file{base: b}
	f.refs.Store(1)
	return f
}

func openFile(path string) (_ *file, err error) {
	f := newFile(nil)
	if f.handle, err = os.Open(path); err != nil {
		return nil, err
	}
	f.path = path
	f.opened = time.Now()
	if f.info, err = f.handle.Stat(); err == nil {
		f.mapping, err = z.Mmap(f.handle, false, f.info.Size())
	}
	if err == nil {
		fault := graph.Guard(func() { f.base, err = graph.Load(f.mapping) })
		err = cmp.Or(fault, err)
	}
	if err != nil {
		f.release()
		return nil, err
	}
	return f, nil
}

// retain adds a reference, unless the last one was released.
func (f *file) retain() bool {
	for {
		if n := f.refs.Load(); n == 0 || f.refs.CompareAndSwap(n, n+1) {
			return n > 0
		}
	}
}

func (f *file) release() {
	if f.refs.Add(-1) == 0 && f.handle != nil {
		go func() { // freeing a large file can take long, and the caller may be a request
			unmap(f.mapping)
			_ = f.handle.Close() // it was only read
		}()
	}
}

func unmap(mapping []byte) {
	if mapping != nil {
		_ = z.Munmap(mapping) // fails only for an invalid argument
	}
}

func (f *file) remove() {
	if f.path != "" {
		_ = os.Remove(f.path) // the next refresh tries again
	}
}

var errModified = errors.New("the graph file was modified while in use")

const statInterval = 200 * time.Microsecond

// modified reports whether another program has written to the file, which changes the mapping.
func (f *file) modified() bool {
	if f.handle == nil {
		return false
	}
	now := int64(time.Since(f.opened))
	if now-f.checked.Load() < int64(statInterval) {
		return false
	}
	info, err := f.handle.Stat()
	if err != nil || info.Size() != f.info.Size() || !info.ModTime().Equal(f.info.ModTime()) {
		return true
	}
	f.checked.Store(now)
	return false
}

// files returns the paths of all graph files and their checkpoints, oldest first.
func (x *Index) files() (paths []string) {
	entries, _ := os.ReadDir(x.config.Dir) // without a readable directory there are none
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), fileSuffix) || strings.Contains(e.Name(), fileSuffix+checkpointSuffix) {
			paths = append(paths, filepath.Join(x.config.Dir, e.Name()))
		}
	}
	return paths
}

func (x *Index) removeFilesExcept(keep string) {
	for _, path := range x.files() {
		if path != keep && path != keep+checkpointSuffix {
			_ = os.Remove(path) // Windows refuses while it is mapped; the next refresh tries again
		}
	}
}

// load returns the newest usable file, or nil, and removes all other files.
func (x *Index) load() *file {
	damaged := false
	for _, path := range slices.Backward(x.files()) {
		if !strings.HasSuffix(path, fileSuffix) {
			continue
		}
		f, err := openFile(path)
		damaged = err != nil
		if damaged {
			continue
		}
		f.start, err = readCheckpoint(f, nil)
		if err != nil || !x.config.Store.Recorded(f.start) {
			f.start = f.base.Stamp
		}
		if x.config.Store.Recorded(f.start) {
			x.removeFilesExcept(path)
			x.schedule.refreshed = earliest(x.schedule.refreshed, f.info.ModTime())
			return f
		}
		f.release()
	}
	if damaged { // an outdated file is normal after a restore
		x.failures.Add(1)
	}
	x.removeFilesExcept("")
	return nil
}

// catchUp applies the records between a file and a revision, or returns nil. The file may also be
// ahead, because a store with a log opens at its last snapshot.
func (x *Index) catchUp(ctx context.Context, f *file, to uint64, maxBytes int64) *version {
	if f.start.Revision > to { // only Start can wait for the log to reach the file
		maxBytes = x.config.Budget
	}
	view, err := f.restore(ctx, maxBytes)
	if err != nil {
		return nil
	}
	at := f.start
	v := &version{from: max(at.Revision, to), view: view, file: f}
	for changes, err := range x.config.Store.Changes(at.Revision, v.from, false, maxBytes) {
		if cmp.Or(err, ctx.Err()) != nil || graph.Guard(func() { v.view = v.view.Apply(changes) }) != nil || v.view.DeltaBytes() > x.config.Budget {
			return nil
		}
	}
	return v
}
