package raftlog

import (
	"errors"
	"math"
	"runtime"
	"testing"
	"weak"

	"github.com/hashicorp/raft"
)

func TestSizedLog(t *testing.T) {
	l, err := NewSized(raft.NewInmemStore(), nil, 1)
	if err != nil {
		t.Fatal(err)
	}
	const size = cachedBytes / 2
	data := make([]byte, size-entryOverhead)
	for _, index := range []uint64{1, 2, 3, 10, 11} {
		err = errors.Join(err, l.StoreLog(&raft.Log{Index: index, Term: 1, Data: data}))
	}
	if len(l.cached) != 2 || l.FirstWithin(3*size) != 3 || l.FirstWithin(1) != 11 {
		t.Errorf("%d cached of %v", len(l.cached), l.sizes)
	}
	var e raft.Log
	err = errors.Join(err, l.DeleteRange(10, 11), l.StoreLog(&raft.Log{Index: 10, Term: 2, Data: data}), l.DeleteRange(1, 2), l.GetLog(10, &e))
	if err != nil || e.Term != 2 || l.GetLog(11, &e) == nil || l.Bytes(0, math.MaxUint64) != 2*size {
		t.Errorf("term %d, sizes %v, %v", e.Term, l.sizes, err)
	}
}

// discardingStore keeps no reference to an entry, like a store on disk.
type discardingStore struct{ raft.LogStore }

func (discardingStore) StoreLogs([]*raft.Log) error { return nil }

func TestCacheReleasesFutures(t *testing.T) {
	l, err := NewSized(discardingStore{raft.NewInmemStore()}, nil, 1)
	if err != nil {
		t.Fatal(err)
	}
	entry := &raft.Log{Index: 1}
	original := weak.Make(entry)
	if err := l.StoreLog(entry); err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	if original.Value() != nil {
		t.Error("the cache keeps the caller's allocation alive")
	}
	if err := l.GetLog(1, &raft.Log{}); err != nil {
		t.Error(err)
	}
}
