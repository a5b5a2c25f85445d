package raftlog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/store"
)

// Check reads what a start needs of a log that is not open, and changes no file. It visits the entries
// after the snapshot's index, passes the stable store to stable, and returns the last index. Unless
// the environment is at fault, the error is a *DamagedError.
func Check(dir string, snapshot uint64, visit func(*raft.Log), stable func(raft.StableStore) error) (last uint64, err error) {
	file := filepath.Join(dir, Dir, File)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // the file is mapped into memory
	defer func() {
		if p := recover(); p != nil {
			err = &DamagedError{file, fmt.Sprint(p)}
		}
		known := errors.As(err, new(*DamagedError)) || errors.As(err, new(*store.DirectoryInUseError))
		if err != nil && !known && store.Remedy(dir, err) == "" {
			err = &DamagedError{file, err.Error()}
		}
	}()
	if info, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) || (err == nil && info.Size() == 0) {
		return 0, errors.New("the file is missing or empty")
	}
	votes := filepath.Join(dir, Dir, votesName)
	if info, err := os.Stat(votes); err == nil && info.Size() != votePages*journalPage {
		return 0, errVotesSize(votes)
	}
	l, err := OpenStopped(dir)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	if err := stable(l.Stable); err != nil {
		return 0, err
	}
	return l.checkEntries(dir, snapshot, visit)
}

func (l *Log) checkEntries(dir string, snapshot uint64, visit func(*raft.Log)) (uint64, error) {
	for i := 1; i < len(l.Sizes); i++ {
		if l.Sizes[i].index <= l.Sizes[i-1].index {
			return 0, fmt.Errorf("entry %d follows entry %d", l.Sizes[i].index, l.Sizes[i-1].index)
		}
	}
	last, err := l.LastIndex()
	if err != nil || last == 0 {
		return 0, err
	}
	for index := min(snapshot+1, last); index <= last; index++ { // raft always reads the last one
		var entry raft.Log
		err := l.GetLog(index, &entry)
		if errors.Is(err, raft.ErrLogNotFound) {
			return 0, fmt.Errorf("it lacks entry %d, and no readable snapshot in %s replaces it", index, filepath.Join(dir, Dir, "snapshots"))
		}
		if err != nil {
			return 0, err
		}
		if index > snapshot {
			visit(&entry)
		}
	}
	return last, nil
}
