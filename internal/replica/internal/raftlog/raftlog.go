// Package raftlog stores raft's log on disk: a bbolt file with checksummed entries, and a journal
// for the newest ones and for votes. It does not interpret the entries.
package raftlog

import (
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/pemba-authz/pemba/internal/store"
)

// The log is the file File in the directory Dir of a data directory.
const (
	Dir  = "raft"
	File = "log.db"
)

// Config configures Open.
type Config struct {
	Dir      string // the data directory; its subdirectory Dir must exist
	Logger   *slog.Logger
	MaxBytes int64 // a larger file is shrunk if it is mostly free pages
	NoSync   bool  // for tests
	Votes    bool  // the node may have peers, so it keeps a journal for its votes
}

// Log is an open log.
type Log struct {
	raft.LogStore
	Stable raft.StableStore
	Sizes  Sizes // of the entries that Open found in the file, for NewSized
	Empty  bool  // Open found no entry

	bolt      *Bolt
	journaled *journaledLog // nil for a stopped node
	votes     *voteJournal  // may be nil
	close     func() error
}

// Close closes the log. After Open, it first moves the journal's entries into the file.
func (l *Log) Close() error { return errors.Join(l.votes.close(), l.close()) }

// Open checks and opens a log, or creates it.
func Open(c Config) (*Log, error) {
	dir := filepath.Join(c.Dir, Dir)
	file := filepath.Join(dir, File)
	if err := store.Resync(dir, File, journalName, votesName); err != nil {
		return nil, fmt.Errorf("rewriting the log after a failed disk write: %w", err)
	}
	var found Sizes
	options := &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, Timeout: time.Second, NoSync: c.NoSync}
	b, err := openLog(file, options, func(sizes Sizes) error {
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
	var votes *voteJournal
	if err == nil {
		votes, err = openVotes(c.Dir, b, c.Votes && !c.NoSync)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("reading the log: %w", err), b.Close())
	}
	if c.NoSync {
		l.direct = -1
	}
	return &Log{LogStore: &checkedLog{l, file}, Stable: b, Sizes: found, Empty: last == 0, bolt: b, journaled: l, votes: votes, close: l.close}, nil
}

// stopTimeout is how long to wait for a node that is just ending.
const stopTimeout = time.Second

// OpenStopped opens the log of a stopped node for reading.
func OpenStopped(dir string) (*Log, error) {
	name := filepath.Join(dir, Dir, File)
	if _, err := os.Stat(name); err != nil {
		return nil, err
	}
	var found Sizes
	b, err := openLog(name, &bbolt.Options{ReadOnly: true, Timeout: stopTimeout}, func(sizes Sizes) error {
		found = sizes
		return nil
	})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, &store.DirectoryInUseError{Dir: dir}
	}
	if err != nil {
		return nil, fmt.Errorf("opening the log %s: %w", name, err)
	}
	l, err := openJournal(dir, b)
	if err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return &Log{LogStore: &checkedLog{l, name}, Stable: b, Sizes: found, close: b.Close}, nil
}

// Entries returns the entries of a log, starting at an index.
func Entries(b raft.LogStore, from uint64) iter.Seq2[*raft.Log, error] {
	return func(yield func(*raft.Log, error) bool) {
		first, err := b.FirstIndex()
		if err != nil {
			yield(nil, err)
			return
		}
		last, err := b.LastIndex()
		if err != nil {
			yield(nil, err)
			return
		}
		for at := max(first, from, 1); at <= last; at++ {
			e := &raft.Log{}
			if err := b.GetLog(at, e); err != nil {
				yield(nil, err)
				return
			}
			if !yield(e, nil) {
				return
			}
		}
	}
}
