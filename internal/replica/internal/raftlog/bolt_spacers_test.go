package raftlog

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

func TestLargeEntriesAreWrittenOnce(t *testing.T) {
	b, err := OpenBolt(filepath.Join(t.TempDir(), "log.db"), nil)
	if err != nil {
		t.Fatal(err)
	}
	const entries, size = 20, 256 << 10
	for i := range uint64(entries) {
		err = errors.Join(err, b.StoreLog(&raft.Log{Index: 1 + i, Data: make([]byte, size)}))
	}
	stats := b.db.Stats()
	if written := stats.TxStats.GetPageAlloc(); written > 3*entries*size/2 {
		t.Errorf("%d bytes were written for %d", written, entries*size)
	}
	err = errors.Join(err, b.DeleteRange(1, 5), b.DeleteRange(18, entries))
	first, errFirst := b.FirstIndex()
	last, errLast := b.LastIndex()
	var entry raft.Log
	err = errors.Join(err, errFirst, errLast, b.GetLog(last, &entry), b.Close())
	if err != nil || first != 6 || last != 17 || len(entry.Data) != size {
		t.Errorf("the log has %d to %d, and ends with %d bytes: %v", first, last, len(entry.Data), err)
	}
}
