package replica

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/raftfix"
	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
)

// raftTransport is the transport of the log. Raft's messages say neither who they
// are for nor which cluster they belong to. So a member that took over another's
// address, or that was left behind by a recovery, would be accepted, and logs of
// different timelines would be mixed. That is why every message here names its
// receiver and the sender's timeline, and is refused if these do not match. The
// transport also keeps raft from handling some messages in a way that lets logs
// diverge (package raftfix).
type raftTransport struct {
	raft.Transport
	self     raft.ServerID
	timeline func() timeline.Timeline
	places   places                                  // of the other members
	heed     atomic.Pointer[func(timeline.Timeline)] // called with the history of each message
	refused  atomic.Pointer[func()]                  // called when a member with another history refused a message
	veto     atomic.Pointer[func(any) error]         // may refuse a message of this member's history

	// misdirected is called with the timeline and the sender of each message for another member. It may be nil.
	misdirected func(timeline.Timeline, raft.ServerAddress)

	joined    atomic.Pointer[timeline.Timeline] // the first history that reached this member while it had none
	committed atomic.Uint64                     // an entry that another member has applied

	calls     chan raft.RPC       // messages for this member
	responded func(raft.ServerID) // called after each successful AppendEntries; may be nil
	saving    func() uint64       // the term of the vote that this member is writing, or 0; may be nil
	loop      *raftfix.Loop       // of raft
	pipelines raftfix.Pipelines
	stop      chan struct{}
	running   sync.WaitGroup
}

var _ raft.WithPreVote = (*raftTransport)(nil)

func newRaftTransport(t raft.Transport, self raft.ServerID, known func() timeline.Timeline) *raftTransport {
	return &raftTransport{Transport: t, self: self, timeline: known, calls: make(chan raft.RPC), loop: raftfix.NewLoop(), stop: make(chan struct{})}
}

// start begins to receive. The hooks must be set by then, because a message may already be waiting.
func (l *raftTransport) start() {
	l.running.Go(l.receive)
}

// hangUp closes raft's connections so that it can stop. Otherwise it would wait for
// members that do not answer.
func (l *raftTransport) hangUp() {
	if t, ok := l.Transport.(raft.WithClose); ok {
		_ = t.Close() // the connections are no longer needed
	}
}

// close stops receiving. The network closes the transport itself.
func (l *raftTransport) close() {
	close(l.stop)
	l.running.Wait()
}

// receive passes on messages for this member.
func (l *raftTransport) receive() {
	for {
		select {
		case call := <-l.Transport.Consumer():
			if !l.admit(call) {
				continue
			}
			if call.Reader != nil {
				call.Reader = l.loop.Reader(call.Reader)
			}
			select {
			case l.calls <- call:
			case <-l.stop:
				call.Respond(emptyAnswer(call.Command), raft.ErrRaftShutdown)
				return
			}
		case <-l.stop:
			return
		}
	}
}

// nudge makes raft hold an election at once, which no other member could win. Raft
// does not accept messages after its end, so stop ends the wait.
func (l *raftTransport) nudge(stop <-chan struct{}) {
	call := raft.RPC{
		Command:  &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}},
		RespChan: make(chan raft.RPCResponse, 1),
	}
	select {
	case l.calls <- call:
	case <-stop:
	}
}

// admit unwraps a message, or refuses it.
func (l *raftTransport) admit(call raft.RPC) bool {
	header := headerOf(call.Command)
	if header == nil {
		return true
	}
	sender, err := l.unwrap(header.ID)
	if wrong, ok := errors.AsType[*misdirectedError](err); ok && l.misdirected != nil {
		l.misdirected(wrong.timeline, l.DecodePeer(header.Addr))
	}
	if veto := l.veto.Load(); err == nil && veto != nil {
		err = (*veto)(call.Command)
	}
	if err != nil {
		if call.Reader != nil {
			_, _ = io.Copy(io.Discard, call.Reader) // otherwise the sender would wait
		}
		call.Respond(emptyAnswer(call.Command), err)
		return false
	}
	header.ID = sender
	l.places.heard(raft.ServerID(sender), l.DecodePeer(header.Addr))
	switch c := call.Command.(type) {
	case *raft.AppendEntriesRequest:
		raftfix.BoundCommit(c)
	case *raft.RequestVoteRequest:
		l.disqualify(&c.LastLogIndex, &c.LastLogTerm)
	case *raft.RequestPreVoteRequest:
		l.disqualify(&c.LastLogIndex, &c.LastLogTerm)
		// This member's vote in that term is taken. Raft would still encourage a second candidate,
		// and with slow disks most elections would be split.
		if l.saving != nil && c.Term <= l.saving() {
			c.LastLogIndex = 0
			c.LastLogTerm = 0
		}
	}
	return true
}

// noteCommitted records that an entry is committed.
func (l *raftTransport) noteCommitted(index uint64) {
	for old := l.committed.Load(); old < index && !l.committed.CompareAndSwap(old, index); {
		old = l.committed.Load()
	}
}

// disqualify makes raft deny its vote to a candidate that lacks a committed entry, even
// if this member lacks it too.
func (l *raftTransport) disqualify(lastIndex, lastTerm *uint64) {
	if *lastIndex < l.committed.Load() {
		*lastIndex = 0
		*lastTerm = 0
	}
}

// unwrap removes the envelope from a sender's id, and returns an error if the
// message is not for this member and timeline.
func (l *raftTransport) unwrap(envelope []byte) ([]byte, error) {
	sender, rest, ok := bytes.Cut(envelope, []byte{0})
	if !ok || len(rest) < 16 {
		return nil, errors.New("the message has no recipient")
	}
	theirs := timeline.Timeline{Cluster: binary.BigEndian.Uint64(rest), Epoch: binary.BigEndian.Uint64(rest[8:])}
	to, ancestry, ok := bytes.Cut(rest[16:], []byte{0})
	if ok {
		d := newDecoder(ancestry)
		theirs.Epoch, theirs.Ancestry = d.ancestry()
		if d.Err != nil {
			return nil, fmt.Errorf("the history of the message is malformed: %w", d.Err)
		}
	}
	if heed := l.heed.Load(); heed != nil { // even if the message is for another member
		(*heed)(theirs)
	}
	if string(to) != string(l.self) {
		return nil, &misdirectedError{timeline: theirs, to: raft.ServerID(to), self: l.self}
	}
	ours := l.timeline()
	if ours.Cluster == 0 && theirs.Cluster != 0 { // two rivals may both have added a new node
		l.joined.CompareAndSwap(nil, new(theirs))
		ours = *l.joined.Load()
	}
	if theirs.Cluster != 0 && theirs != ours {
		return nil, fmt.Errorf("the message is from %v, and member %s belongs to %v", theirs, l.self, ours)
	}
	return sender, nil
}

// misdirectedError refuses a message for an earlier owner of this member's address.
type misdirectedError struct {
	timeline timeline.Timeline // of the sender
	to, self raft.ServerID
}

func (e *misdirectedError) Error() string {
	return fmt.Sprintf("the message is for member %s, and this is %s", e.to, e.self)
}

// belongs is part of the refusal of a message from another timeline. Its sender only
// receives the text.
const belongs = "belongs to cluster"

// answered checks the error of a message. If it was refused because of its timeline,
// there may be a newer one.
func (l *raftTransport) answered(err error) error {
	if err == nil || !strings.Contains(err.Error(), belongs) {
		return err
	}
	if refused := l.refused.Load(); refused != nil {
		(*refused)()
	}
	return err
}

// wrap returns the header of a message with its envelope: sender, timeline,
// receiver, and the ancestry if there is one. Versions before 0.3.0 take that for a part
// of the receiver, and refuse the message.
func (l *raftTransport) wrap(h raft.RPCHeader, to raft.ServerID) raft.RPCHeader {
	ours := l.timeline()
	envelope := append(bytes.Clone(h.ID), 0)
	envelope = binary.BigEndian.AppendUint64(envelope, ours.Cluster)
	envelope = binary.BigEndian.AppendUint64(envelope, ours.LegacyEpoch())
	h.ID = append(envelope, to...)
	if ours.ID != 0 {
		e := newEncoder(append(h.ID, 0))
		e.ancestry(ours.Epoch, ours.Ancestry)
		h.ID = e.Buf
	}
	return h
}

func headerOf(command any) *raft.RPCHeader {
	switch c := command.(type) {
	case *raft.AppendEntriesRequest:
		return &c.RPCHeader
	case *raft.RequestVoteRequest:
		return &c.RPCHeader
	case *raft.RequestPreVoteRequest:
		return &c.RPCHeader
	case *raft.InstallSnapshotRequest:
		return &c.RPCHeader
	case *raft.TimeoutNowRequest:
		return &c.RPCHeader
	}
	return nil
}

func emptyAnswer(command any) any {
	switch command.(type) {
	case *raft.AppendEntriesRequest:
		return &raft.AppendEntriesResponse{}
	case *raft.RequestVoteRequest:
		return &raft.RequestVoteResponse{}
	case *raft.RequestPreVoteRequest:
		return &raft.RequestPreVoteResponse{}
	case *raft.InstallSnapshotRequest:
		return &raft.InstallSnapshotResponse{}
	case *raft.TimeoutNowRequest:
		return &raft.TimeoutNowResponse{}
	}
	return nil
}

// Consumer implements raft.Transport.
func (l *raftTransport) Consumer() <-chan raft.RPC { return l.calls }

// SetHeartbeatHandler implements raft.Transport.
func (l *raftTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	l.Transport.SetHeartbeatHandler(func(call raft.RPC) {
		if l.admit(call) {
			l.loop.Heartbeat(call, handle, l.calls, l.stop)
		}
	})
}

// Requests are copied, because raft uses some of them again.

// AppendEntries implements raft.Transport.
func (l *raftTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	a := *args
	a.RPCHeader = l.wrap(a.RPCHeader, id)
	err := l.Transport.AppendEntries(id, l.places.of(id, target), &a, resp)
	if err == nil && l.responded != nil {
		l.responded(id)
	}
	if err == nil && resp.Success {
		l.pipelines.Accepted(id, args)
	}
	return l.answered(err)
}

// RequestVote implements raft.Transport.
func (l *raftTransport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	a := *args
	a.RPCHeader = l.wrap(a.RPCHeader, id)
	return l.answered(l.Transport.RequestVote(id, l.places.of(id, target), &a, resp))
}

// RequestPreVote implements raft.WithPreVote.
func (l *raftTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	t, ok := l.Transport.(raft.WithPreVote)
	if !ok {
		return errors.New("the transport does not support pre-vote")
	}
	a := *args
	a.RPCHeader = l.wrap(a.RPCHeader, id)
	return l.answered(t.RequestPreVote(id, l.places.of(id, target), &a, resp))
}

// InstallSnapshot implements raft.Transport.
func (l *raftTransport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	a := *args
	a.RPCHeader = l.wrap(a.RPCHeader, id)
	return l.Transport.InstallSnapshot(id, l.places.of(id, target), &a, resp, data)
}

// TimeoutNow implements raft.Transport.
func (l *raftTransport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	a := *args
	a.RPCHeader = l.wrap(a.RPCHeader, id)
	return l.Transport.TimeoutNow(id, l.places.of(id, target), &a, resp)
}

// AppendEntriesPipeline implements raft.Transport.
func (l *raftTransport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := l.Transport.AppendEntriesPipeline(id, l.places.of(id, target))
	if err != nil {
		return nil, err
	}
	return l.pipelines.Open(p, id, func(h raft.RPCHeader) raft.RPCHeader { return l.wrap(h, id) }), nil
}
