package raftfix

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// acceptingMember notes the range of each request, and accepts it.
type acceptingMember struct{ answeringPipeline }

func (m *acceptingMember) AppendEntries(a *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	m.sent = append(m.sent, fmt.Sprintf("%d entries after %d", len(a.Entries), a.PrevLogEntry))
	m.answers <- answer{request: a, success: true}
	return nil, nil
}

// slowLog ends each append with the next result.
type slowLog struct {
	raft.LogStore
	results chan error
}

func (l slowLog) StoreLogs([]*raft.Log) error { return <-l.results }

func hasResponse(p raft.AppendPipeline) bool {
	synctest.Wait()
	select {
	case <-p.Consumer():
		return true
	default:
		return false
	}
}

func TestEarlySend(t *testing.T) {
	early := []string{"2 entries after 5", "1 entries after 7"}
	plain := []string{"2 entries after 5", "3 entries after 5"}
	for name, c := range map[string]struct {
		term, sent uint64
		kind       raft.LogType
		failure    error
		isEarly    bool
		want       []string
	}{
		"stored":                {term: 3, sent: 5, isEarly: true, want: early},
		"the append fails":      {term: 3, sent: 5, isEarly: true, want: early, failure: errors.New("disk error")},
		"the leader is deposed": {term: 4, sent: 5, want: plain},
		"the member lags":       {term: 3, sent: 4, want: plain},
		"a membership":          {term: 3, sent: 5, want: plain, kind: raft.LogConfiguration},
	} {
		synctest.Test(t, func(t *testing.T) {
			var all Pipelines
			all.Started(fixedLeader{last: 5, term: c.term}, nil)
			all.Accepted("follower", &raft.AppendEntriesRequest{Term: 3, Entries: []*raft.Log{{Index: c.sent, Term: 3}}})
			member := &acceptingMember{answeringPipeline{answers: make(chan raft.AppendFuture)}}
			p := all.Open(member, "follower", func(h raft.RPCHeader) raft.RPCHeader { return h })
			entries := []*raft.Log{{Index: 6, Term: c.term}, {Index: 7, Term: c.term, Type: c.kind}, {Index: 8, Term: c.term}}
			disk := slowLog{results: make(chan error)}
			go func() {
				if err := all.Log(disk).StoreLogs(entries[:2]); !errors.Is(err, c.failure) {
					t.Errorf("%s: the append returned %v", name, err)
				}
			}()
			if responded := hasResponse(p); responded || (len(member.sent) > 0) != c.isEarly {
				t.Errorf("%s: during the append, sent %q and responded %t", name, member.sent, responded)
			}
			disk.results <- c.failure
			if responded := hasResponse(p); responded != (c.isEarly && c.failure == nil) {
				t.Errorf("%s: after the append, responded %t", name, responded)
			}
			for _, n := range []int{2, 3} {
				if _, err := p.AppendEntries(&raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 5, Entries: entries[:n]}, nil); err != nil {
					t.Error(err)
				}
			}
			if err := p.Close(); err != nil || !slices.Equal(member.sent, c.want) {
				t.Errorf("%s: sent %q (%v), want %q", name, member.sent, err, c.want)
			}
		})
	}
}

// The leader's append fails, and it is elected again. A member catches up while the leader stores
// the new term's first entry, which has the index of the failed one.
func TestFailedAppendStaysInItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all Pipelines
		open := func(term uint64) (*acceptingMember, raft.AppendPipeline) {
			all.Started(fixedLeader{last: 5, term: term}, nil)
			all.Accepted("follower", &raft.AppendEntriesRequest{Term: term, Entries: []*raft.Log{{Index: 5, Term: 3}}})
			member := &acceptingMember{answeringPipeline{answers: make(chan raft.AppendFuture)}}
			return member, all.Open(member, "follower", func(h raft.RPCHeader) raft.RPCHeader { return h })
		}
		_, p := open(3)
		disk := slowLog{results: make(chan error, 1)}
		disk.results <- errors.New("disk error")
		if err := all.Log(disk).StoreLog(&raft.Log{Index: 6, Term: 3}); err == nil {
			t.Fatal("the append succeeded")
		}
		synctest.Wait()
		if err := p.Close(); err != nil {
			t.Fatal(err)
		}

		member, p := open(4)
		synctest.Wait()
		if slices.Contains(member.sent, "1 entries after 5") {
			t.Errorf("the failed entry was sent in the next term: %q", member.sent)
		}
		if err := p.Close(); err != nil {
			t.Fatal(err)
		}
	})
}
