package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/server/replica/internal/raftfix"
	"github.com/pemba-authz/pemba/server/replica/internal/raftlog"
	"github.com/pemba-authz/pemba/server/store"
)

// The contents of the data directory besides the store's files.
const (
	raftDir = raftlog.Dir
	logFile = raftlog.File
)

// DamagedLogError means that the log is damaged, so the node does not start. Its fields are
// File and Msg.
type DamagedLogError = raftlog.DamagedError

// files are raft's log, votes and snapshots.
type files struct {
	logs      raft.LogStore
	sized     *raftlog.Sized // logs, once a replica uses them
	found     raftlog.Sizes  // the entries of the log file, until then
	stable    raft.StableStore
	saveVote  func(v raftfix.Vote, downgradable bool) error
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
		stamped.LogStore = raftlog.OnDisk(stamped.LogStore, func(err error) {
			store.NoteUnsynced(filepath.Join(r.config.Dir, raftDir))
			r.fail(err)
		})
	}
	stamped.LogStore = &damageLog{LogStore: stamped.LogStore, found: r.foundDamage}
	s.damaged = r.foundDamage
	if f.sized, err = raftlog.NewSized(stamped, f.found, r.config.maxLogBytes()/16); err != nil {
		return nil, errors.Join(err, f.close())
	}
	f.logs, f.found = f.sized, nil
	return f, nil
}

func openFiles(c *Config) (*files, error) {
	if c.InMemory {
		s := raft.NewInmemStore()
		snapshots := &snapshots{SnapshotStore: raft.NewInmemSnapshotStore()}
		forget := func(raftfix.Vote, bool) error { return nil } // raftfix.Votes has it for as long as the log exists
		return &files{logs: s, stable: s, saveVote: forget, snapshots: snapshots, fresh: true, close: func() error { return nil }}, nil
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
	_, alone := c.Network.(*noNetwork)
	l, err := raftlog.Open(raftlog.Config{Dir: c.Dir, Logger: c.Logger, MaxBytes: c.maxLogBytes(), NoSync: c.unsynced, Votes: !alone})
	if err != nil {
		return nil, err
	}
	found := l.Sizes
	l.Sizes = nil
	return &files{logs: l, found: found, stable: l.Stable, saveVote: l.SaveVote, snapshots: snapshots, durable: true, fresh: l.Empty && len(all) == 0, close: l.Close}, nil
}

// checkEnd checks that the log contains everything that was applied from it.
// Entries are in the log before they are in the store. The log may only end earlier
// if a snapshot replaced the rest, or if a recovery was interrupted.
func (r *Replica) checkEnd(logs raft.LogStore) error {
	last, err := logs.LastIndex()
	if err != nil {
		return fmt.Errorf("reading the log: %w", err)
	}
	written, err := r.store.Written()
	if err != nil {
		return err
	}
	if uint64(written) <= max(last, r.machine.index.Load()) || r.config.unrecovered() != nil {
		return nil
	}
	return &DamagedLogError{File: filepath.Join(r.config.Dir, raftDir, logFile), Msg: fmt.Sprintf("it ends with entry %d, but entry %d was applied from it", last, written)}
}

// removeUnusedLog removes a log that failed to open because a crash interrupted its creation,
// and reports whether it did. A node gets its id before it stores an entry or a vote.
func (r *Replica) removeUnusedLog(cause error) bool {
	dir := filepath.Join(r.config.Dir, raftDir)
	if _, err := os.Stat(filepath.Join(dir, idFile)); !errors.Is(err, fs.ErrNotExist) || store.Remedy(dir, cause) != "" {
		return false
	}
	if written, err := r.store.Written(); err != nil || written > 0 {
		return false
	}
	const emptyPages = 8
	file := filepath.Join(dir, logFile)
	info, err := os.Stat(file)
	return err == nil && info.Size() <= int64(emptyPages*os.Getpagesize()) && os.Remove(file) == nil
}
