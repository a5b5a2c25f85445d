package raftfix

import (
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Raft lets its transport handle heartbeats outside of its main loop, so that a
// loop that waits for the disk does not look dead. But a heartbeat from a new
// leader changes the term and the state. Meanwhile, the loop of an old leader that
// does not know yet that it has lost leadership continues, and appends its next
// entry in the term of the new leader. Then two logs have different entries with
// the same index and term, which raft takes for the same entry: it keeps and
// applies them. This is how a member that was paused while it led could get a
// different timeline.
//
// So heartbeats go through the loop like all other messages. Only while the loop is
// known to be waiting, and cannot change anything, is a heartbeat handled outside
// of it, and only if it comes from the leader that this member already follows.

// Loop knows when raft's main loop waits for something that may take long.
type Loop struct {
	raft atomic.Pointer[raft.Raft] // nil until it has started

	mu     sync.Mutex // held while a heartbeat is handled outside of the loop
	waits  bool
	begins chan struct{} // closed when the loop starts to wait again
}

// NewLoop returns the Loop for a raft that is about to start.
func NewLoop() *Loop { return &Loop{begins: make(chan struct{})} }

// Started sets the raft that runs the loop.
func (l *Loop) Started(r *raft.Raft) { l.raft.Store(r) }

// Raft returns the raft that runs the loop, nil before Started.
func (l *Loop) Raft() *raft.Raft { return l.raft.Load() }

// Waiting runs f, for which the loop waits.
func (l *Loop) Waiting(f func()) {
	l.mu.Lock()
	l.waits = true
	close(l.begins)
	l.begins = make(chan struct{})
	l.mu.Unlock()
	f()
	l.mu.Lock()
	l.waits = false
	l.mu.Unlock()
}

// beside calls f if the loop is waiting, and keeps it waiting until f returns. If f
// was not called or returned false, it returns a channel that is closed when the
// loop starts to wait again.
func (l *Loop) beside(f func() bool) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waits && f() {
		return nil
	}
	return l.begins
}

// Heartbeat passes a heartbeat to the loop through calls, or to handle if that is safe.
func (l *Loop) Heartbeat(call raft.RPC, handle func(raft.RPC), calls chan<- raft.RPC, stop <-chan struct{}) {
	for {
		begins := l.beside(func() bool {
			if !l.follows(call) {
				return false
			}
			handle(call)
			return true
		})
		if begins == nil {
			return
		}
		select {
		case calls <- call:
			return
		case <-begins:
		case <-stop:
			call.Respond(&raft.AppendEntriesResponse{}, raft.ErrRaftShutdown)
			return
		}
	}
}

// follows reports whether a message comes from the leader that this member already
// follows, so that it changes neither the term nor the state.
func (l *Loop) follows(call raft.RPC) bool {
	r := l.raft.Load()
	a, ok := call.Command.(*raft.AppendEntriesRequest)
	return ok && r != nil && r.State() == raft.Follower && r.CurrentTerm() == a.Term
}

// Log returns a log whose writes count as waits of the loop.
func (l *Loop) Log(logs raft.LogStore) raft.LogStore { return &waitedLog{logs, l} }

// Machine returns a state machine whose restores count as waits of the loop.
func (l *Loop) Machine(m raft.BatchingFSM) raft.BatchingFSM { return &waitedMachine{m, l} }

// Reader returns a reader whose reads count as waits of the loop.
func (l *Loop) Reader(r io.Reader) io.Reader { return &waitedReader{r, l} }

// waitedLog is the log. The loop waits for its writes.
type waitedLog struct {
	raft.LogStore
	loop *Loop
}

// StoreLog implements raft.LogStore.
func (l *waitedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *waitedLog) StoreLogs(entries []*raft.Log) (err error) {
	l.loop.Waiting(func() { err = l.LogStore.StoreLogs(entries) })
	return err
}

// waitedMachine is the machine. The loop waits while it loads the state of another
// member.
type waitedMachine struct {
	raft.BatchingFSM
	loop *Loop
}

// Restore implements raft.FSM.
func (m *waitedMachine) Restore(rc io.ReadCloser) (err error) {
	m.loop.Waiting(func() { err = m.BatchingFSM.Restore(rc) })
	return err
}

// waitedReader reads data from another member, for which the loop waits.
type waitedReader struct {
	io.Reader
	loop *Loop
}

// Read implements io.Reader.
func (r *waitedReader) Read(p []byte) (n int, err error) {
	r.loop.Waiting(func() { n, err = r.Reader.Read(p) })
	return n, err
}
