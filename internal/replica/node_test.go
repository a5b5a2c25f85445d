package replica

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/raftfix"
)

// TestEndWith waits for entries that raft holds and does not answer.
func TestEndWith(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader := g.leader()
		for _, r := range g.nodes {
			if r != leader {
				g.kill(r)
			}
		}
		stop := make(chan struct{})
		close(stop)
		for name, f := range map[string]raft.Future{"an entry": leader.node.raft.Apply([]byte("x"), 0), "a barrier": leader.node.raft.Barrier(0)} {
			if !raftfix.EndWith(f, stop) {
				t.Errorf("%s: the wait cannot be ended", name)
			} else if err := f.Error(); !errors.Is(err, raft.ErrRaftShutdown) {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
