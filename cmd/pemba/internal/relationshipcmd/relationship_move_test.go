package relationshipcmd

import (
	"context"
	"io"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/cli/nodeserver"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// singleMoveConn moves one relationship per call, and calls interfere before the second.
type singleMoveConn struct {
	grpc.ClientConnInterface
	calls     int
	interfere func()
}

func (c *singleMoveConn) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	if request, ok := in.(*pembav1.MoveRelationshipsRequest); ok {
		request.OptionalLimit = 1
		c.calls++
		if c.calls == 2 {
			c.interfere()
		}
	}
	return c.ClientConnInterface.Invoke(ctx, method, in, out, options...)
}

func planOfMove(t *testing.T, cl *cli.Client, m store.Move) *pembav1.ChangePlan {
	t.Helper()
	p, err := planWrite(t.Context(), cl, "", &pembav1.ProposedWrite{Moves: []*pembav1.ProposedMove{ProposedMove(m)}}, "")
	if err != nil {
		t.Fatal(err)
	}
	return p.plan
}

func TestMoveBesideALateWrite(t *testing.T) {
	const schemaText = `definition user {}
		definition document {
			relation viewer: user
			relation reader: user
			relation approved: user
			permission view = viewer + reader
			permission sign = reader & approved
		}`
	move := store.Move{Type: "document", From: "viewer", To: "reader"}
	for name, c := range map[string]struct {
		confirm bool
		failOn  failOn
		code    int
		remain  uint64
	}{
		"unbound":   {code: cli.ExitOK},
		"--confirm": {confirm: true, code: cli.ExitConflict, remain: 2},
		"--fail-on": {failOn: failOn{"gain"}, code: cli.ExitNegative, remain: 2}, // the late viewer would gain sign
	} {
		t.Run(name, func(t *testing.T) {
			a := &cli.App{Root: &cobra.Command{}, Stdout: io.Discard, Stderr: io.Discard, Format: "auto"}
			n, _ := clitest.StartNode(t, a, schemaText)
			t.Cleanup(func() {
				if err := n.Stop(); err != nil {
					t.Error(err)
				}
			})
			touch(t, n, "document:plan#viewer@user:ana")
			touch(t, n, "document:plan#viewer@user:bo")
			touch(t, n, "document:plan#approved@user:late")
			cl := cli.NewClient(&singleMoveConn{ClientConnInterface: n.Conn, interfere: func() { touch(t, n, "document:plan#viewer@user:late") }})
			var flags moveFlags
			flags.change.failOn = c.failOn
			if c.confirm {
				flags.change.digest = planOfMove(t, cl, move).Digest
			}
			err := flags.run(t.Context(), a, cl, move)
			if code := a.Report(err); code != c.code {
				t.Errorf("exit code %d, want %d: %v", code, c.code, err)
			}
			if remain := planOfMove(t, cl, move).Deleted; remain != c.remain {
				t.Errorf("%d relationships remain to be moved, want %d", remain, c.remain)
			}
		})
	}
}

func TestStoppedMoveCanBeCompleted(t *testing.T) {
	const schemaText = `definition user {}
		definition document {
			relation viewer: user
			relation reader: user
			relation owner: user
			permission view = viewer & reader
			permission edit = owner
		}`
	move := store.Move{Type: "document", From: "viewer", To: "reader"}
	for _, c := range []struct {
		header string
		advice string
	}{
		{headers.Suspend, "move document#viewer reader --suspend"},
		{headers.Unordered, "move document#reader viewer"},
	} {
		t.Run(c.header, func(t *testing.T) {
			var notes strings.Builder
			a := &cli.App{Stdout: io.Discard, Stderr: &notes, Format: "auto", NewNodeServer: nodeserver.New}
			a.SetRoot(&cobra.Command{})
			ctx := metadata.AppendToOutgoingContext(t.Context(), c.header, "true")
			n, err := a.StartNodeOf(ctx, replica.Config{Dir: t.TempDir(), Logger: a.QuietLog(), MaxImport: 1, Store: store.Config{CacheBytes: 1 << 20}})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() {
				if err := n.Stop(); err != nil {
					t.Error(err)
				}
			})
			cl := cli.NewClient(&singleMoveConn{ClientConnInterface: n.Conn, interfere: func() { touch(t, n, "document:plan#viewer@user:late") }})
			if _, err := cl.Schemas.WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: schemaText}); err != nil {
				t.Fatal(err)
			}
			touch(t, n, "document:plan#viewer@user:ana")
			touch(t, n, "document:plan#viewer@user:bo")
			touch(t, n, "document:plan#owner@user:cy")
			var confirmed, plain moveFlags
			confirmed.change.digest = planOfMove(t, cl, move).Digest
			if err := confirmed.run(ctx, a, cl, move); !cli.PlanChanged(err) || !strings.Contains(notes.String(), c.advice) {
				t.Fatalf("got %v, want PLAN_CHANGED and %q in:\n%s", err, c.advice, notes.String())
			}
			var review strings.Builder
			var dry moveFlags
			dry.change.enabled = true
			a.Stdout = &review
			a.Format = "json"
			if err := dry.run(ctx, a, cl, move); !strings.Contains(review.String(), planOfMove(t, cl, move).Digest) {
				t.Errorf("the dry run lacks the new digest: %v\n%s", err, review.String())
			}
			if err := plain.run(ctx, a, cl, store.Move{Type: "document", From: "owner", To: "reader"}); cli.ExitCode(err) != cli.ExitRefused {
				t.Errorf("another move, which changes access, was not refused: %v", err)
			}
			if err := plain.run(ctx, a, cl, move); err != nil {
				t.Fatal(err)
			}
			if remain := planOfMove(t, cl, move).Deleted; remain != 0 {
				t.Errorf("%d relationships remain to be moved", remain)
			}
		})
	}
}
