package raftfix

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

type fixedLeader struct{ commit, last, term uint64 }

func (c fixedLeader) CommitIndex() uint64 { return c.commit }
func (c fixedLeader) LastIndex() uint64   { return c.last }
func (c fixedLeader) CurrentTerm() uint64 { return c.term }

// recordingPipeline notes the requests without entries.
type recordingPipeline struct{ announced []string }

func (p *recordingPipeline) AppendEntries(a *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if len(a.Entries) == 0 {
		p.announced = append(p.announced, fmt.Sprintf("term %d after %d/%d commit %d", a.Term, a.PrevLogEntry, a.PrevLogTerm, a.LeaderCommitIndex))
	}
	return nil, nil
}

func (p *recordingPipeline) Consumer() <-chan raft.AppendFuture { return nil }
func (p *recordingPipeline) Close() error                       { return nil }

func TestAnnouncements(t *testing.T) {
	request := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 5, PrevLogTerm: 2, LeaderCommitIndex: 5, Entries: []*raft.Log{{Index: 6, Term: 2}, {Index: 7, Term: 3}}}
	for name, c := range map[string]struct {
		leader fixedLeader
		want   []string
	}{
		"committed":             {fixedLeader{commit: 7, last: 7, term: 3}, []string{"term 3 after 7/3 commit 7"}},
		"the follower lags":     {fixedLeader{commit: 9, last: 9, term: 3}, []string{"term 3 after 7/3 commit 7"}},
		"entries are pending":   {fixedLeader{commit: 6, last: 7, term: 3}, nil},
		"the leader is deposed": {fixedLeader{commit: 7, last: 7, term: 4}, nil},
	} {
		for _, pipelined := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				var all Pipelines
				if !pipelined {
					all.Accepted("follower", request)
				}
				recorded := &recordingPipeline{}
				p := all.Open(recorded, "follower", func(h raft.RPCHeader) raft.RPCHeader { return h })
				if pipelined {
					_, _ = p.AppendEntries(request, nil) // the recording never fails
				}
				synctest.Wait()
				all.Started(c.leader, nil)
				for range 2 {
					all.Committed()
					synctest.Wait()
				}
				if err := p.Close(); err != nil || !slices.Equal(recorded.announced, c.want) {
					t.Errorf("%s, pipelined %t: announced %q (%v), want %q", name, pipelined, recorded.announced, err, c.want)
				}
			})
		}
	}
}

// answeringPipeline notes the range and commit index of each request, and answers it.
type answeringPipeline struct {
	sent    []string
	refuses bool
	answers chan raft.AppendFuture
}

type answer struct {
	raft.AppendFuture
	request *raft.AppendEntriesRequest
	success bool
}

func (a answer) Request() *raft.AppendEntriesRequest { return a.request }

func (a answer) Response() *raft.AppendEntriesResponse {
	return &raft.AppendEntriesResponse{Success: a.success}
}

func (p *answeringPipeline) AppendEntries(a *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.sent = append(p.sent, fmt.Sprintf("%d-%d commit %d", a.PrevLogEntry+1, after(a).PrevLogEntry, a.LeaderCommitIndex))
	p.answers <- answer{request: a, success: !p.refuses}
	synctest.Wait()
	return nil, nil
}

func (p *answeringPipeline) Consumer() <-chan raft.AppendFuture { return p.answers }
func (p *answeringPipeline) Close() error                       { return nil }

// deposingLog ends the leader's term when an entry is read.
type deposingLog struct {
	raft.LogStore
	leader *fixedLeader
	at     uint64
}

func (l deposingLog) GetLog(index uint64, entry *raft.Log) error {
	if index == l.at {
		l.leader.term++
	}
	return l.LogStore.GetLog(index, entry)
}

func TestBacklog(t *testing.T) {
	var entries []*raft.Log
	for i := range uint64(600) {
		entries = append(entries, &raft.Log{Index: i + 1, Term: 3})
	}
	requests := []string{"1-256 commit 0", "257-512 commit 512", "513-600 commit 590"}
	for name, c := range map[string]struct {
		refuses              bool
		deposedAt, compacted uint64
		requests             int
		resumeAfter          uint64
	}{
		"complete":              {requests: 3, resumeAfter: 600},
		"the member refuses":    {refuses: true, requests: 1, resumeAfter: 256},
		"the log was compacted": {compacted: 300, requests: 1, resumeAfter: 256},
		"the leader is deposed": {deposedAt: 600, requests: 2, resumeAfter: 512},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := raft.NewInmemStore()
			if err := log.StoreLogs(entries[c.compacted:]); err != nil {
				t.Fatal(err)
			}
			leader := &fixedLeader{commit: 590, last: 600, term: 3}
			var all Pipelines
			all.Started(leader, deposingLog{log, leader, c.deposedAt})
			member := &answeringPipeline{refuses: c.refuses, answers: make(chan raft.AppendFuture)}
			p := all.Open(member, "follower", func(h raft.RPCHeader) raft.RPCHeader { return h })
			synctest.Wait()
			request := &raft.AppendEntriesRequest{Term: 3, Entries: entries[:MaxAppendEntries]}
			if _, err := p.AppendEntries(request, nil); err != nil {
				t.Error(err)
			}
			if err := p.Close(); err != nil || !slices.Equal(member.sent, requests[:c.requests]) {
				t.Errorf("%s: sent %q (%v), want %q", name, member.sent, err, requests[:c.requests])
			}
			if last := after(request).PrevLogEntry; last != c.resumeAfter {
				t.Errorf("%s: raft would resume after %d, want %d", name, last, c.resumeAfter)
			}
		})
	}
}
