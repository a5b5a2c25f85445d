package raftfix

import (
	"errors"
	"reflect"
	"testing"

	"github.com/hashicorp/raft"
)

func TestVotes(t *testing.T) {
	var saved []Vote
	var self []byte
	var failure error
	v, err := NewVotes(raft.NewInmemStore(), func(vote Vote) error {
		if failure == nil {
			saved = append(saved, vote)
		}
		return failure
	}, func() []byte { return self })
	if err != nil {
		t.Fatal(err)
	}
	logs := v.Log(raft.NewInmemStore())
	setTerm := func(term uint64) error { return v.SetUint64([]byte(KeyTerm), term) }
	vote := func(term uint64, candidate string) error {
		return errors.Join(v.SetUint64([]byte(KeyVoteTerm), term), v.Set([]byte(KeyCandidate), []byte(candidate)))
	}
	expect := func(what string, err error, want ...Vote) {
		t.Helper()
		if err != nil || !reflect.DeepEqual(saved, want) {
			t.Fatalf("%s saved %v, want %v: %v", what, saved, want, err)
		}
		saved = nil
	}

	expect("a new term", setTerm(1))
	expect("a vote", vote(1, "a"), Vote{1, 1, []byte("a")})
	expect("an append in that term", logs.StoreLog(&raft.Log{Index: 1, Term: 1}))
	expect("an append in a new term", errors.Join(setTerm(2), logs.StoreLog(&raft.Log{Index: 2, Term: 2})), Vote{2, 1, []byte("a")})
	expect("a truncation in a new term", errors.Join(setTerm(3), logs.DeleteRange(2, 2)), Vote{3, 1, []byte("a")})
	expect("a vote for the same candidate", errors.Join(setTerm(4), vote(4, "a")), Vote{4, 4, []byte("a")})

	self = []byte("me")
	expect("a campaign", setTerm(5), Vote{5, 5, self})
	expect("the candidate's own vote", vote(5, "me"))

	self = nil
	failure = errors.New("the disk is broken")
	if err := errors.Join(setTerm(6), vote(6, "b")); !errors.Is(err, failure) {
		t.Errorf("a vote that was not saved: %v", err)
	}
	if got, err := ReadVote(v); err != nil || !reflect.DeepEqual(got, Vote{6, 5, []byte("me")}) {
		t.Errorf("raft would take %v for granted: %v", got, err)
	}
	if err := logs.StoreLog(&raft.Log{Index: 2, Term: 6}); !errors.Is(err, failure) {
		t.Errorf("an append in a term that was not saved: %v", err)
	}
}
