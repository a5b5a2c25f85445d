package badgerguard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4/pb"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/store/internal/fileio"
)

// Manifest is the file with Badger's list of tables.
const Manifest = "MANIFEST"

// tableList reads Badger's list of tables while Badger writes to it. The list is a
// log of changes: writing a memory table adds a table; a compaction adds the tables
// that it wrote and removes those that it read, in one change. At times, Badger
// replaces the file by a new one that begins with all tables.
type tableList struct {
	name   string
	file   *os.File // the old file even after it was replaced
	read   int64    // bytes of the file that were read
	tables map[uint64]*pb.ManifestChange

	// crashed means that nothing writes the file, and that a power failure may have left its last
	// change with the right size but the wrong contents.
	crashed bool
}

// tableChange is one change of the list.
type tableChange struct {
	added, removed []*pb.ManifestChange // with the data from when they were added
}

// compaction reports whether the change comes from a compaction.
func (c *tableChange) compaction() bool { return len(c.removed) > 0 }

const (
	listHeader = 8 // of the file: a magic number and two versions
	listFrame  = 8 // of each change: its length and its checksum
)

// listMagic is the header of a list.
const listMagic = "Bdgr\x00\x00\x00\x08"

// openTableList opens the list of a directory. It starts reading at the file from,
// which may be one that Badger has replaced.
func openTableList(dir, from string) (*tableList, error) {
	f, err := os.Open(from)
	if err != nil {
		return nil, err
	}
	return &tableList{name: filepath.Join(dir, Manifest), file: f, read: listHeader, tables: map[uint64]*pb.ManifestChange{}}, nil
}

func (l *tableList) close() error { return l.file.Close() }

// next returns the changes since the last call.
func (l *tableList) next() ([]tableChange, error) {
	replaced, err := l.replaced() // checked first, because after this nothing more is written to the old file
	if err != nil {
		return nil, err
	}
	changes, err := l.rest()
	if err != nil || !replaced {
		return changes, err
	}
	f, err := os.Open(l.name)
	if err != nil {
		return nil, err
	}
	if err := l.file.Close(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	l.file = f
	l.read = listHeader
	old := l.tables
	l.tables = map[uint64]*pb.ManifestChange{}
	all, err := l.rest()
	if err == nil && len(all) == 0 {
		err = errors.New("the manifest was replaced by an empty one")
	}
	if err != nil {
		return nil, err
	}
	return append(append(changes, difference(old, all[0].added)), all[1:]...), nil
}

// replaced reports whether Badger has replaced the file.
func (l *tableList) replaced() (bool, error) {
	now, err := os.Stat(l.name)
	if err != nil {
		return false, err
	}
	read, err := l.file.Stat()
	return err == nil && !os.SameFile(now, read), err
}

// difference returns the change with which a new file begins. Badger does not write
// that change itself, but all tables after it.
func difference(old map[uint64]*pb.ManifestChange, now []*pb.ManifestChange) tableChange {
	var c tableChange
	gone := maps.Clone(old)
	for _, t := range now {
		if before := old[t.Id]; before != nil && before.Level == t.Level {
			delete(gone, t.Id)
			continue
		}
		c.added = append(c.added, t)
	}
	for _, t := range gone {
		c.removed = append(c.removed, t)
	}
	return c
}

// rest reads the file to its end, or to an incomplete change.
func (l *tableList) rest() ([]tableChange, error) {
	info, err := l.file.Stat()
	if err != nil {
		return nil, err
	}
	var changes []tableChange
	for {
		var frame [listFrame]byte
		if info.Size()-l.read < listFrame {
			return changes, nil
		}
		if _, err := l.file.ReadAt(frame[:], l.read); err != nil {
			return nil, err
		}
		size := int64(binary.BigEndian.Uint32(frame[:4]))
		if info.Size()-l.read-listFrame < size {
			return changes, nil
		}
		data := make([]byte, size)
		if _, err := l.file.ReadAt(data, l.read+listFrame); err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		var set pb.ManifestChangeSet
		if crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)) != binary.BigEndian.Uint32(frame[4:]) {
			if l.crashed && l.read+listFrame+size == info.Size() {
				return changes, nil
			}
			return nil, fmt.Errorf("the manifest has a wrong checksum at byte %d", l.read)
		}
		if err := proto.Unmarshal(data, &set); err != nil {
			return nil, err
		}
		l.read += listFrame + size
		changes = append(changes, l.apply(set.Changes))
	}
}

// apply applies one change.
func (l *tableList) apply(all []*pb.ManifestChange) tableChange {
	var c tableChange
	for _, t := range all {
		if t.Op == pb.ManifestChange_CREATE {
			l.tables[t.Id] = t
			c.added = append(c.added, t)
		} else if old := l.tables[t.Id]; old != nil {
			delete(l.tables, t.Id)
			c.removed = append(c.removed, old)
		}
	}
	return c
}

// writeList replaces the list of a directory.
func writeList(dir string, tables map[uint64]*pb.ManifestChange) error {
	text, err := encodeList(tables)
	if err != nil {
		return err
	}
	return fileio.Write(filepath.Join(dir, Manifest), string(text))
}

// encodeList returns a list that begins with an empty change, like that of a new database: see
// readTableList.
func encodeList(tables map[uint64]*pb.ManifestChange) ([]byte, error) {
	var set pb.ManifestChangeSet
	for _, t := range tables {
		set.Changes = append(set.Changes, t)
	}
	data, err := proto.Marshal(&set)
	if err != nil {
		return nil, err
	}
	text := append([]byte(listMagic), make([]byte, listFrame)...)
	text = binary.BigEndian.AppendUint32(text, uint32(len(data)))
	text = binary.BigEndian.AppendUint32(text, crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)))
	return append(text, data...), nil
}

// Badger may replace the list in the very change of a compaction that lost a table.
// So the current file has a second link, which still has the tables from before
// that change.
const keptList = "MANIFEST-KEPT"

// keepList creates this link. A file system without hard links does without, which
// rarely matters: Badger replaces the list once in ten thousand removed tables.
func keepList(dir string) error {
	kept := filepath.Join(dir, keptList)
	if err := os.Remove(kept); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	_ = os.Link(filepath.Join(dir, Manifest), kept)
	return nil
}
