//go:build linux

package chaos

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// TestUpgrade upgrades three nodes from the last release while clients work, as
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
			{"restoring the backups with the old release", func() error { return u.restoreOnOlder(ctx) }},
			{"going back while held", func() error { return u.roll(ctx, older, false, 2, 1, 0) }},
			{"upgrading one node with the version held", func() error { return u.roll(ctx, newer, true, 0) }},
			{"upgrading the others without", func() error { return u.roll(ctx, newer, false, 1, 2) }},
			{"finishing", func() error { return u.finish(ctx) }},
			{"restoring the current backups with the old release", func() error { return u.restoreOnOlder(ctx) }},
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
	backups := t.TempDir()
	play(t, round{
		setting: setting{nodes: 3, program: older, args: []string{"--backup-to", backups}}, seed: seedOf(t),
		writers: 4, readers: 4, operations: 500, limit: 10 * time.Minute,
		course: func(ctx context.Context, n *nemesis) error {
			for _, step := range steps(ctx, upgrade{n, older, newer, from.version, backups}) {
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
	backups      string // location of the continuous backup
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

// restoreOnOlder restores a file and the continuous backup with the old release. Both must have
// what the cluster had at their revision.
func (u upgrade) restoreOnOlder(ctx context.Context) error {
	work, err := os.MkdirTemp(u.cluster.dir, "restored-")
	if err != nil {
		return err
	}
	// run does nothing after the first error.
	run := func(program string, args ...string) (out []byte) {
		if err == nil {
			out, err = exec.CommandContext(ctx, program, args...).Output()
			if exit, ok := errors.AsType[*exec.ExitError](err); ok {
				err = fmt.Errorf("%s %s: %w\n%s%s", program, args, err, out, exit.Stderr)
			}
		}
		return out
	}
	endpoint := "--endpoint=" + u.cluster.nodes[0].grpc()
	file := filepath.Join(work, "current.backup")
	run(u.newer, "backup", "create", file, endpoint, "--insecure")
	for i, source := range []string{file, u.backups} {
		dir := "--data-dir=" + filepath.Join(work, fmt.Sprint(i))
		summary := run(u.older, "backup", "restore", source, dir, "--new-cluster", "-o", "json")
		var restored struct{ Revision string }
		err = cmp.Or(err, json.Unmarshal(summary, &restored))
		run(u.older, "debug", "verify", dir)
		got := run(u.older, "relationship", "export", dir)
		want := run(u.newer, "relationship", "export", "--at", restored.Revision, endpoint, "--insecure")
		if err == nil && !bytes.Equal(got, want) {
			return fmt.Errorf("%s is restored as\n%s\nbut revision %s was\n%s", source, got, restored.Revision, want)
		}
	}
	return err
}

// finish releases the hold. If that raises the version, the old release then stops, says why, and
// damages nothing. Otherwise it still serves.
func (u upgrade) finish(ctx context.Context) error {
	c, n := u.cluster, u.cluster.nodes[0]
	if err := u.replace(ctx, n, u.newer, false); err != nil {
		return err
	}
	if replica.CheckMaxVersion(int(u.version)+1) != nil { // this release adds no version
		return errors.Join(u.roll(ctx, u.older, false, 0), u.roll(ctx, u.newer, false, 0))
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
