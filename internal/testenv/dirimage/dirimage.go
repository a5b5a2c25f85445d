// Package dirimage keeps the files of a directory in memory, for tests that damage copies of it.
package dirimage

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// File is the content of a file: Data, followed by zeros up to Size.
type File struct {
	Data string
	Size int64
}

// Of returns a file with the given content.
func Of(data []byte) File {
	end := len(data)
	zeros := make([]byte, 4096)
	for bytes.HasSuffix(data[:end], zeros) {
		end -= len(zeros)
	}
	return File{string(bytes.TrimRight(data[:end], "\x00")), int64(len(data))}
}

// Truncated returns the beginning of a file.
func (f File) Truncated(size int64) File {
	return File{Of([]byte(f.Data[:min(size, int64(len(f.Data)))])).Data, size}
}

// Flipped returns a file in which one bit of Data differs.
func (f File) Flipped(at, bit int) File {
	data := []byte(f.Data)
	data[at] ^= 1 << bit
	return File{Of(data).Data, f.Size}
}

// Image has files by their relative names. That of an idle process is what a kill would leave.
type Image map[string]File

// Read reads all files below a directory.
func Read(t testing.TB, dir string) Image {
	t.Helper()
	image := Image{}
	var buf bytes.Buffer
	files := os.DirFS(dir)
	err := fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		f, err := files.Open(name)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		buf.Reset()
		_, err = buf.ReadFrom(f)
		image[name] = Of(buf.Bytes())
		return errors.Join(err, f.Close())
	})
	if err != nil {
		t.Fatal(err)
	}
	return image
}

// Write returns a new directory with the files.
func (i Image) Write(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	for name, f := range i {
		path := filepath.Join(dir, name)
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(f.Data), 0o600), os.Truncate(path, f.Size))
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// Differences returns the names of the files that differ, or that only one image has.
func (i Image) Differences(other Image) (names []string) {
	all := maps.Clone(i)
	maps.Copy(all, other)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		ours, inOurs := i[name]
		theirs, inTheirs := other[name]
		if ours != theirs || inOurs != inTheirs {
			names = append(names, name)
		}
	}
	return names
}
