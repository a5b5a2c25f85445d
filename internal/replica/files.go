package replica

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/raftfix"
	"github.com/pemba-authz/pemba/internal/replica/internal/raftlog"
	"github.com/pemba-authz/pemba/internal/store"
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
	scrub     func(context.Context) error // see raftlog.Log.Scrub; nil unless durable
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
	s.settle = r.store.Settle
	s.dump = r.dump
	s.whole = r.newScratch
	s.first = r.store.Head()
	stamped := &appliedLog{LogStore: f.logs, applied: r.machine.index.Load}
	if err := stamped.replay(r.machine); err != nil {
		return nil, errors.Join(err, f.close())
	}
	if f.durable {
		stamped.LogStore = raftlog.OnDisk(stamped.LogStore, func(err error) {
			store.NoteUnsynced(filepath.Join(r.config.Dir, raftDir))
			r.fail(err)
		})
	}
	stamped.LogStore = &damageLog{LogStore: stamped.LogStore, found: r.damage.Mark}
	s.damaged = r.damage.Mark
	if f.sized, err = raftlog.NewSized(stamped, f.found, r.config.maxLogBytes()/16); err != nil {
		return nil, errors.Join(err, f.close())
	}
	f.logs = f.sized
	f.found = nil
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
	return &files{logs: l, found: found, stable: l.Stable, saveVote: l.SaveVote, scrub: l.Scrub, snapshots: snapshots, durable: true, fresh: l.Empty && len(all) == 0, close: l.Close}, nil
}

// removeUnusedLog removes a log that failed to open because a crash interrupted its creation,
// and reports whether it did.
func (r *Replica) removeUnusedLog(cause error) bool {
	if written, err := r.store.Written(); err != nil || written > 0 || !r.config.logUnused(cause) {
		return false
	}
	return os.Remove(filepath.Join(r.config.Dir, raftDir, logFile)) == nil
}

// logUnused reports whether a log that failed to open may never have been used. A node gets its id
// after it has created its log, and before it stores an entry or a vote.
func (c *Config) logUnused(cause error) bool {
	dir := filepath.Join(c.Dir, raftDir)
	if _, err := os.Stat(filepath.Join(dir, idFile)); !errors.Is(err, fs.ErrNotExist) || store.Remedy(dir, cause) != "" {
		return false
	}
	const emptyPages = 8
	info, err := os.Stat(filepath.Join(dir, logFile))
	return errors.Is(err, fs.ErrNotExist) || (err == nil && info.Size() <= int64(emptyPages*os.Getpagesize()))
}

// clearTerm clears the term of a log without entries. Raft writes the term before
// the first entry, and after a crash between the two it could neither start nor
// found a cluster. The term of a node that has voted must stay.
func (f *files) clearTerm() error {
	if !f.fresh {
		return nil
	}
	vote, err := f.stable.GetUint64([]byte(raftfix.KeyVoteTerm))
	if err != nil && err.Error() != "not found" {
		return err
	}
	if vote > 0 {
		return nil
	}
	return f.stable.SetUint64([]byte(raftfix.KeyTerm), 0)
}

// current returns an error if the cluster has a newer timeline than this directory.
func (f *files) current(c *Config) error {
	if c.InMemory {
		return nil
	}
	ours, err := f.timeline()
	if err != nil {
		return err
	}
	return recordsOf(c.Dir).CheckEpoch(ours.Epoch)
}
