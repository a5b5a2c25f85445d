package replica

import (
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/store"
)

func TestStateHashComparesTheOthersWhileOneMemberIsEmpty(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.dropping(nil)
		g.found(3)
		leader := g.leader()
		propose(t, leader, Proposal{Tx: schemaOf(testSchema)})
		g.same()

		config := g.config("n4", 0, "n1:1")
		g.dropping(func(_, to string, m any) bool { return to == config.Network.Address() && hasEntries(m) })
		empty := g.open(config)
		g.until("the empty node is a member", func() bool { return len(leader.node.servers()) == 4 })

		hashes, err := leader.StateHash(t.Context(), 0)
		if err != nil || len(hashes) != 4 {
			t.Fatalf("%v, %v", hashes, err)
		}
		for _, h := range hashes {
			switch {
			case h.ID != string(empty.id) && h.Err != nil:
				t.Errorf("a current member has no hash: %v", h.Err)
			case h.ID == string(empty.id) && (h.Err == nil || !strings.Contains(h.Err.Error(), "it is behind, at revision 0")):
				t.Errorf("the empty member reports %v", h.Err)
			}
		}
	})
}

func TestComparableRevisions(t *testing.T) {
	at := func(floor, head store.Revision) Member { return Member{Reachable: true, Floor: floor, Head: head} }
	for name, c := range map[string]struct {
		other Member
		want  store.Revision
	}{
		"slightly behind":             {at(5, 18), 18},
		"at the oldest retained":      {at(5, 10), 10},
		"behind the retained history": {at(5, 9), 20},
		"empty":                       {at(0, 0), 20},
		"unreachable":                 {Member{}, 20},
		"ahead":                       {at(10, 25), 20},
	} {
		if got, _ := comparableRevisions(20, []Member{at(10, 20), c.other}); got != c.want {
			t.Errorf("with a member that is %s: revision %d, want %d", name, got, c.want)
		}
	}
}
