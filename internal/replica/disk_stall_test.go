package replica

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// stallCase has a letter for each member: w if its disk works, s if it stalls, and d if the member
// is dead. The first voter leads.
type stallCase struct {
	voters, replicas string
}

// stallSubsets returns every choice of stalled disks among n members.
func stallSubsets(n int) []string {
	if n == 0 {
		return []string{""}
	}
	var all []string
	for _, rest := range stallSubsets(n - 1) {
		all = append(all, rest+"w", rest+"s")
	}
	return all
}

func allStallCases() []stallCase {
	var all []stallCase
	for _, n := range []int{3, 5} {
		arrangements := stallSubsets(n)
		for _, living := range stallSubsets(n - 1) {
			arrangements = append(arrangements, living+"d")
		}
		for _, voters := range arrangements {
			all = append(all, stallCase{voters: voters}, stallCase{voters: voters, replicas: "w"}, stallCase{voters: voters, replicas: "s"})
		}
	}
	return slices.DeleteFunc(all, func(c stallCase) bool { return !strings.Contains(c.voters+c.replicas, "s") })
}

// TestStalledSubsets requires that stalled members exit if the others are a majority, and that
// every remaining member answers checks in either case.
func TestStalledSubsets(t *testing.T) {
	short := []stallCase{
		{voters: "wss", replicas: "w"}, {voters: "swd"}, {voters: "wsw", replicas: "s"},
		{voters: "sswww"}, {voters: "ssw"}, {voters: "wss"},
	}
	long := allStallCases()
	if os.Getenv("PEMBA_SOAK") == "" { // with the race detector, each case takes seconds
		combined := func(c stallCase) bool { return c.replicas != "" || strings.Contains(c.voters, "d") }
		long = append(slices.DeleteFunc(long, combined), short...)
	}
	for _, c := range testenv.Size(short, long) {
		t.Run(fmt.Sprintf("%s_%s", c.voters, c.replicas), func(t *testing.T) { grouped(t, c.run) })
	}
}

// start returns the members in the order of their letters, and a function that ends the stalls.
func (c stallCase) start(t *testing.T, g *group) (members []*Replica, release func()) {
	g.pipes = &pipes{}
	brakes := brakedMembers(g, len(c.voters), len(c.replicas))
	members = []*Replica{g.leader()}
	for _, name := range g.names() {
		if g.nodes[name] != members[0] {
			members = append(members, g.nodes[name])
		}
	}
	propose(t, members[0], Proposal{Tx: schemaOf(testSchema)})
	time.Sleep(time.Second) // a member that lacks an acknowledged write does become stale
	var releases []func()
	for i, state := range c.voters + c.replicas {
		switch state {
		case 'd':
			g.kill(members[i])
		case 's':
			releases = append(releases, brakes[members[i].config.Name].hang())
		}
	}
	members[0].node.raft.Barrier(0)
	return members, func() {
		for _, release := range releases {
			release()
			time.Sleep(3 * time.Second) // disks recover one after another
		}
		releases = nil
	}
}

func (c stallCase) run(t *testing.T, g *group) {
	members, release := c.start(t, g)
	defer release()
	states := c.voters + c.replicas
	works := strings.Count(c.voters, "w") > len(c.voters)/2
	// A member may first write, and so stall, only after a failover.
	for second := range (DefaultDiskStallExit + 2*DefaultDiskStall) / time.Second {
		time.Sleep(time.Second)
		for i, r := range members {
			if states[i] == 'd' || works && states[i] == 's' {
				continue
			}
			if err := r.Lagging(DefaultMaxStaleness); err != nil {
				t.Fatalf("member %d, in second %d: %v", i, second, err)
			}
		}
	}
	if !works {
		if !members[0].Leading() {
			t.Error("the leader has stepped down")
		}
		release()
		time.Sleep(time.Second)
	}
	for i, r := range members {
		exited := isClosed(r.Failed())
		if exited != (works && states[i] == 's') {
			t.Fatalf("member %d has exited: %t", i, exited)
		}
		if !exited && states[i] != 'd' {
			propose(t, r, Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
		}
	}
}

func TestStallHandlerFollowsConfig(t *testing.T) {
	r := &Replica{config: Config{DiskStall: DefaultDiskStall, DiskStallExit: DefaultDiskStallExit}}
	g := r.newStallHandler(nil)
	if !g.Exits || g.Grace != DefaultDiskStallExit-DefaultDiskStall || g.Timeout != DefaultDiskStall {
		t.Errorf("by default, it exits: %t, after %v, with tests of %v", g.Exits, g.Grace, g.Timeout)
	}
	r.config.DiskStallExit = -1
	if r.newStallHandler(nil).Exits {
		t.Error("it exits although that is turned off")
	}
}
