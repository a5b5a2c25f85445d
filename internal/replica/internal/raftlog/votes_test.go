package raftlog

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/pemba-authz/pemba/internal/replica/internal/raftfix"
)

func TestVoteJournal(t *testing.T) {
	dir, _, _ := writeLog(t)
	open := func() *Log {
		l, err := Open(Config{Dir: dir, Logger: slog.New(slog.DiscardHandler), MaxBytes: 1 << 30, Votes: true})
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	vote := func(term uint64) raftfix.Vote {
		return raftfix.Vote{Term: term, VoteTerm: term, Candidate: []byte{byte(term)}}
	}
	// inBolt is also what an earlier release would find.
	inBolt := func(l *Log, want raftfix.Vote) {
		t.Helper()
		if got, err := raftfix.ReadVote(l.Stable); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("the file has %v, want %v: %v", got, want, err)
		}
	}
	save := func(l *Log, downgradable bool, votes ...raftfix.Vote) {
		for _, v := range votes {
			if err := l.SaveVote(v, downgradable); err != nil {
				t.Fatal(err)
			}
		}
	}
	reopen := func(l *Log, meanwhile func() error) *Log {
		if err := errors.Join(l.Close(), meanwhile()); err != nil {
			t.Fatal(err)
		}
		return open()
	}
	nothing := func() error { return nil }

	l := open()
	save(l, true, vote(1))
	inBolt(l, vote(1))
	save(l, false, vote(2), vote(3), vote(4))
	inBolt(l, vote(1))
	l = reopen(l, nothing)
	inBolt(l, vote(4))

	save(l, false, vote(5), vote(6))
	l = reopen(l, func() error { // a crash has interrupted the last write
		f, err := os.OpenFile(filepath.Join(dir, Dir, votesName), os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = f.WriteAt([]byte{0xff}, journalPage+voteHeader)
		return errors.Join(err, f.Close())
	})
	inBolt(l, vote(5))

	save(l, false, vote(6))
	save(l, true, vote(7))
	l = reopen(l, nothing)
	inBolt(l, vote(7))

	save(l, false, vote(8), vote(9)) // the second page has the newer vote
	l = reopen(l, nothing)
	inBolt(l, vote(9))
	if err := l.Close(); err != nil {
		t.Error(err)
	}
}
