package badgerguard

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/pemba-authz/pemba/server/store/internal/fileio"
)

// UndoCompactions undoes the newest compactions of a database that is not open, as
// long as everything that they read still exists: then the watch had not confirmed
// them yet. Undoing a confirmed one does no harm, because it is just repeated.
// Tables written from memory stay.
func UndoCompactions(dir string) error {
	kept := filepath.Join(dir, keptTables)
	list, changes, err := readTableList(dir)
	if list == nil || err != nil {
		return errors.Join(err, os.RemoveAll(kept))
	}
	anew, err := fileio.Unsynced(dir) // if so, the list on the disk may differ from what the system shows
	if err != nil {
		return errors.Join(err, list.close())
	}
	undone := 0
	var copies []string
	for _, c := range slices.Backward(changes) {
		if !c.compaction() {
			continue
		}
		from, whole, err := list.whole(&c, dir, kept)
		if err != nil {
			return errors.Join(err, list.close())
		}
		if !whole {
			break
		}
		copies = append(copies, from...)
		for _, t := range c.added {
			delete(list.tables, t.Id)
		}
		for _, t := range c.removed {
			list.tables[t.Id] = t
		}
		undone++
	}
	if undone > 0 || anew {
		err = list.restore(dir, kept, copies)
	}
	if err = errors.Join(err, list.close()); err != nil {
		return fmt.Errorf("rolling back %d unfinished compactions: %w", undone, err)
	}
	return os.RemoveAll(kept)
}

// readTableList returns the list of tables with the changes that led to it; nil if
// there is none, or if Badger will refuse it. The list that was kept is read first
// if Badger has replaced its own with a new one that begins with all tables.
func readTableList(dir string) (*tableList, []tableChange, error) {
	names := []string{keptList, Manifest}
	if now := begin(filepath.Join(dir, Manifest)); now == [listFrame]byte{} || now == begin(filepath.Join(dir, keptList)) {
		names = names[1:]
	}
	for _, name := range names {
		list, err := openTableList(dir, filepath.Join(dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		changes, err := list.next()
		if err == nil {
			return list, changes, nil
		}
		if fileio.Remedy(dir, err) != "" {
			return nil, nil, errors.Join(err, list.close())
		}
		if err := list.close(); err != nil {
			return nil, nil, err
		}
	}
	return nil, nil, nil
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

// restore writes the list, after restoring the tables that only exist as copies.
func (l *tableList) restore(dir, kept string, copies []string) error {
	for _, name := range copies {
		if err := fileio.Copy(filepath.Join(dir, name), filepath.Join(kept, name)); err != nil {
			return err
		}
	}
	return l.write()
}
