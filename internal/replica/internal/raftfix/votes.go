package raftfix

import (
	"bytes"
	"sync"

	"github.com/hashicorp/raft"
)

// Raft stores its term, the term of its vote and the candidate with three calls. If each waited
// for the disk, an election on slow disks would outlast its timer, again and again. Votes
// combines them into one write.
//
// Invariants:
//   - A vote is durable, together with its term, before raft counts, announces or grants it.
//   - A term is durable before an entry or a snapshot is stored or removed in it.
//
// A term in which a member has done neither may be lost in a crash. The member has then promised
// nothing in it: the leader of that term was elected by a majority that did store it, which is what
// keeps earlier leaders from committing entries and from confirming reads.

// The keys of raft's stable store.
const (
	KeyTerm      = "CurrentTerm"
	KeyVoteTerm  = "LastVoteTerm"
	KeyCandidate = "LastVoteCand"
)

// Vote is a member's current term and its last vote.
type Vote struct {
	Term, VoteTerm uint64
	Candidate      []byte // nil if it has never voted
}

// ReadVote reads the keys of a stable store. Missing ones are zero.
func ReadVote(s raft.StableStore) (v Vote, err error) {
	missing := func(err error) bool { return err == nil || err.Error() == "not found" }
	if v.Term, err = s.GetUint64([]byte(KeyTerm)); !missing(err) {
		return v, err
	}
	if v.VoteTerm, err = s.GetUint64([]byte(KeyVoteTerm)); !missing(err) {
		return v, err
	}
	if v.Candidate, err = s.Get([]byte(KeyCandidate)); !missing(err) {
		return v, err
	}
	return v, nil
}

// Votes is the stable store of a running raft.
type Votes struct {
	raft.StableStore // for other keys

	save        func(Vote) error
	campaigning func() []byte

	mu       sync.Mutex
	current  Vote
	voteTerm uint64 // raft has set it, and will set the candidate next
	unsaved  bool   // current.Term is not durable
}

// NewVotes wraps a stable store. save makes a Vote durable, atomically. campaigning returns this
// member's encoded address while it is a candidate, and otherwise nil.
func NewVotes(s raft.StableStore, save func(Vote) error, campaigning func() []byte) (*Votes, error) {
	current, err := ReadVote(s)
	return &Votes{StableStore: s, save: save, campaigning: campaigning, current: current}, err
}

// SetUint64 implements raft.StableStore.
func (v *Votes) SetUint64(key []byte, value uint64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch string(key) {
	case KeyTerm:
		return v.setTerm(value)
	case KeyVoteTerm:
		v.voteTerm = value
		return nil
	}
	return v.StableStore.SetUint64(key, value)
}

func (v *Votes) setTerm(term uint64) error {
	if term == v.current.Term {
		return nil
	}
	// A candidate raises its term only to vote for itself, and may ask others before it stores that vote.
	if self := v.campaigning(); self != nil {
		return v.store(Vote{Term: term, VoteTerm: term, Candidate: self})
	}
	v.current.Term = term
	v.unsaved = true
	return nil
}

// Set implements raft.StableStore.
func (v *Votes) Set(key, value []byte) error {
	if string(key) != KeyCandidate {
		return v.StableStore.Set(key, value)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.voteTerm == v.current.VoteTerm && bytes.Equal(value, v.current.Candidate) {
		return nil
	}
	return v.store(Vote{Term: v.current.Term, VoteTerm: v.voteTerm, Candidate: bytes.Clone(value)})
}

func (v *Votes) store(next Vote) error {
	if err := v.save(next); err != nil {
		return err
	}
	v.current = next
	v.unsaved = false
	return nil
}

// GetUint64 implements raft.StableStore.
func (v *Votes) GetUint64(key []byte) (uint64, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch string(key) {
	case KeyTerm:
		return v.current.Term, nil
	case KeyVoteTerm:
		return v.current.VoteTerm, nil
	}
	return v.StableStore.GetUint64(key)
}

// Get implements raft.StableStore.
func (v *Votes) Get(key []byte) ([]byte, error) {
	if string(key) != KeyCandidate {
		return v.StableStore.Get(key)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.current.Candidate, nil
}

// Flush makes the current term durable.
func (v *Votes) Flush() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.unsaved {
		return nil
	}
	return v.store(v.current)
}

// Log returns a log that calls Flush before each change.
func (v *Votes) Log(logs raft.LogStore) raft.LogStore { return &flushingLog{logs, v} }

type flushingLog struct {
	raft.LogStore
	votes *Votes
}

// StoreLog implements raft.LogStore.
func (l *flushingLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *flushingLog) StoreLogs(entries []*raft.Log) error {
	if err := l.votes.Flush(); err != nil {
		return err
	}
	return l.LogStore.StoreLogs(entries)
}

// DeleteRange implements raft.LogStore.
func (l *flushingLog) DeleteRange(first, last uint64) error {
	if err := l.votes.Flush(); err != nil {
		return err
	}
	return l.LogStore.DeleteRange(first, last)
}
