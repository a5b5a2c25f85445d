//go:build linux

package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// TestUpgrade upgrades three nodes to a new cluster version while clients work, as
// docs/operate/upgrading.md says, and rolls back wherever that is promised.
func TestUpgrade(t *testing.T) {
	playUpgrade(t, lastRelease, func(ctx context.Context, u upgrade) []upgradeStep {
		older, newer := u.older, u.newer
		return []upgradeStep{
			{"upgrading one node", func() error { return u.roll(ctx, newer, false, 0) }},
			{"replacing an old node from a snapshot", func() error { return u.reinstall(ctx, 2) }},
			{"upgrading a second node", func() error { return u.roll(ctx, newer, false, 1) }},
			{"going back from halfway", func() error { return u.roll(ctx, older, false, 1, 0) }},
			{"upgrading with the version held", func() error { return u.roll(ctx, newer, true, 0, 1, 2) }},
			{"killing the leader", func() error { return killed(ctx, u.nemesis, 2) }},
			{"restoring a backup with the old release", func() error { return u.restoreOnOlder(ctx) }},
			{"going back while held", func() error { return u.roll(ctx, older, false, 2, 1, 0) }},
			{"upgrading one node with the version held", func() error { return u.roll(ctx, newer, true, 0) }},
			{"upgrading the others without", func() error { return u.roll(ctx, newer, false, 1, 2) }},
			{"finishing", func() error { return u.finish(ctx) }},
		}
	})
}

type upgradeStep struct {
	name string
	run  func() error
}

// playUpgrade founds a cluster with a release, and takes steps while clients work.
func playUpgrade(t *testing.T, from release, steps func(context.Context, upgrade) []upgradeStep) {
	testenv.Long(t, "builds a release and restarts nodes")
	older, newer := from.program(t), build(t, setting{})
	play(t, round{
		setting: setting{nodes: 3, program: older}, seed: seedOf(t),
		writers: 4, readers: 4, operations: 500, limit: 10 * time.Minute,
		course: func(ctx context.Context, n *nemesis) error {
			for _, step := range steps(ctx, upgrade{n, older, newer, from.version}) {
				t.Log(step.name)
				if err := step.run(); err != nil {
					return fmt.Errorf("%s: %w", step.name, err)
				}
			}
			return nil
		},
	})
}

type upgrade struct {
	*nemesis
	older, newer string // programs
	version      uint32 // of the cluster under the older one
}

// replace restarts a node with a program, holding the version or not.
func (u upgrade) replace(ctx context.Context, n *node, program string, held bool) error {
	hold := fmt.Sprint("--max-cluster-version=", u.version)
	n.args = slices.DeleteFunc(n.args, func(arg string) bool { return arg == hold })
	if held {
		n.args = append(n.args, hold)
	}
	return u.cluster.restart(ctx, n, program)
}

// roll replaces nodes in turn. Each then leads, and must leave the version as it is.
func (u upgrade) roll(ctx context.Context, program string, held bool, nodes ...int) error {
	c := u.cluster
	for _, i := range nodes {
		if err := u.replace(ctx, c.nodes[i], program, held); err != nil {
			return err
		}
		id, err := c.idOf(ctx, c.nodes[i])
		if err != nil {
			return err
		}
		err = c.change(ctx, func(ctx context.Context, client *client) error {
			_, err := client.TransferLeader(ctx, &pembav1.TransferLeaderRequest{OptionalId: id})
			return err
		})
		const survey = 1200 * time.Millisecond // a leader considers the version once a second
		if err := errors.Join(err, wait(ctx, survey), u.writes(ctx, 30)); err != nil {
			return err
		}
		resp, err := c.status(ctx)
		if err != nil {
			return err
		}
		if resp.Version != u.version {
			return fmt.Errorf("the cluster has version %d after node %d", resp.Version, i+1)
		}
	}
	return nil
}

// reinstall replaces a node by an empty one after the leader has truncated its log.
func (u upgrade) reinstall(ctx context.Context, victim int) error {
	if err := errors.Join(u.writes(ctx, 3*logKept), replaced(ctx, u.nemesis, victim)); err != nil {
		return err
	}
	return until(ctx, readyTimeout, func() bool { return u.cluster.gauges.installs() > 0 })
}

func (u upgrade) restoreOnOlder(ctx context.Context) error {
	file, dir := filepath.Join(u.cluster.dir, "held.backup"), filepath.Join(u.cluster.dir, "restored")
	for _, args := range [][]string{
		{u.newer, "backup", "create", file, "--endpoint", u.cluster.nodes[0].grpc(), "--insecure"},
		{u.older, "backup", "restore", file, "--data-dir", dir, "--new-cluster"},
		{u.older, "debug", "verify", "--data-dir", dir},
	} {
		if out, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", args, err, out)
		}
	}
	return nil
}

// finish releases the hold. The old release then stops, says why, and damages nothing.
func (u upgrade) finish(ctx context.Context) error {
	c, n := u.cluster, u.cluster.nodes[0]
	if err := u.replace(ctx, n, u.newer, false); err != nil {
		return err
	}
	if err := errors.Join(c.versioned(ctx, u.version+1), u.operations(ctx, 500)); err != nil {
		return err
	}
	if err := c.restart(ctx, n, u.older); err == nil {
		return errors.New("a node serves with a program that is older than the version of the cluster")
	}
	log, err := os.ReadFile(n.logPath)
	if err != nil {
		return err
	}
	if !strings.Contains(string(log), "run the newer version") {
		return fmt.Errorf("a node with the older program stopped without saying why: see %s", n.logPath)
	}
	if err := n.kill(); err != nil {
		return err
	}
	n.program = u.newer
	return errors.Join(n.start(), n.ready(ctx))
}

// restart ends a node and starts it with a program.
func (c *cluster) restart(ctx context.Context, n *node, program string) error {
	if err := n.stop(ctx); err != nil {
		return err
	}
	n.program = program
	if err := n.start(); err != nil {
		return err
	}
	return n.ready(ctx)
}

// versioned waits until all members know that the cluster has a version.
func (c *cluster) versioned(ctx context.Context, version uint32) error {
	return c.versionedWithin(ctx, version, version)
}

func (c *cluster) versionedWithin(ctx context.Context, version, maximum uint32) error {
	for _, client := range c.clients {
		for {
			resp, err := client.Status(ctx, &pembav1.StatusRequest{})
			if err == nil && resp.Version >= version && resp.Version <= maximum {
				break
			}
			if wait(ctx, 50*time.Millisecond) != nil {
				return fmt.Errorf("the cluster does not get version %d: %v, %w", version, resp.GetVersion(), err)
			}
		}
	}
	return nil
}
