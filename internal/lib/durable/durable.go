// Package durable writes files that are complete or absent after a power failure.
package durable

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// Write writes the file temporary, which only its owner can read, and renames it to name.
func Write(name, temporary string, write func(io.Writer) error) error {
	f, err := os.OpenFile(temporary, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if err = write(f); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(temporary, name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(temporary))
	}
	dir, _ := filepath.Split(name)
	return SyncDir(dir + ".")
}

// WriteFile is Write for data in memory. The temporary file is name.tmp.
func WriteFile(name string, data []byte) error {
	return Write(name, name+".tmp", func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

// FollowLinks returns the file that opening name would write, which need not exist. Renaming
// to that file preserves the symbolic links to it.
func FollowLinks(name string) (string, error) {
	for {
		resolved, err := filepath.EvalSymlinks(name)
		if !errors.Is(err, fs.ErrNotExist) { // including a cycle
			return resolved, err
		}
		target, err := os.Readlink(name)
		if err != nil {
			return name, nil // a new file
		}
		if !filepath.IsAbs(target) {
			dir, _ := filepath.Split(name)
			target = dir + target // Join would remove ".." after a linked directory
		}
		name = target
	}
}

// MkdirAll creates a directory and its missing parents.
func MkdirAll(dir string) error {
	parent := filepath.Dir(dir)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || parent == dir {
		return err
	}
	if err := MkdirAll(parent); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return SyncDir(parent)
}

// SyncDir makes the names in a directory durable. That is not possible on Windows, on some
// network file systems, or in a directory that the user may write but not read.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	d, err := os.Open(dir)
	if err == nil {
		err = errors.Join(d.Sync(), d.Close())
	}
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) || errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}
