package raftlog

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/store"
)

// journaledLog is the log with a journal for its newest entries. A transaction of bbolt
// waits for the disk twice, a write to the journal once. From the journal, entries are moved
// to bbolt many at a time.
//
// A node that stops in order leaves no journal. While there is one, the data directory has
// another format, so that versions which do not know of it refuse to start without these
// entries.
type journaledLog struct {
	bolt *Bolt
	dir  string // the data directory

	writing sync.Mutex   // held while the log is changed; guards the fields up to mu
	direct  int          // appends that are left before the journal is started; negative: it never is
	journal *journalFile // nil until then
	last    uint64       // the last index; 0 if it is not known
	failed  error        // of a write; after it nothing is written, because the state of the journal is unknown

	mu   sync.RWMutex
	tail []raft.Log // the entries that are only in the journal; they follow the last one in bolt
}

const (
	// DirectAppends go to bbolt first, so that a process that writes little makes no journal.
	DirectAppends = 32
	// mostInTail bounds how long an append waits for the entries before it to be moved.
	mostInTail = 1024
)

// openJournal returns the log of a directory, with the entries that a crash has left in its
// journal. It changes no file.
func openJournal(dir string, bolt *Bolt) (*journaledLog, error) {
	l := &journaledLog{bolt: bolt, dir: dir, direct: DirectAppends}
	if marked, err := store.Journaled(dir); err != nil || !marked {
		return l, err
	}
	entries, err := readJournal(l.file())
	if err != nil {
		return nil, err
	}
	last, err := bolt.LastIndex()
	if err != nil {
		return nil, err
	}
	l.tail = slices.DeleteFunc(entries, func(e raft.Log) bool { return e.Index <= last }) // the crash came after they were moved
	for _, e := range l.tail {
		last++
		if e.Index != last {
			return nil, &DamagedError{l.file(), fmt.Sprintf("it has entry %d where entry %d should be", e.Index, last)}
		}
	}
	return l, nil
}

func (l *journaledLog) file() string { return filepath.Join(l.dir, Dir, journalName) }

// FirstIndex implements raft.LogStore.
func (l *journaledLog) FirstIndex() (uint64, error) { return l.bolt.FirstIndex() }

// LastIndex implements raft.LogStore.
func (l *journaledLog) LastIndex() (uint64, error) {
	l.mu.RLock()
	tail := l.tail
	l.mu.RUnlock()
	if len(tail) > 0 {
		return tail[len(tail)-1].Index, nil
	}
	return l.bolt.LastIndex()
}

// GetLog implements raft.LogStore.
func (l *journaledLog) GetLog(index uint64, entry *raft.Log) error {
	l.mu.RLock()
	tail := l.tail
	l.mu.RUnlock()
	if len(tail) == 0 || index < tail[0].Index || index > tail[len(tail)-1].Index {
		return l.bolt.GetLog(index, entry)
	}
	*entry = tail[index-tail[0].Index]
	return nil
}

// StoreLog implements raft.LogStore.
func (l *journaledLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore. The entries must have consecutive indexes.
func (l *journaledLog) StoreLogs(entries []*raft.Log) error {
	if len(entries) == 0 {
		return nil
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.failed == nil {
		l.failed = l.append(entries)
	}
	return l.failed
}

// append is StoreLogs for the holder of writing.
func (l *journaledLog) append(entries []*raft.Log) error {
	if l.direct > 0 {
		l.direct--
	}
	if l.direct == 0 && l.journal == nil {
		if err := l.start(); err != nil {
			return err
		}
	}
	follows := l.last > 0 && entries[0].Index == l.last+1
	if l.journal == nil || !follows || len(l.tail)+len(entries) > mostInTail || !l.journal.fits(entries) {
		return l.move(entries...)
	}
	if err := l.journal.append(entries); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range entries {
		l.tail = append(l.tail, *e)
		l.last = e.Index
	}
	return nil
}

// start makes the journal. The caller holds writing.
func (l *journaledLog) start() error {
	journal, err := createJournal(l.file())
	if err == nil {
		if err = store.SetJournaled(l.dir, true); err == nil {
			l.journal = journal
			return nil
		}
		err = errors.Join(err, journal.close())
	}
	if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) { // bbolt needs no further descriptors
		l.direct = -1
		return nil
	}
	if errors.Is(err, syscall.ENOSPC) { // an election's small entries may still fit into bbolt's free pages
		l.direct = DirectAppends
		return nil
	}
	return err
}

// move writes the tail and more entries to bolt, and empties the journal. The caller holds
// writing.
func (l *journaledLog) move(more ...*raft.Log) (err error) {
	all := make([]*raft.Log, 0, len(l.tail)+len(more))
	for i := range l.tail {
		all = append(all, &l.tail[i])
	}
	all = append(all, more...)
	if len(all) == 0 {
		return nil
	}
	if err := l.bolt.StoreLogs(all); err != nil {
		return err
	}
	l.mu.Lock()
	l.tail = nil // not reused, because readers may still have it
	l.mu.Unlock()
	if l.last, err = l.bolt.LastIndex(); err != nil || l.journal == nil {
		return err
	}
	return l.journal.clear()
}

// DeleteRange implements raft.LogStore.
func (l *journaledLog) DeleteRange(first, last uint64) (err error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.failed == nil && len(l.tail) > 0 && last+1 >= l.tail[0].Index { // the entry before the tail must stay in bolt
		l.failed = l.move()
	}
	if l.failed != nil {
		return l.failed
	}
	if err := l.bolt.DeleteRange(first, last); err != nil {
		return err
	}
	l.last, err = l.LastIndex()
	return err
}

// settle moves all entries to bolt and removes the journal. Nobody else may use the log.
func (l *journaledLog) settle() error {
	err := l.move()
	if err == nil {
		err = store.SetJournaled(l.dir, false)
	}
	if err != nil {
		return err
	}
	return removeJournal(l.file())
}

// close closes a log that was opened for writing.
func (l *journaledLog) close() (err error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.journal != nil {
		err = l.journal.close()
		l.journal = nil
	}
	l.direct = -1
	if l.failed == nil {
		err = errors.Join(err, l.settle())
	}
	return errors.Join(err, l.bolt.Close())
}
