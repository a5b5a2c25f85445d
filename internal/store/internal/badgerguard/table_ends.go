package badgerguard

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
)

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
	end -= int64(len(length))
	if end < 0 {
		return 0, io.ErrUnexpectedEOF
	}
	if _, err := r.ReadAt(length[:], end); err != nil {
		return 0, err
	}
	end -= int64(binary.BigEndian.Uint32(length[:]))
	if end < 0 {
		return 0, io.ErrUnexpectedEOF
	}
	return end, nil
}
