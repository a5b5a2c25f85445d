package store

import (
	"errors"
	"log/slog"
	"os"
	"slices"

	"github.com/dgraph-io/badger/v4/y"
)

// A database that was written without overflow may have a table that the node lacks the memory to
// compact. Badger would try that soon after it opens, before the cluster can agree on a new format.
// So such a database is first copied, with compactions off.

// oversizedTable is the multiple of a memory table above which a table is a risk. Building one takes
// about three times its size, and a memory table is a fixed share of the memory limit.
const oversizedTable = 4

// splitOversizedTables returns the origin of the database to open: a durable copy if one was needed
// and possible, or else the current one. The caller verifies the copy before it switches to it.
func (s *Store) splitOversizedTables() (identity, error) {
	current := s.dir.identity
	path := s.dir.database(current)
	limit := oversizedTable * s.config.memTable
	largest, total, err := tableSizes(path)
	if err != nil || largest <= limit {
		return current, err
	}
	source, err := openWithoutCompactions(path, &s.config)
	if err != nil {
		return current, err
	}
	found, err := source.hasOversizedHistory(limit)
	if found {
		current = s.migrate(source, largest, total)
	}
	return current, errors.Join(err, source.close())
}

// migrate returns the origin of a copy of the source. If it cannot make one, the node starts with
// the source, as the release that wrote it did.
func (s *Store) migrate(source *backend, largest, total int64) identity {
	log := s.config.Logger
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	log = log.With("largest_table_bytes", largest, "database_bytes", total)
	const risk = "a frequently rewritten key fills a table whose compaction may exhaust the memory; "
	if s.config.KeepFormat && !s.config.upgrade.isAllowed() {
		log.Warn(risk + "restart without --max-cluster-version to split it")
		return s.dir.identity
	}
	log.Info("copying the database to split the table of a frequently rewritten key; the node starts afterward")
	copied, err := s.copyDatabase(source, total)
	if err != nil {
		log.Warn(risk+"the next start tries again to split it", "error", err)
		return s.dir.identity
	}
	return copied
}

// copyDatabase copies every version, including those after the state at which the store is opened.
func (s *Store) copyDatabase(source *backend, size int64) (o identity, err error) {
	if err := s.checkSpace(uint64(size) + s.config.MinFree/4); err != nil {
		return o, err
	}
	o = s.dir.identity
	o.name, err = s.dir.newName()
	if err != nil {
		return o, err
	}
	s.AllowNewFormat()
	tables, err := newBulk(s.dir.database(o), &s.config)
	if err != nil {
		return o, err
	}
	if err := source.view(^Revision(0)).versions(func() Revision { return 0 }, tables.add); err != nil {
		return o, tables.cancel(err)
	}
	copied, err := tables.finish()
	if err != nil {
		return o, err
	}
	return o, copied.close()
}

// hasOversizedHistory reports whether one key is the reason for a table above a size. That can only
// be its last key, because a full table ends as soon as the key changes.
func (b *backend) hasOversizedHistory(limit int64) (bool, error) {
	for _, table := range b.db.Tables() {
		if int64(table.OnDiskSize) <= limit/2 {
			continue
		}
		long, err := b.hasLongHistory(slices.Clone(y.ParseKey(table.Right)), ^Revision(0), limit/2)
		if long || err != nil {
			return long, err
		}
	}
	return false, nil
}

func tableSizes(dir string) (largest, total int64, _ error) {
	names, err := filesMatching(dir, tablePattern)
	if err != nil {
		return 0, 0, err
	}
	for _, name := range names {
		info, err := os.Stat(name)
		if err != nil {
			return 0, 0, err
		}
		largest = max(largest, info.Size())
		total += info.Size()
	}
	return largest, total, nil
}
