package replica

import (
	"strings"
	"testing"
	"time"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// TestMemberIgnoresItsLateSearch lets the leader reach a node that is still asking for a cluster.
// That is impossible if the node is the founder, so each node takes a turn.
func TestMemberIgnoresItsLateSearch(t *testing.T) {
	const delay = 8 * time.Second
	for _, slow := range []string{"n1", "n2", "n3"} {
		grouped(t, func(t *testing.T, g *group) {
			end := time.Now().Add(2 * delay)
			g.pipes = &pipes{}
			g.dropping(func(from, _ string, message any) bool {
				_, asks := message.(*peerv1.StateRequest)
				lost := asks && strings.HasPrefix(from, slow) && time.Now().Before(end)
				if lost {
					time.Sleep(delay)
				}
				return lost
			})
			brakedMembers(g, 3, 0)
			for ; time.Since(end) < delay; time.Sleep(time.Second) {
				if err := g.nodes[slow].discovery.whyNoCluster(); err != nil {
					t.Errorf("%s after it has joined: %v", slow, err)
				}
			}
		})
	}
}
