package badgerguard

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
	"google.golang.org/protobuf/proto"
)

// Badger checks the checksums of a table when it opens or writes it, but not when
// it reads from it. Its own check of all tables reads them without a pause, and
// panics at some kinds of damage. So a start and the daily verification read the
// tables here, block by block, from the files.

// DamagedError means that a table does not contain what was written.
type DamagedError struct {
	table string
	err   error
}

func (e *DamagedError) Error() string { return fmt.Sprintf("table %s: %v", e.table, e.err) }
func (e *DamagedError) Unwrap() error { return e.err }

// CheckBlocks checks the checksum of every block of every table. It calls rest
// after each block with the number of bytes read. It returns a *DamagedError, or
// why the tables could not be read. The tables must not be compressed.
func CheckBlocks(db *badger.DB, dir string, rest func(read int) error) error {
	if dir == "" {
		return checkMemory(db)
	}
	for _, t := range db.Tables() {
		name := table.IDToFilename(t.ID)
		_, err := checkFile(filepath.Join(dir, name), rest)
		if damage := (*DamagedError)(nil); errors.As(err, &damage) || errors.Is(err, fs.ErrNotExist) {
			// A compaction removes tables from the list before it empties and
			// deletes their files.
			if !lists(db, t.ID) {
				continue
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkMemory lets Badger check tables that have no file.
func checkMemory(db *badger.DB) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = &DamagedError{"in memory", fmt.Errorf("%.300v", p)}
		}
	}()
	if err := db.VerifyChecksum(); err != nil {
		return &DamagedError{"in memory", err}
	}
	return nil
}

// lists reports whether the database still uses a table.
func lists(db *badger.DB, id uint64) bool {
	return slices.ContainsFunc(db.Tables(), func(t badger.TableInfo) bool { return t.ID == id })
}

// checkFile checks the checksums of one table, and returns its highest version.
func checkFile(name string, rest func(read int) error) (newest uint64, _ error) {
	f, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }() // only read
	damaged := func(err error) error { return &DamagedError{filepath.Base(name), err} }
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	index, err := readIndex(f, info.Size())
	if err != nil {
		return 0, damaged(fmt.Errorf("its index: %w", err))
	}
	blocks := bufio.NewReaderSize(f, readBuffer)
	var buf []byte
	var at fb.BlockOffset
	var end int64 // of the previous block
	for i := range index.OffsetsLength() {
		if !index.Offsets(&at, i) || int64(at.Offset()) != end || end+int64(at.Len()) > info.Size() {
			return 0, damaged(fmt.Errorf("its index has no offset for block %d", i))
		}
		end += int64(at.Len())
		buf = slices.Grow(buf[:0], int(at.Len()))[:at.Len()]
		if _, err := io.ReadFull(blocks, buf); err != nil {
			return 0, damaged(fmt.Errorf("block %d: %w", i, err))
		}
		if err := checkBlock(buf); err != nil {
			return 0, damaged(fmt.Errorf("block %d: %w", i, err))
		}
		if err := rest(len(buf)); err != nil {
			return 0, err
		}
	}
	return index.MaxVersion(), nil
}

// newestInTable returns the highest version of a table whose index is intact.
func newestInTable(name string) (uint64, error) {
	f, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }() // only read
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	index, err := readIndex(f, info.Size())
	if err != nil {
		return 0, err
	}
	return index.MaxVersion(), nil
}

// readIndex reads the index at the end of a table, and checks its checksum.
func readIndex(r io.ReaderAt, size int64) (*fb.TableIndex, error) {
	sum, from, err := lastPart(r, size)
	if err != nil {
		return nil, err
	}
	data, _, err := lastPart(r, from)
	if err != nil {
		return nil, err
	}
	if len(data) == 0 { // zeros pass as an empty index with its checksum
		return nil, io.ErrUnexpectedEOF
	}
	if err := checkSum(data, sum); err != nil {
		return nil, err
	}
	return fb.GetRootAsTableIndex(data, 0), nil
}

// lastPart reads the part that ends at a position, where its length is, and returns
// where it begins.
func lastPart(r io.ReaderAt, end int64) (part []byte, from int64, err error) {
	if from, err = skipBack(r, end); err != nil {
		return nil, 0, err
	}
	part = make([]byte, end-lengthSize-from)
	_, err = r.ReadAt(part, from)
	return part, from, err
}

// checkBlock checks the checksum of a block. A block has its entries, their
// checksum, and the length of the checksum.
func checkBlock(block []byte) error {
	end := len(block) - lengthSize
	if end < 0 {
		return io.ErrUnexpectedEOF
	}
	from := end - int(binary.BigEndian.Uint32(block[end:]))
	if from < 0 {
		return errors.New("the length of its checksum is wrong")
	}
	return checkSum(block[:from], block[from:end])
}

func checkSum(data, sum []byte) error {
	want := &pb.Checksum{}
	if err := proto.Unmarshal(sum, want); err != nil {
		return fmt.Errorf("its checksum cannot be read: %w", err)
	}
	if want.GetAlgo() != pb.Checksum_CRC32C && want.GetAlgo() != pb.Checksum_XXHash64 {
		return fmt.Errorf("its checksum is of the unknown kind %d", want.GetAlgo()) // Badger would panic
	}
	return y.VerifyChecksum(data, want)
}
