package raftlog

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"

	"github.com/pemba-authz/pemba/internal/lib/durable"
)

// shrinkLog rewrites a closed log file that exceeds the bound and is mostly free pages, which
// bbolt reuses but never returns. used is the size of its entries.
func shrinkLog(c Config, file string, used int64) error {
	next := file + ".shrunk"
	if err := os.RemoveAll(next); err != nil {
		return err
	}
	const growth = 16 << 20 // by which bbolt extends its file
	if info, err := os.Stat(file); err != nil || info.Size() <= max(c.MaxBytes, 3*used)+growth {
		return nil // opening the log reports an error
	}
	if err := copyLog(next, file); err != nil {
		c.Logger.Warn("the raft log file could not be shrunk", "error", err)
		return os.RemoveAll(next)
	}
	if err := os.Rename(next, file); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(file))
}

func copyLog(to, from string) error {
	source, err := bbolt.Open(from, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return err
	}
	target, err := bbolt.Open(to, 0o600, nil)
	if err != nil {
		return errors.Join(err, source.Close())
	}
	const transactionBytes = 8 << 20
	return errors.Join(bbolt.Compact(target, source, transactionBytes), target.Close(), source.Close())
}

// addStored adds a key and value of the log file if they are an entry.
func (s *Sizes) addStored(table, key, value []byte) {
	if string(table) == "logs" && len(key) == 8 {
		s.add(binary.BigEndian.Uint64(key), len(value))
	}
}
