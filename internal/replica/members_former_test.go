package replica

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestFormerMembersAreForgotten(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader := g.leader()
		gone := g.follower()
		n := leader.node
		entries := func() (found [4]bool) {
			time.Sleep(time.Minute)
			if err := leader.reads.newest(t.Context()); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			n.link.places.mu.Lock()
			_, found[0] = n.link.places.known[gone.id]
			n.link.places.mu.Unlock()
			n.transfers.mu.Lock()
			_, found[1] = n.transfers.unreachable[gone.id]
			n.transfers.mu.Unlock()
			leader.progress.mu.Lock()
			_, found[2] = leader.progress.voters[gone.id]
			leader.progress.mu.Unlock()
			found[3] = n.quorum.Tracks(gone.id)
			return found
		}
		time.Sleep(time.Second)
		g.kill(gone)
		n.link.places.heard(gone.id, "moved:1")
		if got := entries(); got != [4]bool{true, true, true, true} {
			t.Errorf("entries of a member that is down: %v, want all", got)
		}
		if err := leader.Remove(t.Context(), string(gone.id), false); err != nil {
			t.Fatal(err)
		}
		if got := entries(); got != [4]bool{} {
			t.Errorf("entries of a removed member: %v, want none", got)
		}
	})
}
