package badgerguard

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/pemba-authz/pemba/internal/store/internal/fileio"
)

// undo undoes the newest compactions of a database that is not open, as long as
// everything that they read still exists: then the watch had not confirmed them
// yet. Undoing a confirmed one does no harm, because it is just repeated. Tables
// written from memory stay.
type undo struct {
	dir         string
	tables      map[uint64]*pb.ManifestChange // the list afterward
	compactions int
	torn        bool

	inputs  map[uint64]bool // of the compactions; needed until the list is written
	outputs map[uint64]bool // that none of them has read
	copies  []string        // names of inputs that only exist in keptTables
}

// planUndo changes no file.
func planUndo(dir string) (*undo, error) {
	list, changes, err := readTableList(dir)
	if err != nil {
		return nil, err
	}
	defer func() { _ = list.close() }() // only read
	header := make([]byte, listHeader)
	if _, err := list.file.ReadAt(header, 0); err != nil {
		return nil, fmt.Errorf("reading its header: %w", err)
	}
	if string(header) != listMagic {
		return nil, errors.New("its header is damaged")
	}
	info, err := list.file.Stat()
	if err != nil {
		return nil, err
	}
	u := &undo{dir: dir, tables: list.tables, torn: list.read < info.Size(), inputs: map[uint64]bool{}, outputs: map[uint64]bool{}}
	for _, c := range slices.Backward(changes) {
		if !c.compaction() {
			continue
		}
		copies, whole, err := list.whole(&c, dir, filepath.Join(dir, keptTables))
		if err != nil || !whole {
			return u, err
		}
		u.copies = append(u.copies, copies...)
		u.add(&c)
	}
	return u, nil
}

func (u *undo) add(c *tableChange) {
	for _, t := range c.added {
		delete(u.tables, t.Id)
		u.outputs[t.Id] = !u.inputs[t.Id]
	}
	for _, t := range c.removed {
		u.tables[t.Id] = t
		u.inputs[t.Id] = true
		delete(u.outputs, t.Id)
	}
	u.compactions++
}

// tablePaths returns where the listed tables are before apply.
func (u *undo) tablePaths() (paths []string) {
	for _, id := range slices.Sorted(maps.Keys(u.tables)) {
		name := table.IDToFilename(id)
		if slices.Contains(u.copies, name) {
			name = filepath.Join(keptTables, name)
		}
		paths = append(paths, filepath.Join(u.dir, name))
	}
	return paths
}

// apply writes the list, after restoring the tables that only exist as copies.
func (u *undo) apply() error {
	kept := filepath.Join(u.dir, keptTables)
	anew, err := fileio.Unsynced(u.dir) // if so, the list on the disk may differ from what the system shows
	if err != nil {
		return err
	}
	for _, name := range u.copies {
		if err := fileio.Copy(filepath.Join(u.dir, name), filepath.Join(kept, name)); err != nil {
			return err
		}
	}
	if u.compactions > 0 || u.torn || anew {
		if err := writeList(u.dir, u.tables); err != nil {
			return fmt.Errorf("rolling back %d unfinished compactions: %w", u.compactions, err)
		}
	}
	return os.RemoveAll(kept)
}

// readTableList returns the list of tables with the changes that led to it. The list that was kept
// is read first if Badger has replaced its own with a new one that begins with all tables.
func readTableList(dir string) (*tableList, []tableChange, error) {
	if now := begin(filepath.Join(dir, Manifest)); now != [listFrame]byte{} && now != begin(filepath.Join(dir, keptList)) {
		list, changes, err := readTableListFrom(dir, keptList)
		if err == nil || fileio.Remedy(dir, err) != "" {
			return list, changes, err
		}
	}
	return readTableListFrom(dir, Manifest)
}

func readTableListFrom(dir, name string) (*tableList, []tableChange, error) {
	list, err := openTableList(dir, filepath.Join(dir, name))
	if err != nil {
		return nil, nil, err
	}
	list.crashed = true
	changes, err := list.next()
	if err != nil {
		return nil, nil, errors.Join(err, list.close())
	}
	return list, changes, nil
}

// begin returns the length and the checksum of the first change in a list.
func begin(name string) (frame [listFrame]byte) {
	if f, err := os.Open(name); err == nil {
		_, _ = f.ReadAt(frame[:], listHeader) // a list that cannot be read is reported later
		_ = f.Close()
	}
	return frame
}

// whole reports whether every table that a compaction read still exists, and
// returns the names of those that only exist as copies.
func (l *tableList) whole(c *tableChange, dir, kept string) (copies []string, whole bool, err error) {
	for _, t := range c.removed {
		name := table.IDToFilename(t.Id)
		if l.tables[t.Id] != nil { // the number has been used for another table
			return nil, false, nil
		}
		err := checkTable(filepath.Join(dir, name))
		if err == nil {
			continue
		}
		if fileio.Remedy(dir, err) == "" {
			err = checkTable(filepath.Join(kept, name))
		}
		if fileio.Remedy(dir, err) != "" { // the table may be whole, and the only copy of its data
			return nil, false, err
		}
		if err != nil {
			return nil, false, nil
		}
		copies = append(copies, name)
	}
	return copies, true, nil
}
