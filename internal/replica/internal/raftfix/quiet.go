package raftfix

import (
	"errors"
	"io"

	"github.com/hashicorp/raft"
)

// quietTransport is a transport that sends nothing while there is a reason to be
// silent.
//
// Raft can transfer leadership on request, but that takes its main loop, which does
// nothing while it waits for the disk. If a leader falls silent, the others replace
// it as if it were cut off. It learns of that when its loop continues, and cannot
// be elected before.
type quietTransport struct {
	raft.Transport
	reason func() error // returns nil if there is none
}

// Quiet returns a transport that sends nothing while reason returns an error.
func Quiet(t raft.Transport, reason func() error) raft.Transport { return &quietTransport{t, reason} }

var (
	_ raft.WithPreVote = (*quietTransport)(nil)
	_ raft.WithClose   = (*quietTransport)(nil)
)

// AppendEntries implements raft.Transport.
func (s *quietTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if err := s.reason(); err != nil {
		return err
	}
	return s.Transport.AppendEntries(id, target, args, resp)
}

// RequestVote implements raft.Transport.
func (s *quietTransport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if err := s.reason(); err != nil {
		return err
	}
	return s.Transport.RequestVote(id, target, args, resp)
}

// RequestPreVote implements raft.WithPreVote.
func (s *quietTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if err := s.reason(); err != nil {
		return err
	}
	t, ok := s.Transport.(raft.WithPreVote)
	if !ok {
		return errors.New("the transport does not support pre-vote")
	}
	return t.RequestPreVote(id, target, args, resp)
}

// InstallSnapshot implements raft.Transport.
func (s *quietTransport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if err := s.reason(); err != nil {
		return err
	}
	return s.Transport.InstallSnapshot(id, target, args, resp, data)
}

// AppendEntriesPipeline implements raft.Transport.
func (s *quietTransport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	if err := s.reason(); err != nil {
		return nil, err
	}
	p, err := s.Transport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	return &silentPipeline{p, s}, nil
}

// Close implements raft.WithClose.
func (s *quietTransport) Close() error {
	if t, ok := s.Transport.(raft.WithClose); ok {
		return t.Close()
	}
	return nil
}

// silentPipeline is a pipeline that is silent for the same reason.
type silentPipeline struct {
	raft.AppendPipeline
	transport *quietTransport
}

// AppendEntries implements raft.AppendPipeline.
func (p *silentPipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if err := p.transport.reason(); err != nil {
		return nil, err
	}
	return p.AppendPipeline.AppendEntries(args, resp)
}
