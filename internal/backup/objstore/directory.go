package objstore

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/pemba-authz/pemba/internal/lib/durable"
)

// Unfinished follows the name of an object in that of a file that is still being written, or
// that a crash has left.
const Unfinished = ".unfinished-"

// Directory is a Store in the file system. Several processes may share it.
type Directory string

func (d Directory) path(name string) string {
	return filepath.Join(string(d), filepath.FromSlash(name))
}

// Put implements Store.
func (d Directory) Put(_ context.Context, name string, content io.Reader) error {
	path := d.path(name)
	if err := durable.MkdirAll(filepath.Dir(path)); err != nil {
		return err
	}
	return durable.Write(path, path+Unfinished+rand.Text(), func(w io.Writer) error {
		_, err := io.Copy(w, content)
		return err
	})
}

// Get implements Store.
func (d Directory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(d.path(name))
}

// List implements Store.
func (d Directory) List(_ context.Context, dir, after string) (all []Entry, err error) {
	files, err := os.ReadDir(d.path(dir))
	if err != nil {
		return nil, unlessMissing(err)
	}
	for _, f := range files {
		if f.Name() <= after {
			continue
		}
		if info, err := f.Info(); err == nil {
			all = append(all, Entry{f.Name(), info.Size()})
		} else if unlessMissing(err) != nil {
			return nil, err
		}
	}
	return all, nil
}

// Remove implements Store.
func (d Directory) Remove(_ context.Context, name string) error {
	return unlessMissing(os.Remove(d.path(name)))
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
