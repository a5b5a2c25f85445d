package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/pemba-authz/pemba/internal/replica/internal/raftfix"
)

const (
	erasedName  = "Quarnstrom"
	erasedUpTo  = 150
	scrubbedEnd = 170
)

var scrubbedVote = raftfix.Vote{Term: 7, VoteTerm: 7, Candidate: []byte("n2")}

// numbered returns an entry that repeats a word. Some fill several pages.
func numbered(index uint64, word string) *raft.Log {
	repeats := []int{1, 30, 700, 8, 9000}[index%5]
	return &raft.Log{Index: index, Term: 1, Data: bytes.Repeat(fmt.Append(nil, word, index), repeats)}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// erasedLog returns a log with a vote, whose entries with erasedName were deleted.
func erasedLog(t *testing.T) (*Log, string) {
	t.Helper()
	l, journal := journaled(t)
	must(t, l.SaveVote(scrubbedVote, true))
	for index := uint64(1); index <= scrubbedEnd; index++ {
		word := erasedName
		if index > erasedUpTo {
			word = "kept"
		}
		must(t, l.StoreLog(numbered(index, word)))
	}
	must(t, l.DeleteRange(1, erasedUpTo))
	for _, name := range []string{File, journalName} {
		if !bytes.Contains(logBytes(t, journal.dir, name), []byte(erasedName)) {
			t.Fatalf("%s has nothing to scrub", name)
		}
	}
	return l, journal.dir
}

func logBytes(t *testing.T, dir, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, Dir, name))
	must(t, err)
	return data
}

func wantScrubbed(t *testing.T, dir string) {
	t.Helper()
	for _, name := range []string{File, journalName} {
		if at := bytes.Index(logBytes(t, dir, name), []byte(erasedName)); at >= 0 {
			t.Errorf("%s has the name at byte %d", name, at)
		}
	}
}

// wantKept starts from the files of a crashed node, and compares its entries and its vote.
func wantKept(t *testing.T, dir string, end uint64) {
	t.Helper()
	l, err := Open(Config{Dir: dir, Logger: slog.New(slog.DiscardHandler), NoSync: true})
	must(t, err)
	defer func() { must(t, l.Close()) }()
	next := uint64(erasedUpTo + 1)
	for e, err := range Entries(l, 0) {
		must(t, err)
		if !bytes.Equal(e.Data, numbered(next, "kept").Data) {
			t.Fatalf("entry %d is lost", next)
		}
		next++
	}
	vote, err := raftfix.ReadVote(l.Stable)
	if next != end+1 || err != nil || !reflect.DeepEqual(vote, scrubbedVote) {
		t.Fatalf("the entries end before %d, want %d; the vote is %v: %v", next, end+1, vote, err)
	}
	must(t, l.bolt.db.View(func(tx *bbolt.Tx) error { return <-tx.Check() }))
}

func TestScrubWhileInUse(t *testing.T) {
	l, dir := erasedLog(t)
	var stop atomic.Bool
	var using sync.WaitGroup
	end := uint64(scrubbedEnd)
	using.Go(func() {
		for ; !stop.Load() && end < 2*scrubbedEnd; end++ {
			if err := errors.Join(l.StoreLog(numbered(end+1, "kept")), l.SaveVote(scrubbedVote, true)); err != nil {
				t.Error(err)
			}
		}
	})
	using.Go(func() {
		for !stop.Load() {
			var e raft.Log
			if err := l.GetLog(erasedUpTo+1+rand.Uint64N(scrubbedEnd-erasedUpTo), &e); err != nil {
				t.Error(err)
				return
			}
		}
	})
	err := l.Scrub(t.Context())
	wantScrubbed(t, dir)
	for range 5 {
		err = errors.Join(err, l.Scrub(t.Context()))
	}
	stop.Store(true)
	using.Wait()
	must(t, err)
	wantKept(t, crashed(t, dir), end)
}

// The pages of a reader's transaction count as free as soon as a later one has replaced them.
func TestScrubSparesReaders(t *testing.T) {
	l, _ := erasedLog(t)
	must(t, l.journaled.scrubJournal())
	var scrubbing sync.WaitGroup
	defer scrubbing.Wait()
	must(t, l.bolt.view(entryBucket, func(entries *bbolt.Bucket) {
		value := entries.Get(encodeNumber(scrubbedEnd))
		before := bytes.Clone(value)
		var ended atomic.Bool
		scrubbing.Go(func() {
			defer ended.Store(true)
			if err := errors.Join(l.DeleteRange(scrubbedEnd, scrubbedEnd), l.Scrub(t.Context())); err != nil {
				t.Error(err)
			}
		})
		for !ended.Load() && l.bolt.reading.TryRLock() { // until the scrub waits
			l.bolt.reading.RUnlock()
		}
		if !bytes.Equal(value, before) {
			t.Error("an entry was overwritten while it was read")
		}
	}))
}

// A power failure leaves any subset of the sectors that were written since the last sync.
func TestScrubInterrupted(t *testing.T) {
	l, dir := erasedLog(t)
	must(t, l.StoreLog(numbered(scrubbedEnd+1, "kept")))
	if len(l.journaled.tail) == 0 {
		t.Fatal("the journal has no entry to lose")
	}
	unmoved := logBytes(t, dir, journalName)
	must(t, l.journaled.move())
	before := crashed(t, dir)
	must(t, l.Scrub(t.Context()))
	wantScrubbed(t, dir)
	const sector = 512
	for seed := range uint64(6) {
		random := rand.New(rand.NewPCG(seed, 0))
		mixed := crashed(t, before)
		for _, name := range []string{File, journalName} {
			data, scrubbed := logBytes(t, before, name), logBytes(t, dir, name)
			if len(data) != len(scrubbed) {
				t.Fatalf("%s has grown, which a full disk would refuse", name)
			}
			for at := 0; at < len(data); at += sector {
				if random.Uint64N(5) < seed {
					copy(data[at:at+sector], scrubbed[at:])
				}
			}
			if seed == 0 && name == journalName { // the crash came before it was cleared
				data = unmoved
			}
			must(t, os.WriteFile(filepath.Join(mixed, Dir, name), data, 0o600))
		}
		wantKept(t, mixed, scrubbedEnd+1)
	}
}

func TestScrubKeepsJournaledEntries(t *testing.T) {
	l, dir := erasedLog(t)
	must(t, l.StoreLog(numbered(scrubbedEnd+1, "kept")), l.Scrub(t.Context()), l.StoreLog(numbered(scrubbedEnd+2, "kept")))
	wantScrubbed(t, dir)
	wantKept(t, crashed(t, dir), scrubbedEnd+2)
}

// fullDisk copies on write, so even an overwrite needs space.
type fullDisk struct {
	*os.File
	room int
}

func (d *fullDisk) WriteAt(data []byte, at int64) (int, error) {
	n, err := d.File.WriteAt(data[:min(len(data), d.room)], at)
	d.room -= n
	if n < len(data) && err == nil {
		err = syscall.ENOSPC
	}
	return n, err
}

func TestScrubOnFailingDisk(t *testing.T) {
	l, dir := erasedLog(t)
	file, err := os.OpenFile(filepath.Join(dir, Dir, File), os.O_RDWR, 0)
	must(t, err)
	_, err = l.bolt.overwriteFreePages(&fullDisk{file, 100_000}, 0, logBytes(t, dir, File))
	must(t, file.Close())
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("got %v from a full disk", err)
	}
	must(t, l.StoreLog(numbered(scrubbedEnd+1, "kept")), l.journaled.move())
	wantKept(t, crashed(t, dir), scrubbedEnd+1)

	before := logBytes(t, dir, File)
	failure := l.bolt.update(entryBucket, func(*bbolt.Bucket) error { return syscall.EIO })
	if err := l.Scrub(t.Context()); !errors.Is(err, failure) || !slices.Equal(before, logBytes(t, dir, File)) {
		t.Errorf("pages were overwritten after a failed transaction: %v", err)
	}
	must(t, l.SaveVote(scrubbedVote, true), l.Scrub(t.Context()))
	wantScrubbed(t, dir)
}

// A transaction that a crash has interrupted leaves its pages beyond the last one.
func TestScrubBeyondLastPage(t *testing.T) {
	l, dir := erasedLog(t)
	file, err := os.OpenFile(filepath.Join(dir, Dir, File), os.O_WRONLY|os.O_APPEND, 0)
	must(t, err)
	_, err = file.WriteString(erasedName)
	must(t, err, file.Close(), l.Scrub(t.Context()))
	wantScrubbed(t, dir)
}
