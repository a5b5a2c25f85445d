package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/store"
)

func openLogOf(dir string) (*Log, error) {
	if err := os.MkdirAll(filepath.Join(dir, Dir), 0o700); err != nil {
		return nil, err
	}
	return Open(Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
}

// journaled opens a new log that uses its journal from the second append on.
func journaled(t *testing.T) (*Log, *journaledLog) {
	t.Helper()
	f, err := openLogOf(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	l := f.LogStore.(*checkedLog).LogStore.(*journaledLog)
	l.direct = 0
	return f, l
}

// crashed returns a copy of a directory, as a kill would leave it.
func crashed(t *testing.T, dir string) string {
	t.Helper()
	copied := t.TempDir()
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return copied
}

// describeLog returns a line for each entry.
func describeLog(l raft.LogStore) ([]string, error) {
	var all []string
	for e, err := range Entries(l, 0) {
		if err != nil {
			return nil, err
		}
		all = append(all, fmt.Sprint(e.Index, e.Term, e.Type, e.AppendedAt.UnixNano(), Checksum(e, e.Extensions)))
	}
	return all, nil
}

// reopened returns the entries of a directory after a start, and checks that reading it
// without one finds the same, and that no journal is left.
func reopened(t *testing.T, dir string) ([]string, error) {
	t.Helper()
	stopped, err := OpenStopped(dir)
	if err != nil {
		return nil, err
	}
	read, err := describeLog(stopped)
	if err := errors.Join(err, stopped.Close()); err != nil {
		return nil, err
	}
	f, err := openLogOf(dir)
	if err != nil {
		t.Fatalf("the log can be read, but not opened: %v", err)
	}
	all, err := describeLog(f)
	if err := errors.Join(err, f.Close()); err != nil || !slices.Equal(all, read) {
		t.Fatalf("%d entries are read, and %d found by a start: %v", len(read), len(all), err)
	}
	marked, err := store.Journaled(dir)
	if _, statErr := os.Stat(filepath.Join(dir, Dir, journalName)); marked || err != nil || statErr == nil {
		t.Errorf("a journal is left: marked %v, %v", marked, err)
	}
	return all, nil
}

func randomEntries(random *rand.Rand, first, term uint64) []*raft.Log {
	batch := make([]*raft.Log, []int{1, 1, 1, 1, 2, 2, 3, 5, 5, 150}[random.IntN(10)])
	for i := range batch {
		size := random.IntN(100)
		if random.IntN(20*len(batch)) == 0 {
			size = []int{journalPage, 100_000, mostJournaled}[random.IntN(3)]
		}
		batch[i] = &raft.Log{Index: first + uint64(i), Term: term, Data: bytes.Repeat([]byte{byte(random.Uint32())}, size), AppendedAt: time.Unix(int64(term), 5)}
	}
	return batch
}

// TestJournalModel does to a log what raft does, and compares it with one in memory, also
// after a crash between any two steps.
func TestJournalModel(t *testing.T) {
	for seed := range uint64(2) {
		random := rand.New(rand.NewPCG(seed, 7))
		f, l := journaled(t)
		model, next, inTail := raft.NewInmemStore(), uint64(1), 0
		for step := range uint64(150) {
			first, _ := model.FirstIndex() // it never fails
			var err error
			both := func(do func(raft.LogStore) error) { err = errors.Join(do(model), do(f)) }
			switch n := random.IntN(20); {
			case n == 0 && first > 0: // a leader replaces the last entries
				from := max(first, next-1-random.Uint64N(min(next-1, 8)))
				both(func(s raft.LogStore) error { return s.DeleteRange(from, next-1) })
				next = from
			case n == 1 && first > 0: // after a snapshot
				to := next - 1 - random.Uint64N(min(next-first, 20))
				both(func(s raft.LogStore) error { return s.DeleteRange(first, to) })
			case n == 2 && first > 0 && step%2 == 0: // after a snapshot from the leader
				both(func(s raft.LogStore) error { return s.DeleteRange(first, next-1) })
				next += 10
			default:
				batch := randomEntries(random, next, step+1)
				both(func(s raft.LogStore) error { return s.StoreLogs(batch) })
				next += uint64(len(batch))
			}
			want, modelErr := describeLog(model)
			got, readErr := describeLog(f)
			if err == nil && readErr == nil && slices.Equal(got, want) && (step%5 == 0 || len(l.tail) == 0) {
				got, readErr = reopened(t, crashed(t, l.dir))
			}
			if err := errors.Join(err, modelErr, readErr); err != nil || !slices.Equal(got, want) {
				t.Fatalf("seed %d, step %d: %d entries, want %d: %v", seed, step, len(got), len(want), err)
			}
			inTail += min(len(l.tail), 1)
		}
		if inTail < 75 {
			t.Errorf("seed %d: the journal had entries after only %d steps", seed, inTail)
		}
	}
}

// TestJournalCrashes checks what a start makes of a journal whose last write was interrupted,
// of one that was not cleared yet, and of damage.
func TestJournalCrashes(t *testing.T) {
	f, l := journaled(t)
	for i := range uint64(4) { // the first is not in the journal; the others take two pages each
		if err := f.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: bytes.Repeat([]byte{7}, journalPage)}); err != nil {
			t.Fatal(err)
		}
	}
	killed := crashed(t, l.dir)
	if has, err := store.Journaled(killed); !has || err != nil {
		t.Errorf("the format does not keep out a reader that knows no journal: %v", err)
	}
	journal, err := os.ReadFile(l.file())
	if err := errors.Join(err, l.move()); err != nil {
		t.Fatal(err)
	}
	without := func(page int) []byte {
		return slices.Concat(journal[:page*journalPage], make([]byte, journalPage), journal[(page+1)*journalPage:])
	}
	const damaged = -1
	for _, test := range []struct {
		what, dir string
		journal   []byte
		entries   int
	}{
		{"whole", killed, journal, 4},
		{"the last write lacks its first page", killed, without(5), 3},
		{"the last write lacks its second page", killed, without(6), 3},
		{"moved and not cleared", l.dir, journal, 4},
		{"an earlier write lacks a page", killed, without(4), damaged},
		{"the first write lacks a page", killed, without(1), damaged},
		{"no first page", killed, without(0), damaged},
		{"cut short", killed, journal[:3*journalPage], damaged},
		{"missing", killed, nil, damaged},
	} {
		dir := crashed(t, test.dir)
		name := filepath.Join(dir, Dir, journalName)
		err := os.WriteFile(name, test.journal, 0o600)
		if test.journal == nil {
			err = os.Remove(name)
		}
		if err != nil {
			t.Fatal(err)
		}
		got, err := reopened(t, dir)
		if test.entries == damaged {
			_, openErr := openLogOf(dir)
			if !errors.As(err, new(*DamagedError)) || !errors.As(openErr, new(*DamagedError)) {
				t.Errorf("%s: %d entries, %v; a start: %v", test.what, len(got), err, openErr)
			}
		} else if err != nil || len(got) != test.entries {
			t.Errorf("%s: %d entries, want %d: %v", test.what, len(got), test.entries, err)
		}
	}
}

// TestJournalFails checks that a log takes nothing more once the disk has refused a write to
// its journal, and that it keeps the journal.
func TestJournalFails(t *testing.T) {
	for what, change := range map[string]func(raft.LogStore) error{
		"append": func(l raft.LogStore) error { return l.StoreLog(&raft.Log{Index: 3, Term: 1}) },
		"delete": func(l raft.LogStore) error { return l.DeleteRange(2, 2) },
	} {
		f, l := journaled(t)
		appendEntries(t, f, 1, 1)
		appendEntries(t, f, 2, 2)
		readOnly, err := os.Open(l.file())
		if err != nil {
			t.Fatal(err)
		}
		working := l.journal.file
		l.journal.file = readOnly
		refused := change(f)
		l.journal.file = working
		if refused == nil || change(f) == nil {
			t.Errorf("%s: a change was accepted that may not be on the disk", what)
		}
		if err := errors.Join(readOnly.Close(), f.Close()); err != nil {
			t.Fatal(err)
		}
		if marked, err := store.Journaled(l.dir); !marked || err != nil {
			t.Errorf("%s: the journal was given up: %v", what, err)
		}
		if got, err := reopened(t, l.dir); err != nil || len(got) != 2 {
			t.Errorf("%s: %d entries: %v", what, len(got), err)
		}
	}
}
