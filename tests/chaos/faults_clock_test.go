//go:build linux

package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/testenv"
)

const month = 30 * 24 * time.Hour

// TestClocks gives the leader a wrong clock while clients work: ahead and behind, while it
// runs and at a start.
func TestClocks(t *testing.T) {
	testenv.Long(t, "builds a patched server and injects faults")
	for _, nodes := range []int{1, 2, 3} {
		t.Run(fmt.Sprintf("nodes=%d", nodes), func(t *testing.T) {
			play(t, round{
				setting: setting{nodes: nodes}, seed: seedOf(t), writers: 2, readers: 2, operations: 300, limit: 5 * time.Minute,
				course: func(ctx context.Context, n *nemesis) error {
					// The first fault outlasts the interval of the leader's background tasks.
					for i, hold := range []time.Duration{12 * time.Second, 0, 0, 0} {
						if err := n.writes(ctx, 50); err != nil {
							return err
						}
						leader, err := n.cluster.leader(ctx)
						if err == nil {
							err = n.skewClock(ctx, leader, []time.Duration{month, -month}[i%2], i >= 2, hold)
						}
						if err != nil {
							return err
						}
					}
					return nil
				},
			})
		})
	}
}

// clockLink is a symbolic link whose target is the offset of the node's wall clock.
func (n *node) clockLink() string { return n.dir + ".clock" }

func (n *node) setClock(offset time.Duration) error {
	next := n.clockLink() + ".new"
	return errors.Join(os.Symlink(offset.String(), next), os.Rename(next, n.clockLink()))
}

// weekPass is a relationship that must outlive every round.
func weekPass() *v1.Relationship {
	return &v1.Relationship{
		Resource: &v1.ObjectReference{ObjectType: "variant", ObjectId: "x"}, Relation: "guest",
		Subject:           &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "person", ObjectId: "guest"}},
		OptionalExpiresAt: timestamppb.New(time.Now().AddDate(0, 0, 7)),
	}
}

func (c *client) hasWeekPass(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	pass := weekPass()
	resp, err := c.CheckPermission(ctx, &v1.CheckPermissionRequest{Resource: pass.Resource, Permission: pass.Relation, Subject: pass.Subject})
	return resp.GetPermissionship() == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION, err
}

func wrongClock(ctx context.Context, n *nemesis, victim int) error {
	return n.skewClock(ctx, victim, []time.Duration{month, -month}[n.intn(2)], n.intn(2) == 0, n.hold())
}

// skewClock sets a clock wrong for a while. Writes must continue, a member of a cluster must
// not decide an expiration, and afterwards nothing may be missing.
func (n *nemesis) skewClock(ctx context.Context, victim int, skew time.Duration, restart bool, hold time.Duration) error {
	node, client := n.cluster.nodes[victim], n.cluster.clients[victim]
	err := node.setClock(skew)
	if restart {
		err = errors.Join(err, node.kill(), node.start())
	}
	if err != nil {
		return err
	}
	answered, began, writes := false, time.Now(), n.recorder.writes.Load()
	if err := until(ctx, readyTimeout, func() bool {
		_, err := client.hasWeekPass(ctx)
		answered = answered || err == nil
		return time.Since(began) >= hold && n.recorder.writes.Load() >= writes+50
	}); err != nil {
		return fmt.Errorf("no writes while a clock is off by %v: %w", skew, err)
	}
	if answered && len(n.cluster.nodes) > 1 {
		return fmt.Errorf("node %d answered with a clock that is off by %v", node.number, skew)
	}
	if len(n.cluster.nodes) == 2 {
		if err := until(ctx, readyTimeout, func() bool {
			_, err := n.cluster.clients[1-victim].hasWeekPass(ctx)
			return err != nil && strings.Contains(err.Error(), "no clock has a majority")
		}); err != nil {
			return fmt.Errorf("one of two clocks was preferred: %w", err)
		}
	}
	if err := node.setClock(node.ahead); err != nil {
		return err
	}
	if err := until(ctx, readyTimeout, func() bool {
		has, _ := client.hasWeekPass(ctx)
		return has
	}); err != nil {
		return fmt.Errorf("an unexpired relationship is missing after a clock was off by %v: %w", skew, err)
	}
	return nil
}
