package raftlog

import (
	"cmp"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/pemba-authz/pemba/internal/lib/codec"
	"github.com/pemba-authz/pemba/internal/lib/durable"
	"github.com/pemba-authz/pemba/internal/replica/internal/raftfix"
)

// The vote journal stores a term and a vote with one sync, where bbolt needs two. The file has a
// fixed size, and two pages that are written in turn, so that an interrupted write leaves the
// previous one:
//
//	checksum 4, length 4, term, term of the vote, candidate
//
// Terms and votes only advance, so the newest of both pages and of bbolt counts. Open moves it to bbolt.
// Releases before 0.5.0 do not know the file, so it is used only once they cannot open the directory.
const (
	votesName   = "votes.journal"
	votePages   = 2
	voteHeader  = 8
	maxVoteSize = journalPage - voteHeader
)

type voteJournal struct {
	file *os.File
	next int // the page to write
}

// SaveVote makes a term and a vote durable, atomically. If downgradable is set, an earlier release
// must find them after a crash. It must not be called concurrently.
func (l *Log) SaveVote(v raftfix.Vote, downgradable bool) error {
	record := encodeVote(v)
	if downgradable || l.votes == nil || len(record) > journalPage {
		return l.bolt.saveVote(v)
	}
	j := l.votes
	if _, err := j.file.WriteAt(record, int64(j.next)*journalPage); err != nil {
		return err
	}
	if err := syncData(j.file); err != nil {
		return err
	}
	j.next = (j.next + 1) % votePages
	return nil
}

func (b *Bolt) saveVote(v raftfix.Vote) error {
	return b.update(stableBucket, func(values *bbolt.Bucket) error {
		if err := values.Put([]byte(raftfix.KeyTerm), encodeNumber(v.Term)); err != nil || v.Candidate == nil {
			return err
		}
		return cmp.Or(values.Put([]byte(raftfix.KeyVoteTerm), encodeNumber(v.VoteTerm)), values.Put([]byte(raftfix.KeyCandidate), v.Candidate))
	})
}

func encodeVote(v raftfix.Vote) []byte {
	e := codec.Encoder{Buf: make([]byte, voteHeader)}
	e.Uvarint(v.Term)
	e.Uvarint(v.VoteTerm)
	e.Bytes(v.Candidate)
	binary.BigEndian.PutUint32(e.Buf[4:], uint32(len(e.Buf)-voteHeader))
	binary.BigEndian.PutUint32(e.Buf, crc32.Checksum(e.Buf[4:], checksums))
	return e.Buf
}

// decodeVote returns zero for a page that is empty or was not written completely.
func decodeVote(page []byte) (v raftfix.Vote) {
	size := binary.BigEndian.Uint32(page[4:])
	if size == 0 || size > maxVoteSize || binary.BigEndian.Uint32(page) != crc32.Checksum(page[4:voteHeader+size], checksums) {
		return v
	}
	d := codec.Decoder{Rest: page[voteHeader : voteHeader+size]}
	v.Term = d.Uvarint()
	v.VoteTerm = d.Uvarint()
	if candidate := d.Bytes(); len(candidate) > 0 {
		v.Candidate = candidate
	}
	return v
}

func compareVotes(a, b raftfix.Vote) int {
	return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.VoteTerm, b.VoteTerm))
}

// openVotes moves the vote of a journal to bbolt, and returns an empty journal, or nil unless one is wanted.
func openVotes(dir string, b *Bolt, wanted bool) (*voteJournal, error) {
	name := filepath.Join(dir, Dir, votesName)
	empty := make([]byte, votePages*journalPage)
	data, err := os.ReadFile(name)
	missing := errors.Is(err, fs.ErrNotExist)
	switch {
	case missing && !wanted:
		return nil, nil
	case missing:
		err = durable.WriteFile(name, empty)
	case err == nil && len(data) != len(empty):
		err = errVotesSize(name)
	case err == nil && !slices.Equal(data, empty):
		if err = b.adoptVotes(data); err == nil {
			err = durable.WriteFile(name, empty)
		}
	}
	if err != nil || !wanted {
		return nil, err
	}
	file, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return nil, err
	}
	return &voteJournal{file: file}, nil
}

func errVotesSize(name string) error { return &DamagedError{name, "its size is wrong"} }

func (b *Bolt) adoptVotes(journal []byte) error {
	stored, err := raftfix.ReadVote(b)
	if err != nil {
		return err
	}
	newest := slices.MaxFunc([]raftfix.Vote{decodeVote(journal[:journalPage]), decodeVote(journal[journalPage:])}, compareVotes)
	if compareVotes(newest, stored) <= 0 {
		return nil
	}
	return b.saveVote(newest)
}

func (j *voteJournal) close() error {
	if j == nil {
		return nil
	}
	return j.file.Close()
}
