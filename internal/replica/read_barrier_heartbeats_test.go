package replica

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// TestHeartbeatsPerRead counts the messages of reads that follow each other closely.
func TestHeartbeatsPerRead(t *testing.T) {
	const reads = 100
	for voters, want := range map[int]struct{ leader, follower, oldFollower int64 }{3: {1, 0, 1}, 5: {2, 1, 2}} {
		grouped(t, func(t *testing.T, g *group) {
			g.found(voters)
			leader := g.leader()
			follower := g.follower()
			var sent atomic.Int64
			g.dropping(func(_, _ string, message any) bool {
				if _, ok := message.(*raft.AppendEntriesRequest); ok {
					sent.Add(1)
				}
				return false
			})
			count := func(name string, want int64, read func() bool) {
				sent.Store(0)
				for range reads {
					if !read() {
						t.Fatalf("%d voters, %s: a read failed", voters, name)
					}
				}
				// The remainder is for samples, and for raft's own heartbeats.
				if got := sent.Load() / reads; got != want {
					t.Errorf("%d voters, %s: %d heartbeats for %d reads, want %d each", voters, name, sent.Load(), reads, want)
				}
			}
			for r, want := range map[*Replica]int64{leader: want.leader, follower: want.follower} {
				count(fmt.Sprint("leader ", r == leader), want, func() bool {
					_, err := r.reads.askIndex(t.Context(), allVisible)
					return err == nil
				})
			}
			current := readIndexRequest(follower)
			old := &peerv1.ReadIndexRequest{Cluster: current.Cluster, Epoch: current.Epoch, History: current.History}
			count("a follower of 0.9.0", want.oldFollower, func() bool { return confirms(t, leader, old) })
		})
	}
}
