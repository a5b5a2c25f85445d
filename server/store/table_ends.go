package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// checkTables checks the ends of the tables, which have the length of their index.
// Badger does not check these lengths, and would crash on a table that has lost its
// end. Tables that are not in the list were not finished when a process ended.
// Badger itself reports missing tables and a damaged list.
func (d *directory) checkTables() error {
	for _, name := range listedTables(d.database(d.origin)) {
		err := checkTable(filepath.Join(d.database(d.origin), name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return openError(d.path, fmt.Sprintf("table %s is damaged", name), err)
		}
	}
	return nil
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
