package raftlog

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// newLogFile returns a log with a number of entries of 1,000 bytes each.
func newLogFile(t testing.TB, entries uint64) *Bolt {
	t.Helper()
	b, err := OpenBolt(filepath.Join(t.TempDir(), File), &bbolt.Options{NoSync: true, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	})
	appendEntries(t, b, 1, entries)
	return b
}

func appendEntries(t testing.TB, l raft.LogStore, from, to uint64) {
	t.Helper()
	for from <= to {
		var batch []*raft.Log
		for ; from <= to && len(batch) < 256; from++ {
			batch = append(batch, &raft.Log{Index: from, Term: 1, Data: make([]byte, 1000)})
		}
		if err := l.StoreLogs(batch); err != nil {
			t.Fatal(err)
		}
	}
}

// piece records what was removed, and fails after a number of steps, like a crash.
type piece struct {
	raft.LogStore
	left int
}

var errCrashed = errors.New("crashed")

func (p *piece) DeleteRange(first, last uint64) error {
	if p.left == 0 {
		return errCrashed
	}
	p.left--
	return p.LogStore.DeleteRange(first, last)
}

// TestDeleteInPieces checks that the log never has a gap, no matter which entries
// are removed and where that stops.
func TestDeleteInPieces(t *testing.T) {
	const entries, all = 1000, 1 << 30
	for _, test := range []struct {
		first, last uint64
		pieces      int
		begins      uint64
		ends        uint64
	}{
		{1, 900, all, 901, entries},
		{1, 900, 2, 2*pieceEntries + 1, entries},
		{101, entries, all, 1, 100},
		{101, entries, 2, 1, entries - 2*pieceEntries},
		{1, entries, all, 0, 0},
		{1, 10, all, 11, entries},
		{0, 2 * entries, 1, pieceEntries + 1, entries},
	} {
		b := newLogFile(t, entries)
		l := &diskLog{LogStore: &piece{b, test.pieces}}
		if err := l.DeleteRange(test.first, test.last); err != nil && (test.pieces == all || !errors.Is(err, errCrashed)) {
			t.Fatal(err)
		}
		begins, err := b.FirstIndex()
		ends, endErr := b.LastIndex()
		if err := errors.Join(err, endErr); err != nil || begins != test.begins || ends != test.ends {
			t.Errorf("after %d to %d were removed in at most %d pieces the log has %d to %d, not %d to %d: %v",
				test.first, test.last, test.pieces, begins, ends, test.begins, test.ends, err)
		}
		for i := begins; i > 0 && i <= ends; i++ {
			if err := b.GetLog(i, &raft.Log{}); err != nil {
				t.Fatalf("entry %d: %v", i, err)
			}
		}
	}
}

// BenchmarkShorten measures how long new entries have to wait while a snapshot
// removes 16,384 old ones. It reports the maximum and the average.
func BenchmarkShorten(b *testing.B) {
	for _, test := range []struct {
		name   string
		pieces bool
	}{{"at once", false}, {"in pieces", true}} {
		b.Run(test.name, func(b *testing.B) {
			var longest time.Duration
			for b.Loop() {
				b.StopTimer()
				const old = 16_384
				file := newLogFile(b, old+1000)
				var l raft.LogStore = file
				if test.pieces {
					l = &diskLog{LogStore: file}
				}
				b.StartTimer()
				shortened := make(chan error, 1)
				go func() { shortened <- l.DeleteRange(1, old) }()
				for next, done := uint64(old+1001), false; !done; next++ {
					began := time.Now()
					appendEntries(b, l, next, next)
					longest = max(longest, time.Since(began))
					select {
					case err := <-shortened:
						if err != nil {
							b.Fatal(err)
						}
						done = true
					default:
					}
				}
			}
			b.ReportMetric(float64(longest.Milliseconds()), "ms-longest-wait")
		})
	}
}
