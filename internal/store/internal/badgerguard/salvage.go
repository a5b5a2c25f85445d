package badgerguard

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// Badger cannot read a damaged database: it changes files when it opens them, ends the process at
// failed assertions, and takes a bad block for the end of its table. Its merge also relies on the
// order of the keys, which one flipped bit breaks. So a salvage parses the files itself, and leaves
// the order to its caller.

// Version is a version of a key, as a file has it.
type Version struct {
	Key, Value []byte
	Revision   uint64
	Mark       byte // Badger's user byte
	Deleted    bool
}

// Salvage reads what is left of a database, and changes no file.
type Salvage struct {
	// Visit gets the versions in any order, some more than once, and also those of blocks with a
	// wrong checksum. Key is not empty. The slices are valid until it returns.
	Visit func(Version) error
	// Fault is told of each file that is missing or damaged.
	Fault func(string)
}

const (
	revisionSize = 8 // follows each key
	maxKey       = 65000
	deletedBit   = 1
)

func (s *Salvage) visit(key []byte, v y.ValueStruct) error {
	if len(key) <= revisionSize || len(key) > maxKey+revisionSize {
		return nil
	}
	revision := math.MaxUint64 - y.BytesToU64(key[len(key)-revisionSize:])
	return s.Visit(Version{Key: y.ParseKey(key), Value: v.Value, Revision: revision, Mark: v.UserMeta, Deleted: v.Meta&deletedBit != 0})
}

// Read reads the database in dir, and the tables in spare, which need not exist. Tables that the
// manifest does not know are included, because it may have lost its end.
func (s *Salvage) Read(dir, spare string) error {
	listed, removed, err := s.readManifest(dir)
	if err != nil {
		return err
	}
	missing := maps.Clone(listed)
	for _, from := range []string{dir, spare} {
		files, err := os.ReadDir(from)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for _, f := range files {
			name := filepath.Join(from, f.Name())
			id, isTable := table.ParseFileID(f.Name())
			switch {
			case from == spare && sameFile(name, filepath.Join(dir, f.Name())):
			case filepath.Ext(name) == ".mem":
				err = s.readFile(name, true, s.readLog)
			case isTable && (listed[id] || !removed[id]): // a removed one may revive deleted keys
				err = s.readFile(name, missing[id], s.readTable) // a crash leaves unlisted ones unfinished
				delete(missing, id)
			}
			if err != nil {
				return err
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(missing)) {
		s.Fault(filepath.Join(dir, table.IDToFilename(id)) + " is missing")
	}
	return nil
}

func sameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}

// readManifest returns the tables that are in use, and those that compactions have removed.
func (s *Salvage) readManifest(dir string) (listed, removed map[uint64]bool, _ error) {
	listed = map[uint64]bool{}
	removed = map[uint64]bool{}
	name := filepath.Join(dir, Manifest)
	err := s.readFile(name, true, func(f *os.File, size int64) (string, error) {
		list := &tableList{file: f, read: listHeader, tables: map[uint64]*pb.ManifestChange{}}
		changes, err := list.rest()
		if err != nil {
			return err.Error(), nil
		}
		for _, c := range changes {
			for _, t := range c.removed {
				removed[t.Id] = true
			}
		}
		for id := range list.tables {
			listed[id] = true
		}
		if list.read != size {
			return "its last change is incomplete", nil
		}
		return "", nil
	})
	return listed, removed, err
}

// readFile calls read, and reports the damage that it returns if the file should be complete.
func (s *Salvage) readFile(name string, complete bool, read func(f *os.File, size int64) (damage string, _ error)) error {
	f, err := os.Open(name)
	if errors.Is(err, fs.ErrPermission) {
		return err
	}
	var info fs.FileInfo
	if err == nil {
		defer func() { _ = f.Close() }() // only read
		info, err = f.Stat()
	}
	if err != nil {
		s.Fault(err.Error())
		return nil
	}
	damage, err := read(f, info.Size())
	if damage != "" && complete {
		s.Fault(fmt.Sprintf("%s is damaged: %s", name, damage))
	}
	return err
}
