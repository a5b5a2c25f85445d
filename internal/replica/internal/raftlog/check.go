package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"runtime/debug"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/pemba-authz/pemba/internal/store"
)

// DamagedError means that the file of the log is damaged. The node does not
// start, because everything after the damage is unknown.
type DamagedError struct {
	File string
	Msg  string
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("the log %s is damaged: %s; keep the directory, which may hold the only copy of recent writes; if other members have a leader, move it aside and let the node join them, otherwise restore a backup into a new directory, and recover later writes with `pemba debug salvage`", e.File, e.Msg)
}

// checkedLog adds checksums to the entries. Otherwise, a disk that returns wrong
// bytes would change the data of one member only. The checksum follows the other
// data in the extensions. Entries of older versions have none and are accepted.
type checkedLog struct {
	raft.LogStore
	file string
}

// checksumSize is the size of the checksum, stampSize that of the other data, if
// there is any.
const (
	checksumSize = 4
	stampSize    = 8
)

var checksums = crc32.MakeTable(crc32.Castagnoli)

// Checksum returns the checksum of an entry with the given extensions.
func Checksum(e *raft.Log, extensions []byte) uint32 {
	var head [17]byte
	binary.BigEndian.PutUint64(head[:], e.Index)
	binary.BigEndian.PutUint64(head[8:], e.Term)
	head[16] = byte(e.Type)
	sum := crc32.Update(0, checksums, head[:])
	return crc32.Update(crc32.Update(sum, checksums, e.Data), checksums, extensions)
}

// StoreLog implements raft.LogStore.
func (l *checkedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *checkedLog) StoreLogs(entries []*raft.Log) error {
	copies := make([]raft.Log, len(entries)) // raft continues to use the entries
	checked := make([]*raft.Log, len(entries))
	for i, e := range entries {
		copies[i] = *e
		extensions := make([]byte, len(e.Extensions), stampSize+checksumSize)
		copy(extensions, e.Extensions)
		copies[i].Extensions = binary.BigEndian.AppendUint32(extensions, Checksum(e, e.Extensions))
		checked[i] = &copies[i]
	}
	return l.LogStore.StoreLogs(checked)
}

// GetLog implements raft.LogStore. For a damaged entry it returns a
// *DamagedError.
func (l *checkedLog) GetLog(index uint64, entry *raft.Log) error {
	*entry = raft.Log{}
	err := l.LogStore.GetLog(index, entry)
	if errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, bolterrors.ErrDatabaseNotOpen) {
		return err
	}
	if err != nil {
		return l.damaged(index, err.Error())
	}
	if entry.Index != index {
		return l.damaged(index, fmt.Sprintf("found entry %d instead", entry.Index))
	}
	if precedesChecksums(entry) {
		return nil
	}
	n := len(entry.Extensions) - checksumSize
	extensions := entry.Extensions[:n:n]
	sum := binary.BigEndian.Uint32(entry.Extensions[n:])
	if sum != Checksum(entry, extensions) {
		return l.damaged(index, "its checksum is wrong")
	}
	entry.Extensions = extensions
	return nil
}

func (l *checkedLog) damaged(index uint64, msg string) error {
	return &DamagedError{l.file, fmt.Sprintf("entry %d: %s", index, msg)}
}

// openLog opens the file of a log after checking it, because the library would
// crash on a damaged file. It calls prepare between checking the file and opening it.
func openLog(path string, options *bbolt.Options, prepare func(Sizes) error) (b *Bolt, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = &DamagedError{path, fmt.Sprint(p)}
		}
	}()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // the file is mapped into memory
	var sizes Sizes
	if err := walkLog(path, &sizes); err != nil {
		return nil, err
	}
	if err := prepare(sizes); err != nil {
		return nil, err
	}
	return OpenBolt(path, options)
}

// checkPages checks the links between the pages of a log file.
func checkPages(file string, size int) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	if err = (&logPages{file: f, size: size}).check(); err != nil && store.Remedy(file, err) == "" {
		err = &DamagedError{file, err.Error()}
	}
	return errors.Join(err, f.Close())
}

// walkLog reads every page of a log file, if the file exists, and adds its entries to sizes.
func walkLog(file string, sizes *Sizes) error {
	info, err := os.Stat(file)
	if errors.Is(err, os.ErrNotExist) || (err == nil && info.Size() == 0) {
		return nil
	}
	if err != nil {
		return err
	}
	db, err := bbolt.Open(file, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if errors.Is(err, bolterrors.ErrInvalid) || errors.Is(err, bolterrors.ErrChecksum) {
		return &DamagedError{file, err.Error()}
	}
	if err != nil {
		return err
	}
	err = db.View(func(tx *bbolt.Tx) error {
		if tx.Size() > info.Size() {
			return &DamagedError{file, fmt.Sprintf("it has %d bytes and should have %d", info.Size(), tx.Size())}
		}
		if err := checkPages(file, tx.DB().Info().PageSize); err != nil {
			return err
		}
		found := map[string]bool{}
		err := tx.ForEach(func(name []byte, bucket *bbolt.Bucket) error {
			found[string(name)] = true
			return bucket.ForEach(func(key, value []byte) error {
				if string(name) == entryBucket && len(key) != 8 && len(key) != 9 { // see addSpacers
					return &DamagedError{file, fmt.Sprintf("it has a key of %d bytes", len(key))}
				}
				sizes.addStored(name, key, value)
				return nil
			})
		})
		if err == nil && len(found) > 0 && !(found[entryBucket] && found[stableBucket]) { // otherwise OpenBolt would create the missing table
			err = &DamagedError{file, "it lacks a table"}
		}
		return err
	})
	return errors.Join(err, db.Close())
}
