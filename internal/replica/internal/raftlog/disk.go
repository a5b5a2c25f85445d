package raftlog

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// diskLog is the log on a disk that may fail and that accepts one transaction at a
// time.
type diskLog struct {
	raft.LogStore
	fail func(error) // ends the node
}

// OnDisk wraps a log so that it calls fail after a failed write, and deletes in pieces.
func OnDisk(log raft.LogStore, fail func(error)) raft.LogStore { return &diskLog{log, fail} }

// StoreLog implements raft.LogStore.
func (l *diskLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore. After an error the node must end: the system
// may forget what the disk did not accept, and report it as written later.
func (l *diskLog) StoreLogs(entries []*raft.Log) error {
	err := l.LogStore.StoreLogs(entries)
	if err != nil {
		err = fmt.Errorf("the log cannot be written: %w", err)
		l.fail(err)
	}
	return err
}

// pieceEntries is the number of entries that are removed at once. See
// BenchmarkShorten.
const pieceEntries = 256

// DeleteRange implements raft.LogStore. It removes entries in pieces, because
// appends have to wait for each piece. After a crash between two pieces the log has
// no gap: entries at the beginning are removed from the first one on, and entries
// that the leader replaces from the last one back.
func (l *diskLog) DeleteRange(first, last uint64) error {
	begins, err := l.FirstIndex()
	ends, endErr := l.LastIndex()
	if err := errors.Join(err, endErr); err != nil || begins == 0 {
		return err
	}
	beginning := first <= begins
	first = max(first, begins)
	last = min(last, ends)
	for first <= last {
		from, to := first, last
		if last-first >= pieceEntries {
			if beginning {
				to = first + pieceEntries - 1
			} else {
				from = last - pieceEntries + 1
			}
		}
		if err := l.LogStore.DeleteRange(from, to); err != nil {
			return err
		}
		if beginning {
			first = to + 1
		} else {
			last = from - 1
		}
	}
	return nil
}
