//go:build linux

package chaos

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/faulty"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// served is a write that a node acknowledged.
type served struct {
	node  int
	epoch uint64    // of the node when it was asked
	asked time.Time // when
}

// sides is what was seen of a cluster of which one member was recovered beside the
// others.
type sides struct {
	served []served
	newest uint64            // epoch
	met    map[int]time.Time // since when a node of an older epoch and one of the newest have heard each other
}

// check objects to nodes of an older history that serve on though they have met a node
// of the newest.
func (s *sides) check(o *objections) {
	for _, w := range s.served {
		if met, ok := s.met[w.node]; ok && w.epoch < s.newest && w.asked.After(met) {
			o.add("histories", "node %d acknowledged a write in history %d, %v after it had met a node of history %d", w.node+1, w.epoch, w.asked.Sub(met), s.newest)
		}
	}
}

// TestRecoveryBeside recovers a member that is cut off from a majority that lives on, has
// both sides write, and lets them hear each other. From then on one history is served.
// With a bug that has nodes go on, the checker objects.
func TestRecoveryBeside(t *testing.T) {
	testenv.Long(t, "builds a patched server and injects faults")
	for _, bug := range []string{"", "two_histories"} {
		t.Run("bug="+bug, func(t *testing.T) {
			c := newCluster(t, setting{nodes: 3, bug: bug}) // it may have to build the program
			ctx, cancel := context.WithTimeout(t.Context(), readyTimeout)
			defer cancel()
			s, err := recoverBeside(ctx, c)
			if err != nil {
				t.Fatal(err)
			}
			var o objections
			s.check(&o)
			if o.of("histories") != (bug != "") {
				t.Errorf("the checker says: %v", o)
			}
		})
	}
}

// after is how many writes a node is sent that has met the newer history and does not
// end.
const after = 20

func recoverBeside(ctx context.Context, c *cluster) (*sides, error) {
	if _, err := c.clients[0].WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: "definition user {}\ndefinition register { relation value: user }"}); err != nil {
		return nil, err
	}
	lost := c.nodes[0]
	if err := errors.Join(lost.kill(), c.apart(0, cut)); err != nil {
		return nil, err
	}
	if out, err := exec.CommandContext(ctx, lost.program, "cluster", "recover", "--data-dir", lost.dir, "--yes", "--force").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("recovering node 1: %w\n%s", err, out)
	}
	if err := errors.Join(lost.start(), c.ready(ctx)); err != nil {
		return nil, err
	}
	s := &sides{newest: 2, met: map[int]time.Time{}}
	for i := range c.nodes { // two histories, which nobody can know yet
		if err := s.write(ctx, c, i); err != nil {
			return nil, fmt.Errorf("node %d does not serve its side: %w", i+1, err)
		}
	}
	if err := c.apart(0, faulty.Rules{}); err != nil {
		return nil, err
	}
	for left := map[int]int{1: after, 2: after}; len(left) > 0; {
		s.look(ctx, c)
		for i := range left {
			_ = s.write(ctx, c, i) // it may be refused, and should be in the end
			if _, ok := s.met[i]; ok {
				left[i]--
			}
			if left[i] == 0 || c.nodes[i].crashed() != nil {
				delete(left, i)
			}
		}
		if err := wait(ctx, 10*time.Millisecond); err != nil {
			return nil, fmt.Errorf("the sides do not hear each other: %w", err)
		}
	}
	return s, s.write(ctx, c, 0)
}

// apart sets the rules of all links of a node.
func (c *cluster) apart(node int, r faulty.Rules) error {
	var faults []error
	for other := range c.nodes {
		if other != node {
			faults = append(faults, c.links.set(node, other, r), c.links.set(other, node, r))
		}
	}
	return errors.Join(faults...)
}

// write has a node write, and notes when it did.
func (s *sides) write(ctx context.Context, c *cluster, node int) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	status, err := c.clients[node].Status(ctx, &pembav1.StatusRequest{})
	if err != nil {
		return err
	}
	asked := time.Now()
	_, err = c.clients[node].WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{
		Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: &v1.Relationship{
			Resource: &v1.ObjectReference{ObjectType: "register", ObjectId: "r"}, Relation: "value",
			Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: fmt.Sprint("u", len(s.served))}},
		},
	}}})
	if err == nil {
		s.served = append(s.served, served{node, status.Epoch, asked})
	}
	return err
}

// look notes which nodes have met: one of them names the other one as a stranger.
func (s *sides) look(ctx context.Context, c *cluster) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	for i, client := range c.clients {
		status, err := client.Status(ctx, &pembav1.StatusRequest{})
		if err != nil {
			continue
		}
		for _, x := range status.Strangers {
			older := i // the node of the older history
			if x.Epoch < status.Epoch {
				older = slices.IndexFunc(c.nodes, func(n *node) bool { return n.name() == x.Name })
			}
			if _, ok := s.met[older]; !ok && older >= 0 {
				s.met[older] = time.Now()
			}
		}
	}
}
