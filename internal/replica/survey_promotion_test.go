package replica

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// awaitingVotes returns the names of the members that await a vote, according to r.
func awaitingVotes(r *Replica) (names []string) {
	for _, m := range r.survey.askMembers(r.ctx, nil).Members {
		if m.AwaitsVote {
			names = append(names, m.Name)
		}
	}
	return names
}

// TestReplaceAllVolumes stops the next member as soon as the last one awaits nothing.
func TestReplaceAllVolumes(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		for _, old := range g.found(3) {
			g.kill(old)
			c := g.config(old.config.Name, 3, old.config.Join...)
			c.Dir += "-new"
			r := g.open(c)
			g.until("it serves", func() bool { return r.Lagging(5*time.Second) == nil })
			if names := awaitingVotes(g.leader()); r.AwaitsVote() == nil || !slices.Equal(names, []string{c.Name}) {
				t.Fatalf("before its promotion, %s reports %v, and the leader names %v", c.Name, r.AwaitsVote(), names)
			}
			g.until("it votes", func() bool { return r.AwaitsVote() == nil })
			if members, voters := len(r.node.servers()), r.node.voters(); members != 3 || voters != 3 {
				t.Fatalf("%d members and %d voters, want 3 of each", members, voters)
			}
		}
		propose(t, g.leader(), Proposal{Tx: schemaOf(testSchema)})
	})
}

func TestReadReplicasAwaitNoVote(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		demoted := g.follower()
		if err := g.leader().Demote(t.Context(), string(demoted.id)); err != nil {
			t.Fatal(err)
		}
		c := g.config("n4", 0, "n1:1")
		c.NonVoter = true
		for _, r := range []*Replica{g.open(c), demoted} {
			g.until("it serves", func() bool { return r.Lagging(5*time.Second) == nil })
		}
		pause(t.Context(), 2*defaultStabilization)
		for name, r := range g.nodes {
			if names := awaitingVotes(r); r.AwaitsVote() != nil || len(names) > 0 {
				t.Errorf("%s reports %v, and names %v", name, r.AwaitsVote(), names)
			}
		}
	})
}

// TestUncommittedPromotion lets only the leader and the new member store the promotion, which is
// no majority of four voters.
func TestUncommittedPromotion(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		var withhold atomic.Bool
		g.ether.intercept.Store(new(func(_, to string, message any) error { // before a pipeline can bypass it
			request, ok := message.(*raft.AppendEntriesRequest)
			if ok && withhold.Load() && len(request.Entries) > 0 && to != "n4:1" {
				return errors.New("the entries are lost")
			}
			return nil
		}))
		g.found(3)
		leader := g.leader()
		if err := leader.AwaitsVote(); err != nil {
			t.Fatal(err)
		}
		r := g.open(g.config("n4", 0, "n1:1"))
		g.until("it serves", func() bool { return r.Lagging(5*time.Second) == nil })
		withhold.Store(true)
		g.until("the promotion is in its log", func() bool { return r.node.voters() == 4 })
		if names := awaitingVotes(leader); r.AwaitsVote() == nil || !slices.Equal(names, []string{"n4"}) {
			t.Errorf("before the commit, it reports %v, and the leader names %v", r.AwaitsVote(), names)
		}
		if err := leader.AwaitsVote(); err != nil {
			t.Errorf("another member's promotion affects the leader: %v", err)
		}
		withhold.Store(false)
		g.until("it votes", func() bool { return r.AwaitsVote() == nil && len(awaitingVotes(leader)) == 0 })
	})
}

// TestRestartKeepsVote checks that a voter without a leader stays as ready as it was.
func TestRestartKeepsVote(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		members := g.found(3)
		for _, r := range members {
			g.kill(r)
		}
		if err := g.again(members[0]).AwaitsVote(); err != nil {
			t.Error(err)
		}
	})
}
