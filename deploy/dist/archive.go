package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/flate"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// entry is one file or directory of an archive.
type entry struct {
	name string
	mode int64
	from string // the file that it is a copy of; "": it is text
	text []byte
	dir  bool
	uid  int // and gid
}

// open returns what is in it, and how long that is.
func (e *entry) open() (io.ReadCloser, int64, error) {
	if e.from == "" {
		return io.NopCloser(bytes.NewReader(e.text)), int64(len(e.text)), nil
	}
	f, err := os.Open(e.from)
	if err != nil {
		return nil, 0, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, info.Size(), nil
}

// copyTo writes what is in it.
func (e *entry) copyTo(w io.Writer) error {
	in, _, err := e.open()
	if err != nil {
		return err
	}
	_, err = io.Copy(w, in)
	return errors.Join(err, in.Close())
}

// writeTar writes entries in their order, all with one time.
func writeTar(w io.Writer, when time.Time, entries []entry) error {
	t := tar.NewWriter(w)
	for i := range entries {
		e := &entries[i]
		h := &tar.Header{Name: e.name, Mode: e.mode, ModTime: when, Uid: e.uid, Gid: e.uid, Typeflag: tar.TypeReg, Format: tar.FormatPAX}
		if e.dir {
			h.Typeflag = tar.TypeDir
			h.Name = e.name + "/"
		} else {
			in, size, err := e.open()
			if err != nil {
				return err
			}
			h.Size = size
			if err := in.Close(); err != nil {
				return err
			}
		}
		if err := t.WriteHeader(h); err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
		if e.dir {
			continue
		}
		if err := e.copyTo(t); err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
	}
	return t.Close()
}

// tarGz makes a file of the release with these entries.
func (r *release) tarGz(name string, entries []entry) error {
	return writeFile(filepath.Join(r.out, name), func(w io.Writer) error {
		z, err := gzip.NewWriterLevel(w, r.level) // its header has no name and no time
		if err != nil {
			return err
		}
		return errors.Join(writeTar(z, r.time, entries), z.Close())
	})
}

// zip is the same for Windows.
func (r *release) zip(name string, entries []entry) error {
	return writeFile(filepath.Join(r.out, name), func(w io.Writer) error {
		z := zip.NewWriter(w)
		z.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) { return flate.NewWriter(w, r.level) })
		for i := range entries {
			e := &entries[i]
			h := &zip.FileHeader{Name: e.name, Method: zip.Deflate, Modified: r.time}
			h.SetMode(os.FileMode(e.mode))
			to, err := z.CreateHeader(h)
			if err == nil {
				err = e.copyTo(to)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", e.name, err)
			}
		}
		return z.Close()
	})
}

func writeFile(path string, write func(io.Writer) error) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}

// projectFile is a file of the checkout, at the same path below dir.
func (r *release) projectFile(dir, path string, mode int64) entry {
	return entry{name: dir + "/" + path, mode: mode, from: filepath.Join(r.root, filepath.FromSlash(path))}
}

// guideFiles are the files that the manual's installation steps use, except for the systemd units.
func (r *release) guideFiles(dir string) []entry {
	return []entry{
		r.projectFile(dir, "deploy/compose/peer-certs.sh", 0o755),
		r.projectFile(dir, "deploy/haproxy/haproxy.cfg", 0o644),
		r.projectFile(dir, "deploy/nginx/pemba.conf", 0o644),
		r.projectFile(dir, "deploy/systemd/pemba.env", 0o644),
		r.projectFile(dir, "deploy/systemd/source.env", 0o644),
		r.projectFile(dir, "deploy/systemd/sync.env", 0o644),
	}
}

// examples returns the paths of the examples, which the manual's commands name. It omits what
// editors and npm leave in a checkout.
func (r *release) examples() ([]string, error) {
	var paths []string
	err := fs.WalkDir(os.DirFS(r.root), "examples", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		stray := strings.HasPrefix(d.Name(), ".") || d.Name() == "node_modules"
		if stray && d.IsDir() {
			return fs.SkipDir
		}
		if !stray && d.Type().IsRegular() {
			paths = append(paths, path)
		}
		return nil
	})
	return paths, err
}

// changelog returns the paths of CHANGELOG.md and of the earlier releases' pages, to which it links.
func (r *release) changelog() ([]string, error) {
	earlier, err := fs.Glob(os.DirFS(r.root), "changelog/[0-9]*.md")
	return append([]string{"CHANGELOG.md"}, earlier...), err
}

// archives makes an archive for each platform: the binary, what to read first, the examples, and
// deployment files.
func (r *release) archives(context.Context) error {
	examples, err := r.examples()
	if err != nil {
		return err
	}
	changelog, err := r.changelog()
	if err != nil {
		return err
	}
	for _, p := range r.platforms {
		name := fmt.Sprintf("pemba_%s_%s_%s", r.version, p.os, p.arch)
		entries := []entry{{name: name + "/" + p.program(), mode: 0o755, from: r.binary(p)}}
		for _, file := range slices.Concat([]string{"LICENSE", "README.md"}, changelog, examples) {
			entries = append(entries, r.projectFile(name, file, 0o644))
		}
		entries = append(entries, entry{name: name + "/" + noticesFile, mode: 0o644, text: r.notices})
		if p.os != "windows" {
			entries = append(entries, r.guideFiles(name)...)
		}
		if p.os == "linux" {
			for _, unit := range systemdUnits() {
				entries = append(entries, r.projectFile(name, "deploy/systemd/"+unit, 0o644))
			}
		}
		write := r.tarGz
		ending := ".tar.gz"
		if p.os == "windows" {
			write = r.zip
			ending = ".zip"
		}
		if err := write(name+ending, entries); err != nil {
			return err
		}
	}
	return nil
}

// sumsFile is the last file that is written, in the form of sha256sum.
const sumsFile = "SHA256SUMS"

func (r *release) checksums() error {
	files, err := os.ReadDir(r.out)
	if err != nil {
		return err
	}
	var sums bytes.Buffer
	for _, f := range files {
		h := sha256.New()
		e := entry{from: filepath.Join(r.out, f.Name())}
		if err := e.copyTo(h); err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", h.Sum(nil), f.Name())
	}
	return os.WriteFile(filepath.Join(r.out, sumsFile), sums.Bytes(), 0o644)
}
