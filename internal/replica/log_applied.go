package replica

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// appliedLog records in the log how far this member has applied it. At shutdown,
// raft forgets which entries are committed, and can only learn it again from a
// leader. So the last entry of each batch also stores which entry had been applied
// by then. All entries up to that one can be applied again before raft starts.
type appliedLog struct {
	raft.LogStore
	applied func() uint64
}

// StoreLog implements raft.LogStore.
func (l *appliedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *appliedLog) StoreLogs(entries []*raft.Log) error {
	if len(entries) == 0 {
		return nil
	}
	stamped := append([]*raft.Log(nil), entries...)
	last := *entries[len(entries)-1] // a copy, because raft continues to use the entry
	last.Extensions = binary.BigEndian.AppendUint64(nil, l.applied())
	stamped[len(stamped)-1] = &last
	return l.LogStore.StoreLogs(stamped)
}

// GetLog implements raft.LogStore. It removes the record, which is only for this
// type.
func (l *appliedLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.LogStore.GetLog(index, entry)
	entry.Extensions = nil
	return err
}

// stamp returns the newest such record; 0 if there is none.
func (l *appliedLog) stamp() (uint64, error) {
	last, err := l.LastIndex()
	if err != nil || last == 0 {
		return 0, err
	}
	entry := &raft.Log{}
	if err := l.LogStore.GetLog(last, entry); err != nil {
		return 0, err
	}
	if len(entry.Extensions) != 8 {
		return 0, nil
	}
	return min(last, binary.BigEndian.Uint64(entry.Extensions)), nil
}

// replayed is the number of entries that replay applies in one batch.
const replayed = 256

// replay applies the entries after the snapshot that were applied before. The store
// may have records of later revisions than the log says. These were applied too, so
// they are committed, and readers may have seen them.
func (l *appliedLog) replay(m *machine) error {
	end, err := l.stamp()
	first, fault := l.FirstIndex()
	last, lastFault := l.LastIndex()
	written, writtenFault := m.store.Written()
	if err := errors.Join(err, fault, lastFault, writtenFault); err != nil {
		return fmt.Errorf("reading the log: %w", err)
	}
	end = max(end, min(last, uint64(written)))
	next := m.index.Load() + 1
	if next < first {
		return nil // raft will report it
	}
	for next <= end {
		var batch []*raft.Log
		for ; next <= end && len(batch) < replayed; next++ {
			entry := &raft.Log{}
			if err := l.GetLog(next, entry); err != nil {
				return fmt.Errorf("reading entry %d of the log: %w", next, err)
			}
			batch = append(batch, entry)
		}
		m.ApplyBatch(batch)
	}
	return nil
}
