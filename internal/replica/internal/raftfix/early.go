package raftfix

import (
	"slices"

	"github.com/hashicorp/raft"
)

// Raft sends entries only after the leader has synced them, so a commit waits for two disks in turn.
// A pipeline that has sent everything else therefore sends them early, while the leader syncs.
//
// Invariants:
//   - Raft receives no response for an entry until its own append of that entry has succeeded. So it
//     commits what it would have committed anyway, and never looks for an entry that its log lacks.
//   - Followers may keep an entry whose append fails, hangs or is lost in a power cut. Its outcome is
//     unknown, like that of any entry of a lost leader. No other entry can get its index and term:
//     the term is durable before, and raft gives up leadership after a failed append.
//   - Only commands of the pipeline's term are sent early, and only while that term lasts.

// pendingAppend is an append of the leader that has not succeeded yet.
type pendingAppend struct {
	entries []*raft.Log
	stored  chan struct{} // closed if it succeeds
}

// Log returns a log whose appends the pipelines send early. The term must be durable before each.
func (ps *Pipelines) Log(logs raft.LogStore) raft.LogStore { return &earlyLog{logs, ps} }

type earlyLog struct {
	raft.LogStore
	pipelines *Pipelines
}

// StoreLog implements raft.LogStore.
func (l *earlyLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *earlyLog) StoreLogs(entries []*raft.Log) error {
	pending := l.pipelines.beginAppend(entries)
	if err := l.LogStore.StoreLogs(entries); err != nil {
		return err
	}
	l.pipelines.appending.Store(nil)
	if pending != nil {
		close(pending.stored)
	}
	return nil
}

// beginAppend offers entries to the pipelines, or returns nil.
func (ps *Pipelines) beginAppend(entries []*raft.Log) *pendingAppend {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	isInternal := func(e *raft.Log) bool { return e.Type != raft.LogCommand }
	if len(ps.open) == 0 || len(entries) == 0 || slices.ContainsFunc(entries, isInternal) {
		return nil
	}
	pending := &pendingAppend{entries: entries, stored: make(chan struct{})}
	ps.appending.Store(pending)
	for p := range ps.open {
		signal(p.appended)
	}
	return pending
}

// pushEarly sends the pending append if it continues the pipeline. It requires sending.
func (p *pipeline) pushEarly() {
	pending := p.all.appending.Load()
	if pending == nil {
		return
	}
	// A failed append remains pending until the next one succeeds, which may be in a later term.
	first := pending.entries[0]
	if first.Term != p.following.Term || first.Index != p.following.PrevLogEntry+1 {
		return
	}
	next := p.nextRequest(p.following.PrevLogEntry)
	if next == nil {
		return
	}
	next.Entries = pending.entries
	if _, err := p.send(next, &raft.AppendEntriesResponse{}); err != nil {
		p.refused.Store(true)
	}
	p.sentEarly = p.following.PrevLogEntry
}

// sendRest sends a request of raft without the entries that were sent early. If none remains, it
// returns no future, which raft ignores anyway. It requires sending.
func (p *pipeline) sendRest(request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if request.PrevLogEntry >= p.sentEarly || p.refused.Load() {
		return p.send(request, response)
	}
	sent := p.following.PrevLogEntry - request.PrevLogEntry
	if sent >= uint64(len(request.Entries)) {
		return nil, nil
	}
	rest := p.following
	rest.Entries = request.Entries[sent:]
	rest.LeaderCommitIndex = request.LeaderCommitIndex
	return p.send(&rest, response)
}

// withheldUntil returns nil if raft may receive a response now.
func (ps *Pipelines) withheldUntil(response raft.AppendFuture) <-chan struct{} {
	pending := ps.appending.Load()
	if pending == nil || after(response.Request()).PrevLogEntry < pending.entries[0].Index {
		return nil
	}
	return pending.stored
}
