package raftfix

import (
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// slowMember responds only when the test says so.
type slowMember struct {
	answeringPipeline
	received chan *raft.AppendEntriesRequest
}

func (m *slowMember) AppendEntries(a *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	m.received <- a
	return nil, nil
}

func TestTwoSyncsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all Pipelines
		member := &slowMember{received: make(chan *raft.AppendEntriesRequest, 10)}
		member.answers = make(chan raft.AppendFuture)
		p := all.Open(member, "follower", func(h raft.RPCHeader) raft.RPCHeader { return h })
		go func() {
			// The first request only announces a commit.
			for _, entries := range [][]*raft.Log{nil, {{Index: 1}}, {{Index: 2}}, {{Index: 3}}, {{Index: 4}}} {
				if _, err := p.AppendEntries(&raft.AppendEntriesRequest{Entries: entries}, nil); err != nil {
					t.Error(err)
				}
			}
		}()
		for answered, want := range []int{3, 2, 2, 2} {
			synctest.Wait()
			if got := len(member.received); got != want {
				t.Errorf("after %d responses, %d requests are in flight, want %d", answered, got, want)
			}
			member.answers <- answer{request: <-member.received, success: true}
		}
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
}
