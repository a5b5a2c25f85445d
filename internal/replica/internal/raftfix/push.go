package raftfix

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// On a pipeline, raft sends one request for each append to its log, and leaves everything else to a
// timer (CommitTimeout): the news of a commit, and the entries that did not fit into that request.
// A short timer keeps an idle cluster busy. A long one delays writes through followers, and limits a
// lagging member to one request per period.
//
// So a pipeline pushes at once the requests that the timer would send. Members of every release
// understand them, and the timer remains for those without a pipeline.
//
// Invariants:
//   - Each request continues the previous one on its pipeline, and raft receives its response.
//   - A follower commits no more than the last entry that a request names, and only if its log has
//     that entry in that term (BoundCommit). Its log then equals the sender's up to there.
//   - The entries and the commit index are read before the term is compared with that of the
//     pipeline. A deposed leader, which may have both from its successor, therefore pushes nothing.

// MaxAppendEntries is the number of entries in a full request. Raft must be configured with it.
const MaxAppendEntries = 256

// Leader is the part of raft.Raft that pipelines need.
type Leader interface {
	CommitIndex() uint64
	LastIndex() uint64
	CurrentTerm() uint64
}

// source is what pushed requests are made from.
type source struct {
	Leader
	log raft.LogStore
}

// Pipelines are the open pipelines of a member. The zero value pushes nothing until Started.
type Pipelines struct {
	source    atomic.Pointer[source]
	appending atomic.Pointer[pendingAppend] // nil if there is none; a failed one remains

	mu       sync.Mutex
	open     map[*pipeline]bool
	accepted map[raft.ServerID]raft.AppendEntriesRequest // where the next pipeline to each member starts
}

// Started sets the raft that uses the pipelines, and its log.
func (ps *Pipelines) Started(leader Leader, log raft.LogStore) {
	ps.source.Store(&source{leader, log})
}

// Committed makes every pipeline announce the commit index. It does not block. While later entries
// are pending, it does nothing, because their commit will cover this one: under load, a message for
// each would cost more than it saves.
func (ps *Pipelines) Committed() {
	s := ps.source.Load()
	if s == nil || s.CommitIndex() < s.LastIndex() {
		return
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for p := range ps.open {
		signal(p.committed)
	}
}

// Accepted notes a request that a member has accepted outside a pipeline. Raft then opens one.
func (ps *Pipelines) Accepted(id raft.ServerID, request *raft.AppendEntriesRequest) {
	if len(request.Entries) == 0 {
		return
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.accepted == nil {
		ps.accepted = map[raft.ServerID]raft.AppendEntriesRequest{}
	}
	ps.accepted[id] = after(request)
}

func (ps *Pipelines) add(p *pipeline, id raft.ServerID) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.open == nil {
		ps.open = map[*pipeline]bool{}
	}
	ps.open[p] = true
	p.following = ps.accepted[id]
	delete(ps.accepted, id)
	signal(p.committed)
}

func (ps *Pipelines) remove(p *pipeline) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	delete(ps.open, p)
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// announce pushes commits and early entries until the pipeline is closed.
func (p *pipeline) announce() {
	for {
		select {
		case <-p.committed:
			p.sending <- struct{}{}
			p.pushEarly()
			p.pushCommit()
			<-p.sending
		case <-p.appended:
			p.sending <- struct{}{}
			p.pushEarly()
			<-p.sending
		case <-p.stop:
			return
		}
	}
}

// pushCommit requires sending.
func (p *pipeline) pushCommit() {
	next := p.nextRequest(p.following.PrevLogEntry)
	if next != nil && next.LeaderCommitIndex > p.following.LeaderCommitIndex {
		_, _ = p.send(next, &raft.AppendEntriesResponse{}) // raft's next request meets the same error
	}
}

// pushBacklog sends a full request of raft, and then the entries that did not fit into it, as fast
// as the member responds. It returns early after an append to the log, which makes raft call again.
// It requires sending.
//
// Raft continues after the last entry that it finds in its request when the call returns, so
// pushBacklog puts the last ones sent there. If raft ignored that, it would only send duplicates.
func (p *pipeline) pushBacklog(leader Leader, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	last := leader.LastIndex()
	future, err := p.sendRest(request, response)
	for err == nil && p.following.PrevLogEntry < last && leader.LastIndex() == last {
		next := p.nextRequest(min(last, p.following.PrevLogEntry+MaxAppendEntries))
		if next == nil {
			break // raft meets the same obstacle, and ends the pipeline
		}
		request.Entries = next.Entries
		_, err = p.send(next, &raft.AppendEntriesResponse{})
	}
	return future, err
}

// nextRequest returns the request that continues the pipeline up to an index, or nil if it cannot
// continue. It requires sending.
func (p *pipeline) nextRequest(last uint64) *raft.AppendEntriesRequest {
	s := p.all.source.Load()
	if s == nil || p.refused.Load() {
		return nil
	}
	next := p.following
	for index := next.PrevLogEntry + 1; index <= last; index++ {
		entry := new(raft.Log)
		if s.log.GetLog(index, entry) != nil {
			return nil
		}
		next.Entries = append(next.Entries, entry)
	}
	next.LeaderCommitIndex = min(s.CommitIndex(), last)
	if s.CurrentTerm() != next.Term {
		return nil
	}
	return &next
}

// after returns the request without entries that follows another.
func after(a *raft.AppendEntriesRequest) raft.AppendEntriesRequest {
	next := *a
	BoundCommit(&next)
	next.Entries = nil
	if n := len(a.Entries); n > 0 {
		next.PrevLogEntry = a.Entries[n-1].Index
		next.PrevLogTerm = a.Entries[n-1].Term
	}
	return next
}
