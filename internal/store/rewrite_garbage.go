package store

import (
	"bytes"
	"cmp"
	"context"
	"os"

	"github.com/pemba-authz/pemba/internal/lib/cpushare"
)

// Garbage is an estimate of what Compact would remove.
type Garbage struct {
	Bytes, TotalBytes int64 // of obsolete versions, and of all versions
	Versions          int64 // all versions
	LongestRun        int64 // obsolete versions in the key range where they slow down reads most
}

const (
	minGarbageBytes = 1 << 20
	minGarbageRun   = 2000 // skipping these takes about a millisecond
)

// Worthwhile reports whether a compaction pays for itself, in space or in the cost of reads.
func (g Garbage) Worthwhile() bool {
	return g.Bytes >= max(minGarbageBytes, g.TotalBytes/4) || g.LongestRun >= max(minGarbageRun, g.Versions/1000)
}

// Garbage scans all keys for versions that no reader at or above the floor can see.
func (s *Store) Garbage(ctx context.Context) (g Garbage, err error) {
	sn, err := s.Snapshot(0)
	if err != nil {
		return g, err
	}
	defer sn.Close()
	defer recoverRead(&err)
	floor := min(sn.db.readers.oldest(), sn.rev)
	records, err := sn.db.firstRecordKey(floor)
	if err != nil {
		return g, err
	}
	all, err := sn.view.scanVersions(nil)
	if err != nil {
		return g, err
	}
	defer all.close()
	var hidden []byte // the key whose remaining versions are obsolete
	var run int64
	pacer := cpushare.Pacer{Urgent: sn.db.store.lacksSpace}
	for all.seek(nil); all.valid(); all.next() {
		g.Versions++
		if g.Versions%stretchKeys == 0 {
			if err := ctx.Err(); err != nil {
				return g, err
			}
			pacer.Pause()
		}
		key := all.key()
		obsolete := bytes.Equal(key, hidden) || recordBefore(key, records)
		if !obsolete && all.version() <= floor {
			hidden = append(hidden[:0], key...)
			obsolete = all.removed()
		}
		g.TotalBytes += all.size()
		if obsolete {
			g.Bytes += all.size()
		}
		if obsolete && key[0] != tableChanges {
			run++
			g.LongestRun = max(g.LongestRun, run)
		} else {
			run = max(run-2, 0) // a few live keys among many obsolete ones do not end a run
		}
	}
	return g, cmp.Or(sn.view.fault(), ctx.Err())
}

// Unreclaimed is a cheap substitute for Garbage, for a database of which nothing else is known. It
// reads only the records below the floor. Bytes is their size, and at least 1 if the floor has moved
// since the database was loaded or compacted. It is 0 if the store cannot be read.
func (s *Store) Unreclaimed() (g Garbage) {
	sn, err := s.Snapshot(0)
	if err != nil {
		return g
	}
	defer sn.Close()
	g.TotalBytes = sn.db.backend.size()
	switch floor := sn.db.readers.oldest(); {
	case floor > sn.db.identity.floor:
		g.Bytes = max(s.HistoryBytes(0, floor), 1)
	case floor > 0: // a dump has the records that its source had not removed yet
		g.Bytes = s.HistoryBytes(0, floor-1)
	}
	return g
}

// firstRecordKey returns the key at which the records begin that readers at a floor need.
// prune removes the earlier ones too, but only as further transactions arrive.
func (d *database) firstRecordKey(floor Revision) ([]byte, error) {
	if floor == 0 {
		return nil, nil
	}
	rev, err := d.backend.view(floor).newest(tableChanges)
	return revisionPrefix(tableChanges, rev), err
}

func recordBefore(key, first []byte) bool {
	return key[0] == tableChanges && bytes.Compare(key, first) < 0
}

// HistoryBytes estimates how much the revisions in [from, to] changed, by the size of their
// records and of the versions that only Compact removes. It is 0 if the store cannot be read.
func (s *Store) HistoryBytes(from, to Revision) (n int64) {
	sn, err := s.Snapshot(0)
	if err != nil {
		return 0
	}
	defer sn.Close()
	all, err := sn.view.scanVersions([]byte{tableChanges}) // including pruned ones
	if err != nil {
		return 0
	}
	defer all.close()
	end := revisionPrefix(tableChanges, to+1)
	for all.seek(revisionPrefix(tableChanges, from)); all.valid() && recordBefore(all.key(), end); all.next() {
		n += all.size()
	}
	return n + sn.db.backend.view(min(to, sn.rev)).overflowBytes(from)
}

// DiskBytes returns the disk space of the database, including its write-ahead logs. For a store
// in memory it is 0.
func (s *Store) DiskBytes() (n uint64, err error) {
	if s.dir == nil {
		return 0, nil
	}
	files, err := os.ReadDir(s.db().backend.dir)
	for _, f := range files {
		if info, err := f.Info(); err == nil { // otherwise Badger has just removed it
			n += blocks(info)
		}
	}
	return n, err
}
