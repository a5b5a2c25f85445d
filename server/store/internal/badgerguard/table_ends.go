package badgerguard

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
)

// CheckTables checks the ends of the tables, which have the length of their index.
// Badger does not check these lengths, and would crash on a table that has lost its
// end. Tables that are not in the list were not finished when a process ended.
// Badger itself reports missing tables and a damaged list. With an error, it returns
// the name of the table.
func CheckTables(dir string) (string, error) {
	for _, name := range listedTables(dir) {
		err := checkTable(filepath.Join(dir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return name, err
		}
	}
	return "", nil
}

// checkTable checks the end of a table: its index, the length of that, a checksum,
// and the length of that.
func checkTable(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil {
		rest := info.Size()
		for range 2 {
			if err == nil {
				rest, err = skipBack(f, rest)
			}
		}
	}
	return errors.Join(err, f.Close())
}

// lengthSize is the size in bytes of a part's length, which follows the part.
const lengthSize = 4

// skipBack returns where the part begins that ends at a position, where its length
// is.
func skipBack(r io.ReaderAt, end int64) (int64, error) {
	var length [lengthSize]byte
	if end -= int64(len(length)); end < 0 {
		return 0, io.ErrUnexpectedEOF
	}
	if _, err := r.ReadAt(length[:], end); err != nil {
		return 0, err
	}
	if end -= int64(binary.BigEndian.Uint32(length[:])); end < 0 {
		return 0, io.ErrUnexpectedEOF
	}
	return end, nil
}

// listedTables returns the names of the tables in the database of a directory, none
// if their list cannot be read.
func listedTables(dir string) []string {
	f, err := os.Open(filepath.Join(dir, Manifest))
	if err != nil {
		return nil
	}
	defer func() { _ = f.Close() }() // only read
	m, _, err := badger.ReplayManifestFile(f, 0, badger.DefaultOptions(dir))
	if err != nil {
		return nil
	}
	var names []string
	for id := range m.Tables {
		names = append(names, table.IDToFilename(id))
	}
	return names
}
