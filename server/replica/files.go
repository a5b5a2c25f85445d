package replica

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/pemba-authz/pemba/server/store"
)

// The contents of the data directory besides the store's files.
const (
	raftDir = "raft"
	logFile = "log.db"
)

// files are raft's log, votes and snapshots.
type files struct {
	logs      raft.LogStore
	sized     *sizedLog // logs, once a replica uses them
	found     logSizes  // the entries of the log file, until then
	stable    raft.StableStore
	snapshots *snapshots
	durable   bool // they survive the process
	fresh     bool // they were empty when they were opened
	close     func() error
}

// openFiles opens the files, or creates them.
func (r *Replica) openFiles() (*files, error) {
	f, err := openFiles(&r.config)
	if err != nil && r.removeUnusedLog(err) {
		f, err = openFiles(&r.config)
	}
	if remedy := store.Remedy(r.config.Dir, err); remedy != "" {
		err = fmt.Errorf("%w; %s, then restart", err, remedy)
	}
	if err != nil {
		return nil, err
	}
	s := f.snapshots
	s.settle, s.dump, s.whole, s.first = r.store.Settle, r.dump, r.newScratch, r.store.Head()
	stamped := &appliedLog{LogStore: f.logs, applied: r.machine.index.Load}
	err = r.checkEnd(f.logs)
	if err == nil {
		err = stamped.replay(r.machine)
	}
	if err != nil {
		return nil, errors.Join(err, f.close())
	}
	if f.durable {
		stamped.LogStore = &diskLog{LogStore: stamped.LogStore, fail: func(err error) {
			store.NoteUnsynced(filepath.Join(r.config.Dir, raftDir))
			r.fail(err)
		}}
	}
	if f.sized, err = newSizedLog(stamped, f.found, r.config.maxLogBytes()/16); err != nil {
		return nil, errors.Join(err, f.close())
	}
	f.logs, f.found = f.sized, nil
	return f, nil
}

func openFiles(c *Config) (*files, error) {
	if c.InMemory {
		s := raft.NewInmemStore()
		snapshots := &snapshots{SnapshotStore: raft.NewInmemSnapshotStore()}
		return &files{logs: s, stable: s, snapshots: snapshots, fresh: true, close: func() error { return nil }}, nil
	}
	snapshots, err := openSnapshots(c)
	if err != nil {
		return nil, err
	}
	all, err := snapshots.List()
	if err != nil {
		return nil, fmt.Errorf("listing raft snapshots: %w", err)
	}
	if len(all) > 0 {
		snapshots.newest.Store(all[0].Index)
	}
	dir := filepath.Join(c.Dir, raftDir)
	file := filepath.Join(dir, logFile)
	if err := store.Resync(dir, logFile, journalName); err != nil {
		return nil, fmt.Errorf("rewriting the log after a failed disk write: %w", err)
	}
	var found logSizes
	b, err := openLogAfter(raftboltdb.Options{
		Path:                    file,
		BoltOptions:             &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, Timeout: time.Second},
		MsgpackUseNewTimeFormat: true,
		NoSync:                  c.unsynced,
	}, func(sizes logSizes) error {
		found = sizes
		return shrinkLog(c, file, sizes.bytes())
	})
	if err != nil {
		return nil, fmt.Errorf("opening the log %s: %w", file, err)
	}
	l, err := openJournal(c.Dir, b)
	if err == nil {
		err = l.settle()
	}
	var last uint64
	if err == nil {
		last, err = l.LastIndex()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("reading the log: %w", err), b.Close())
	}
	if c.unsynced {
		l.direct = -1
	}
	return &files{logs: &checkedLog{l, file}, found: found, stable: b, snapshots: snapshots, durable: true, fresh: last == 0 && len(all) == 0, close: l.close}, nil
}
