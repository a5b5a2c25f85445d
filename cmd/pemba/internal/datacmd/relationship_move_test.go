package datacmd

import (
	"context"
	"io"
	"testing"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/cmd/pemba/internal/clitest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/store"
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
			plan := func() *pembav1.ChangePlan {
				p, err := planWrite(t.Context(), cl, &pembav1.ProposedWrite{Moves: []*pembav1.ProposedMove{proposedMove(move)}}, "")
				if err != nil {
					t.Fatal(err)
				}
				return p.plan
			}
			var flags moveFlags
			flags.change.failOn = c.failOn
			if c.confirm {
				flags.change.digest = plan().Digest
			}
			err := flags.run(t.Context(), a, cl, move)
			if code := a.Report(err); code != c.code {
				t.Errorf("exit code %d, want %d: %v", code, c.code, err)
			}
			if remain := plan().Deleted; remain != c.remain {
				t.Errorf("%d relationships remain to be moved, want %d", remain, c.remain)
			}
		})
	}
}
