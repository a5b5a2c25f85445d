package spool

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// list is a Spool or a Sorter.
type list interface {
	Add([]byte) error
	Each(func([]byte) error) error
	Close() error
}

// trial is a random list, and the records for it.
type trial struct {
	list
	*rand.Rand
	records [][]byte
	sorter  *Sorter // nil for a Spool
	spool   *Spool  // the list, or its runs
}

// shortKey makes many keys equal.
func shortKey(record []byte) []byte { return record[:min(len(record), 3)] }

// forTrials runs a test on a Spool, a Sorter and a Sorter in the background, in turn.
func forTrials(t *testing.T, test func(x *trial, c *Config)) {
	seed := testenv.Seed(t)
	for round := range testenv.Size[uint64](60, 600) {
		x := &trial{Rand: rand.New(rand.NewPCG(seed, round))}
		var c *Config
		if round%3 == 0 {
			x.spool = &Spool{}
			x.list = x.spool
			c = &x.spool.Config
		} else {
			x.sorter = &Sorter{Key: shortKey, Background: round%3 == 2}
			x.list = x.sorter
			x.spool = &x.sorter.runs
			c = &x.sorter.Config
		}
		c.Dir = t.TempDir()
		c.Memory = 1 + x.IntN(400)
		for range 100 + x.IntN(200) {
			record := make([]byte, x.IntN(1+x.IntN(300)))
			for i := range record {
				record[i] = byte(x.IntN(3))
			}
			x.records = append(x.records, record)
		}
		test(x, c)
		if t.Failed() {
			t.Fatalf("in round %d of seed %d", round, seed)
		}
	}
}

// add returns the first error.
func (x *trial) add(records [][]byte) error {
	for _, record := range records {
		if err := x.Add(record); err != nil {
			return err
		}
	}
	return nil
}

// read overwrites each record, which must not affect the list.
func (x *trial) read() (all [][]byte, _ error) {
	err := x.Each(func(record []byte) error {
		all = append(all, bytes.Clone(record))
		clear(record)
		return nil
	})
	return all, err
}

// settle waits until the list no longer uses its spool.
func (x *trial) settle() {
	if x.sorter != nil {
		x.sorter.writing.Wait()
	}
}

func (x *trial) expect(t *testing.T, added [][]byte) {
	t.Helper()
	want := slices.Clone(added)
	if x.sorter != nil {
		slices.SortStableFunc(want, func(a, b []byte) int { return bytes.Compare(shortKey(a), shortKey(b)) })
	}
	got, err := x.read()
	if err != nil || !slices.EqualFunc(got, want, bytes.Equal) {
		t.Errorf("got %d records and %v, want %d in the order of the reference", len(got), err, len(want))
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectNoFiles(t *testing.T, dir string) {
	t.Helper()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("files are left: %v, %v", left, err)
	}
}

func TestOrder(t *testing.T) {
	mostRuns := 0
	forTrials(t, func(x *trial, c *Config) {
		dir := c.Dir
		switch x.IntN(5) {
		case 0:
			c.Dir = ""
		case 1:
			c.Memory = 0
		}
		x.expect(t, nil)
		some := x.IntN(len(x.records))
		must(t, x.add(x.records[:some]))
		x.expect(t, x.records[:some])
		must(t, x.add(x.records[some:]))
		x.expect(t, x.records)
		x.expect(t, x.records)
		if want := c.Dir == "" || c.Memory == 0; x.spool.InMemory() != want {
			t.Errorf("InMemory is not %v", want)
		}
		if c.Dir != "" && len(x.spool.tail) >= c.memory() {
			t.Errorf("%d bytes are in memory, want less than %d", len(x.spool.tail), c.memory())
		}
		if x.sorter != nil {
			mostRuns = max(mostRuns, len(x.sorter.ends))
		}
		if runtime.GOOS != "windows" { // a crash would leave nothing
			expectNoFiles(t, dir)
		}
		must(t, x.Close())
		expectNoFiles(t, dir)
		x.expect(t, nil)
	})
	if mostRuns < 100 {
		t.Errorf("at most %d runs were merged, want 100 or more", mostRuns)
	}
}

func TestVisitorEndsReading(t *testing.T) {
	forTrials(t, func(x *trial, _ *Config) {
		must(t, x.add(x.records))
		stop := errors.New("stop")
		left := 1 + x.IntN(len(x.records))
		err := x.Each(func([]byte) error {
			left--
			if left == 0 {
				return stop
			}
			return nil
		})
		if !errors.Is(err, stop) || left != 0 {
			t.Errorf("got %v with %d records left", err, left)
		}
		must(t, x.Close())
	})
}

// TestFailedWriteIsFinal ignores the errors of Add, as the follower of a source does.
func TestFailedWriteIsFinal(t *testing.T) {
	forTrials(t, func(x *trial, c *Config) {
		dir := c.Dir
		var want error
		half := len(x.records) / 2
		switch x.IntN(3) {
		case 0: // the disk is full for one write
			want = syscall.ENOSPC
			writes := 1 + x.IntN(3)
			c.CheckSpace = func() error {
				writes--
				if writes == 0 {
					return want
				}
				return nil
			}
		case 1:
			want = os.ErrNotExist
			c.Dir = filepath.Join(dir, "missing")
		case 2: // the disk fails halfway
			want = os.ErrClosed
			must(t, x.add(x.records[:half]))
			x.settle()
			must(t, x.spool.file.Close())
		}
		if err := x.add(x.records); !errors.Is(err, want) {
			t.Errorf("Add returned %v, want %v", err, want)
		}
		for _, record := range x.records {
			_ = x.Add(record)
		}
		if got, err := x.read(); !errors.Is(err, want) || len(got) > 0 {
			t.Errorf("got %d records and %v, want none and %v", len(got), err, want)
		}
		if err := x.Close(); err != nil && !errors.Is(err, want) {
			t.Error(err)
		}
		expectNoFiles(t, dir)
	})
}

func TestTruncatedFile(t *testing.T) {
	forTrials(t, func(x *trial, _ *Config) {
		must(t, x.add(x.records))
		x.expect(t, x.records)
		must(t, x.spool.file.Truncate(x.Int64N(x.spool.flushed)))
		got, err := x.read()
		if !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("got %v, want an unexpected end", err)
		}
		for _, record := range got {
			if !slices.ContainsFunc(x.records, func(added []byte) bool { return bytes.Equal(added, record) }) {
				t.Errorf("the record %v was never added", record)
			}
		}
		must(t, x.Close())
	})
}
