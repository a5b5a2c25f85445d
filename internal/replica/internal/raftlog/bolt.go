package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"sync"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// The file has two buckets. Every release reads and writes this layout, so it must not change.
//
//	logs   index as 8 big-endian bytes: the raft.Log in MessagePack
//	conf   the keys of the stable store; numbers are 8 big-endian bytes
const (
	entryBucket  = "logs"
	stableBucket = "conf"
)

// errNotFound is for a key of the stable store. Raft recognizes it by its text.
var errNotFound = errors.New("not found")

// Bolt is a log and a stable store in one bbolt file, without a journal or checksums.
type Bolt struct {
	db       *bbolt.DB
	encoding codec.MsgpackHandle

	// For overwriteFreePages. They are taken in this order.
	writing sync.Mutex   // held during a write transaction; guards failed
	failed  error        // of the last one
	reading sync.RWMutex // shared by read transactions
}

// OpenBolt opens or creates a file, which it does not check for damage.
func OpenBolt(path string, options *bbolt.Options) (*Bolt, error) {
	db, err := bbolt.Open(path, 0o600, options)
	if err != nil {
		return nil, err
	}
	b := &Bolt{db: db}
	if !db.IsReadOnly() {
		err = b.createBuckets()
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return b, nil
}

func (b *Bolt) createBuckets() error {
	return b.db.Update(func(tx *bbolt.Tx) error {
		if _, err := tx.CreateBucketIfNotExists([]byte(entryBucket)); err != nil {
			return err
		}
		_, err := tx.CreateBucketIfNotExists([]byte(stableBucket))
		return err
	})
}

// Close closes the file.
func (b *Bolt) Close() error { return b.db.Close() }

func encodeNumber(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// view calls read with a bucket, unless a crash during the creation of the file has left none.
func (b *Bolt) view(bucket string, read func(*bbolt.Bucket)) error {
	b.reading.RLock()
	defer b.reading.RUnlock()
	return b.db.View(func(tx *bbolt.Tx) error {
		if found := tx.Bucket([]byte(bucket)); found != nil {
			read(found)
		}
		return nil
	})
}

func (b *Bolt) update(bucket string, write func(*bbolt.Bucket) error) error {
	b.writing.Lock()
	defer b.writing.Unlock()
	b.failed = b.db.Update(func(tx *bbolt.Tx) error { return write(tx.Bucket([]byte(bucket))) })
	return b.failed
}

func (b *Bolt) indexAt(position func(*bbolt.Cursor) (key, value []byte)) (index uint64, err error) {
	err = b.view(entryBucket, func(entries *bbolt.Bucket) {
		if key, _ := position(entries.Cursor()); key != nil {
			index = binary.BigEndian.Uint64(key)
		}
	})
	return index, err
}

// FirstIndex implements raft.LogStore.
func (b *Bolt) FirstIndex() (uint64, error) { return b.indexAt((*bbolt.Cursor).First) }

// LastIndex implements raft.LogStore.
func (b *Bolt) LastIndex() (uint64, error) { return b.indexAt((*bbolt.Cursor).Last) }

// GetLog implements raft.LogStore.
func (b *Bolt) GetLog(index uint64, entry *raft.Log) error {
	result := raft.ErrLogNotFound
	err := b.view(entryBucket, func(entries *bbolt.Bucket) {
		if value := entries.Get(encodeNumber(index)); value != nil {
			// A reader makes the decoder copy: the value is valid only during the transaction.
			result = codec.NewDecoder(bytes.NewReader(value), &b.encoding).Decode(entry)
		}
	})
	if err != nil {
		return err
	}
	return result
}

// StoreLog implements raft.LogStore.
func (b *Bolt) StoreLog(entry *raft.Log) error { return b.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (b *Bolt) StoreLogs(all []*raft.Log) error {
	return b.update(entryBucket, func(entries *bbolt.Bucket) error {
		entries.FillPercent = 1 // keys only ascend, so no page needs room for later ones
		encoder := codec.NewEncoderBytes(new([]byte), &b.encoding)
		for _, entry := range all {
			value, err := encodeEntry(encoder, entry)
			if err != nil {
				return err
			}
			if err := entries.Put(encodeNumber(entry.Index), value); err != nil {
				return err
			}
			if len(value) < largeEntry {
				continue
			}
			if err := addSpacers(entries, entry.Index); err != nil {
				return err
			}
		}
		return nil
	})
}

// An append rewrites the last leaf, and bbolt splits a leaf only if it has more than four keys. So
// a large entry would be written four times, unless empty keys follow it.
const (
	largeEntry = 64 << 10
	spacers    = 4
)

// addSpacers adds keys that begin with an entry's index. Older releases too read them as that
// index, and delete them with the entry.
func addSpacers(entries *bbolt.Bucket, index uint64) error {
	for i := range byte(spacers) {
		if err := entries.Put(append(encodeNumber(index), i), []byte{}); err != nil {
			return err
		}
	}
	return nil
}

// DeleteRange implements raft.LogStore.
func (b *Bolt) DeleteRange(first, last uint64) error {
	return b.update(entryBucket, func(entries *bbolt.Bucket) error {
		// Deleting through a cursor can make it skip a key, so the keys are collected first.
		var keys [][]byte
		c := entries.Cursor()
		for key, _ := c.Seek(encodeNumber(first)); key != nil && binary.BigEndian.Uint64(key) <= last; key, _ = c.Next() {
			keys = append(keys, key)
		}
		for _, key := range keys {
			if err := entries.Delete(key); err != nil {
				return err
			}
		}
		return nil
	})
}

// Set implements raft.StableStore.
func (b *Bolt) Set(key, value []byte) error {
	return b.update(stableBucket, func(values *bbolt.Bucket) error { return values.Put(key, value) })
}

// Get implements raft.StableStore.
func (b *Bolt) Get(key []byte) (value []byte, err error) {
	err = b.view(stableBucket, func(values *bbolt.Bucket) { value = bytes.Clone(values.Get(key)) })
	if err == nil && value == nil {
		err = errNotFound
	}
	return value, err
}

// SetUint64 implements raft.StableStore.
func (b *Bolt) SetUint64(key []byte, value uint64) error { return b.Set(key, encodeNumber(value)) }

// GetUint64 implements raft.StableStore.
func (b *Bolt) GetUint64(key []byte) (uint64, error) {
	value, err := b.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		return 0, &DamagedError{b.db.Path(), "the value of " + string(key) + " is not a number"}
	}
	return binary.BigEndian.Uint64(value), nil
}
