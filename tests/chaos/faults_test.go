//go:build linux

package chaos

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/faulty"
)

// fault is one way to break a cluster. do breaks it, holds for a while and heals
// it; victim is a node that no other fault has in its hands.
type fault struct {
	kind   string
	needs  int  // nodes of the cluster
	lonely bool // no other fault of this sort at the same time: links, membership, what lasts until writes were made
	disk   bool // the nodes need disks of their own
	do     func(ctx context.Context, n *nemesis, victim int) error
}

// faults are all ways that there are. Nobody changes the list.
var faults = []fault{
	{kind: "kill", needs: 1, do: killed},
	{kind: "pause", needs: 1, do: paused},
	{kind: "restart", needs: 1, do: restarted},
	{kind: "isolate leader", needs: 3, lonely: true, do: isolated},
	{kind: "isolate leader and follower", needs: 4, lonely: true, do: isolatedTogether},
	{kind: "one-way partition", needs: 3, lonely: true, do: oneWay},
	{kind: "inbound blocked", needs: 3, lonely: true, do: inboundBlocked.strike},
	{kind: "outbound blocked", needs: 3, lonely: true, do: outboundBlocked.strike},
	{kind: "large packets lost", needs: 3, lonely: true, do: largePacketsLost.strike},
	{kind: "majority ring", needs: 3, lonely: true, do: ring},
	{kind: "slow links", needs: 2, lonely: true, do: slow},
	{kind: "lossy links", needs: 2, lonely: true, do: lossy},
	{kind: "leadership transfer", needs: 2, do: transferred},
	{kind: "away until the log is cut", needs: 3, lonely: true, do: away},
	{kind: "replace a member", needs: 3, lonely: true, do: replaced},
	{kind: "demote and promote", needs: 3, lonely: true, do: demoted},
	{kind: "hanging disk", needs: 3, lonely: true, do: hung},
	{kind: "lag", needs: 3, lonely: true, do: lagged},
	{kind: "wrong clock", needs: 1, lonely: true, do: wrongClock},
	{kind: "full disk", needs: 1, lonely: true, disk: true, do: filled},
	{kind: "no inodes", needs: 1, lonely: true, disk: true, do: crowded},
	{kind: "few descriptors", needs: 1, lonely: true, do: starved},
}

// killed ends a process in the middle of what it does.
func killed(ctx context.Context, n *nemesis, victim int) error {
	node := n.cluster.nodes[victim]
	if err := node.kill(); err != nil {
		return err
	}
	if err := wait(ctx, n.upTo(2*time.Second)); err != nil {
		return err
	}
	return n.startAgain(ctx, victim)
}

// restarted ends a process as an operator does.
func restarted(ctx context.Context, n *nemesis, victim int) error {
	bounded, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := n.cluster.nodes[victim].stop(bounded); err != nil {
		return err
	}
	return n.startAgain(ctx, victim)
}

func (n *nemesis) startAgain(ctx context.Context, victim int) error {
	node := n.cluster.nodes[victim]
	if err := node.start(); err != nil {
		return err
	}
	bounded, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	return node.ready(bounded)
}

// paused stops a process for a while, as a machine does that swaps or migrates.
func paused(ctx context.Context, n *nemesis, victim int) error {
	node := n.cluster.nodes[victim]
	if err := node.signal(syscall.SIGSTOP); err != nil {
		return err
	}
	err := wait(ctx, 200*time.Millisecond+n.upTo(4800*time.Millisecond))
	return errors.Join(err, node.signal(syscall.SIGCONT))
}

var (
	cut  = faulty.Rules{Cut: true}
	hole = faulty.Rules{To: faulty.Way{Hole: true}, From: faulty.Way{Hole: true}}
)

// linkFault has the rules for the peer connections that one node accepts and opens.
type linkFault struct{ in, out faulty.Rules }

var (
	smallMTU = faulty.Rules{To: faulty.Way{MTU: 1400}, From: faulty.Way{MTU: 1400}}

	inboundBlocked   = linkFault{in: hole}
	outboundBlocked  = linkFault{out: hole}
	largePacketsLost = linkFault{smallMTU, smallMTU}
)

// strike often lasts long enough for a leader to step down.
func (f linkFault) strike(ctx context.Context, n *nemesis, victim int) error {
	return n.during(ctx, 2*time.Second+n.hold(), func(from, to int) (faulty.Rules, bool) {
		if to == victim {
			return f.in, true
		}
		return f.out, from == victim
	})
}

// isolated cuts the leader off from all others, until they have another one.
func isolated(ctx context.Context, n *nemesis, _ int) error {
	leader, err := n.cluster.leader(ctx)
	if err != nil {
		return err
	}
	rules := []faulty.Rules{cut, hole}[n.intn(2)]
	return n.during(ctx, n.hold(), func(from, to int) (faulty.Rules, bool) {
		return rules, from == leader || to == leader
	})
}

// isolatedTogether cuts the leader off with the read replicas and as many followers as leave the
// others a majority: one of five voters. A leader that counted one of them twice would confirm stale
// reads. They are paused until the majority has acknowledged writes, because the leader would
// otherwise step down before there is anything to miss.
func isolatedTogether(ctx context.Context, n *nemesis, _ int) error {
	leader, err := n.cluster.leader(ctx)
	if err != nil {
		return err
	}
	voters := len(n.cluster.nodes) - n.cluster.setting.replicas
	minority := map[int]bool{leader: true}
	for len(minority) < (voters-1)/2 {
		minority[n.intn(voters)] = true
	}
	for replica := voters; replica < len(n.cluster.nodes); replica++ {
		minority[replica] = true
	}
	signal := func(s syscall.Signal) error {
		var errs []error
		for node := range minority {
			errs = append(errs, n.cluster.nodes[node].signal(s))
		}
		return errors.Join(errs...)
	}
	hold := func() error {
		err := signal(syscall.SIGSTOP)
		if err == nil {
			// Another fault may cost the others their majority, so the writes are not required.
			bounded, cancel := context.WithTimeout(ctx, 10*time.Second)
			missed := n.writes(bounded, 10)
			cancel()
			n.recorder.fault("the minority resumes; the others have written: %t", missed == nil)
		}
		if err := errors.Join(err, signal(syscall.SIGCONT)); err != nil {
			return err
		}
		return wait(ctx, n.hold())
	}
	rules := []faulty.Rules{cut, hole}[n.intn(2)]
	return n.while(hold, func(from, to int) (faulty.Rules, bool) { return rules, minority[from] != minority[to] })
}

// oneWay swallows what one node sends, or what it is sent, on the connections
// that either side made.
func oneWay(ctx context.Context, n *nemesis, victim int) error {
	out := n.intn(2) == 0
	return n.during(ctx, n.hold(), func(from, to int) (r faulty.Rules, ok bool) {
		switch {
		case from == victim && out, to == victim && !out:
			r.To.Hole = true
		case to == victim, from == victim:
			r.From.Hole = true
		default:
			return r, false
		}
		return r, true
	})
}

// ring leaves every node a majority, but not the same one: each lost a link to
// one other. With three nodes, two have lost each other.
func ring(ctx context.Context, n *nemesis, victim int) error {
	count := len(n.cluster.nodes)
	return n.during(ctx, n.hold(), func(from, to int) (faulty.Rules, bool) {
		if count == 3 {
			return cut, from != victim && to != victim
		}
		apart := (from - to + count) % count
		return cut, apart != 1 && apart != count-1
	})
}

func slow(ctx context.Context, n *nemesis, _ int) error {
	way := faulty.Way{Delay: 10*time.Millisecond + n.upTo(100*time.Millisecond), Jitter: 50 * time.Millisecond, Rate: 256 << 10}
	return n.during(ctx, n.hold(), func(_, _ int) (faulty.Rules, bool) { return faulty.Rules{To: way, From: way}, true })
}

func lossy(ctx context.Context, n *nemesis, _ int) error {
	way := faulty.Way{Loss: 0.2}
	return n.during(ctx, n.hold(), func(_, _ int) (faulty.Rules, bool) { return faulty.Rules{To: way, From: way}, true })
}

// transferred asks any node to hand leadership over.
func transferred(ctx context.Context, n *nemesis, victim int) error {
	bounded, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if err := n.cluster.transfer(bounded, victim); err != nil {
		n.recorder.fault("leadership stays where it was: %v", err) // as may be, under other faults
	}
	return nil
}

// during has rules for links for a while, and takes them back.
func (n *nemesis) during(ctx context.Context, hold time.Duration, rules func(from, to int) (faulty.Rules, bool)) error {
	return n.while(func() error { return wait(ctx, hold) }, rules)
}

// while has rules for links until hold returns.
func (n *nemesis) while(hold func() error, rules func(from, to int) (faulty.Rules, bool)) error {
	nodes := len(n.cluster.nodes)
	each := func(f func(from, to int) error) error {
		var faults []error
		for from := range nodes {
			for to := range nodes {
				if from != to {
					faults = append(faults, f(from, to))
				}
			}
		}
		return errors.Join(faults...)
	}
	err := each(func(from, to int) error {
		if r, ok := rules(from, to); ok {
			return n.cluster.links.set(from, to, r)
		}
		return nil
	})
	if err == nil {
		err = hold()
	}
	heal := each(func(from, to int) error { return n.cluster.links.set(from, to, faulty.Rules{}) })
	if err := errors.Join(err, heal); err != nil {
		return fmt.Errorf("links: %w", err)
	}
	return nil
}

// hold is for how long a partition stays: from less than an election takes to
// several elections.
func (n *nemesis) hold() time.Duration { return 500*time.Millisecond + n.upTo(4500*time.Millisecond) }
