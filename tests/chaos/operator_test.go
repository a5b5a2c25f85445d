//go:build linux

package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/testenv"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// operator runs commands on a cluster of three members and a spare machine.
type operator struct {
	*cluster
	t   *testing.T
	ctx context.Context

	sent  int
	owed  []string // acknowledged writes that nobody has asked to discard
	saved []string // those in the backup
}

const spareNode = 3

// TestOperatorMistakes demands that a node that says it is ready has every acknowledged
// write. The members are interchangeable, so a subset is given by its size.
func TestOperatorMistakes(t *testing.T) {
	testenv.Long(t, "builds a patched server and restarts clusters")
	run := func(name string, serving int, mistake func(*operator)) {
		t.Run(name, func(t *testing.T) {
			o := newOperator(t, "")
			mistake(o)
			if ready, lost := o.audit(); ready != serving || len(lost) > 0 {
				t.Errorf("%d nodes are ready, want %d; missing writes: %v", ready, serving, lost)
			}
		})
	}
	for n := 1; n <= 3; n++ {
		run(fmt.Sprint("restore on ", n), 1, func(o *operator) { o.onSeveral(n, false, o.restore) })
		run(fmt.Sprint("recover on ", n), 1, func(o *operator) { o.onSeveral(n, false, o.recoverNode) })
	}
	run("restore and use each", 0, func(o *operator) { o.onSeveral(3, true, o.restore) })
	run("restore on new disks and use each", 0, func(o *operator) { o.onSeveral(3, true, o.restoreOnNewDisk) })
	run("resolve a conflict", 3, (*operator).resolveConflict)
	run("drills and copies", 3, (*operator).startCopies)
	for n := 1; n <= 2; n++ {
		run(fmt.Sprint("old directory on ", n), 3, func(o *operator) { o.rollBack(n) })
	}
	t.Run("planted", func(t *testing.T) {
		o := newOperator(t, "two_histories")
		o.onSeveral(3, true, o.restore)
		if _, lost := o.audit(); len(lost) == 0 {
			t.Error("rival histories go on serving, and the audit finds nothing")
		}
	})
}

func newOperator(t *testing.T, bug string) *operator {
	c := newCluster(t, setting{nodes: 4, founded: 3, bug: bug})
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	o := &operator{cluster: c, t: t, ctx: ctx}
	o.until("the schema is written", func() bool {
		_, err := c.clients[0].WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: "definition user {}\ndefinition register { relation value: user }"})
		return err == nil
	})
	o.writeEverywhere()
	o.command("backup", "create", o.backup(), "--endpoint", c.nodes[0].grpc(), "--insecure")
	o.saved = slices.Clone(o.owed)
	o.writeEverywhere()
	o.audit() // every member has applied the writes, so a recovery may lose none
	return o
}

// onSeveral stops the cluster, does on n members what is meant for one, and starts all in
// turn. With use, each of the n first accepts a write while the others are down.
func (o *operator) onSeveral(n int, use bool, act func(node int)) {
	o.down(0, 1, 2)
	for i := range n {
		act(i)
	}
	for i := 0; use && i < n; i++ {
		o.up(i)
		o.down(i)
	}
	for i := range 3 {
		o.up(i)
	}
}

func (o *operator) resolveConflict() {
	o.onSeveral(3, false, o.restore)
	o.down(0, 1, 2)
	o.recoverNode(0)
	o.up(0)
	o.up(1) // with the losing directory
	o.down(1)
	o.must(errors.Join(o.nodes[1].wipe(), o.nodes[2].wipe()))
	o.up(1, 2)
}

func (o *operator) startCopies() {
	for range 2 { // the second drill replaces the first
		o.command("backup", "restore", o.backup(), "--data-dir", o.nodes[spareNode].dir, "--replace")
		o.up(spareNode)
		o.down(spareNode)
	}
	o.down(0)
	o.copyDir(o.nodes[0].dir, o.nodes[spareNode].dir)
	o.up(0)
	o.up(spareNode)
}

// rollBack starts n members with earlier copies of their directories.
func (o *operator) rollBack(n int) {
	o.down(0, 1, 2)
	for _, node := range o.nodes[:n] {
		o.copyDir(node.dir, node.dir+".old")
	}
	o.up(0, 1, 2)
	o.audit()
	o.down(0, 1, 2)
	for _, node := range o.nodes[:n] {
		o.copyDir(node.dir+".old", node.dir)
	}
	o.must(o.nodes[2].start())
	o.until("the member with all writes answers", func() bool { return o.notServing(2) != "" })
	o.up(0, 1)
}

// restore and recoverNode override the check for running members, because the proxies
// between the nodes always answer.
func (o *operator) restore(node int) {
	o.command("backup", "restore", o.backup(), "--data-dir", o.nodes[node].dir, "--replace", "--supersede")
	o.owed = slices.Clone(o.saved)
}

func (o *operator) recoverNode(node int) {
	o.command("cluster", "recover", "--data-dir", o.nodes[node].dir, "--yes", "--force")
}

func (o *operator) restoreOnNewDisk(node int) {
	o.must(o.nodes[node].wipe())
	o.command("backup", "restore", o.backup(), "--data-dir", o.nodes[node].dir)
	o.owed = slices.Clone(o.saved)
}

// up starts nodes, and then writes on every node that is ready.
func (o *operator) up(nodes ...int) {
	for _, i := range nodes {
		o.must(o.nodes[i].start())
	}
	o.writeEverywhere()
}

func (o *operator) down(nodes ...int) {
	for _, i := range nodes {
		o.must(o.nodes[i].kill())
	}
}

// onReady repeats a call on each node until it succeeds on a ready one, or the node is
// out of service for good.
func (o *operator) onReady(call func(node int) error) {
	for i, n := range o.nodes {
		o.until(n.name()+" serves or has stopped", func() bool {
			if n.serves(o.ctx) {
				return call(i) == nil
			}
			return n.pid() == 0 || n.crashed() != nil || strings.Contains(o.notServing(i), "history conflict")
		})
	}
}

func (o *operator) writeEverywhere() {
	o.onReady(func(node int) error {
		o.sent++
		user := fmt.Sprint("u", o.sent)
		_, err := o.clients[node].WriteRelationships(o.ctx, &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{
			Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: &v1.Relationship{
				Resource: &v1.ObjectReference{ObjectType: "register", ObjectId: "r"}, Relation: "value",
				Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: user}},
			},
		}}})
		if err == nil {
			o.owed = append(o.owed, user)
		}
		return err
	})
}

// audit returns how many nodes are ready, and the writes that they lack, by node.
func (o *operator) audit() (ready int, lost map[string][]string) {
	lost = map[string][]string{}
	o.onReady(func(node int) error {
		stream, err := o.clients[node].ReadRelationships(o.ctx, &v1.ReadRelationshipsRequest{
			Consistency:        &v1.Consistency{Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}},
			RelationshipFilter: &v1.RelationshipFilter{ResourceType: "register"},
		})
		missing := slices.Clone(o.owed)
		for err == nil {
			var r *v1.ReadRelationshipsResponse
			r, err = stream.Recv()
			missing = slices.DeleteFunc(missing, func(user string) bool { return user == r.GetRelationship().GetSubject().GetObject().GetObjectId() })
		}
		if !errors.Is(err, io.EOF) {
			return err
		}
		if ready++; len(missing) > 0 {
			lost[o.nodes[node].name()] = missing
		}
		return nil
	})
	return ready, lost
}

func (o *operator) notServing(node int) string {
	status, _ := o.clients[node].Status(o.ctx, &pembav1.StatusRequest{}) // it may be starting
	return status.GetNotServing()
}

func (o *operator) backup() string { return filepath.Join(o.dir, "operator.backup") }

func (o *operator) command(args ...string) {
	o.t.Helper()
	if out, err := exec.CommandContext(o.ctx, o.nodes[0].program, args...).CombinedOutput(); err != nil {
		o.t.Fatalf("pemba %v: %v\n%s", args, err, out)
	}
}

// copyDir uses cp, because a killed node leaves large sparse files.
func (o *operator) copyDir(from, to string) {
	o.must(os.RemoveAll(to))
	o.must(exec.CommandContext(o.ctx, "cp", "-a", from, to).Run())
}

func (o *operator) until(what string, done func() bool) {
	o.t.Helper()
	for !done() {
		if err := wait(o.ctx, 50*time.Millisecond); err != nil {
			o.t.Fatalf("waiting until %s: %v", what, err)
		}
	}
}

func (o *operator) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}
