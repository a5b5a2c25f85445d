package datacmd

import (
	"context"
	"io"
	"testing"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/cmd/pemba/internal/clitest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func quietRun(cl *cli.Client, flags changeFlags) *changeRun {
	a := &cli.App{Stdout: io.Discard, Stderr: io.Discard, Format: "auto"}
	a.SetRoot(&cobra.Command{})
	return &changeRun{app: a, client: cl, flags: &flags, name: "change", done: "written", plansFirst: true, undoFlags: noUndo}
}

func bulkDelete(t *testing.T, run *changeRun, f filter) error {
	return run.run(t.Context(), &filterDelete{changeRun: run, filter: f})
}

// planlessConn hides PlanWrite, which servers before 0.7.0 lack.
type planlessConn struct{ grpc.ClientConnInterface }

func (c planlessConn) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	if method == pembav1.AccessService_PlanWrite_FullMethodName {
		return status.Error(codes.Unimplemented, "unknown method PlanWrite")
	}
	return c.ClientConnInterface.Invoke(ctx, method, in, out, options...)
}

// An older server would ignore a digest, so the flags that rely on one must be refused.
func TestChangeOnOlderServer(t *testing.T) {
	n, _ := clitest.StartNode(t, &cli.App{Stderr: io.Discard}, clitest.SmallSchema)
	t.Cleanup(func() {
		if err := n.Stop(); err != nil {
			t.Error(err)
		}
	})
	touch(t, n, "document:plan#viewer@user:ana")
	cl := cli.NewClient(planlessConn{n.Conn})
	f, err := parseFilter("document")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name  string
		flags changeFlags
		count *int64
		code  int
	}{
		{"unconfirmed", changeFlags{}, nil, cli.ExitUsage},
		{"--dry-run", changeFlags{dryRun: dryRun{enabled: true}}, nil, cli.ExitOK},
		{"--confirm", changeFlags{digest: "0123"}, nil, cli.ExitRefused},
		{"--fail-on", changeFlags{yes: true, dryRun: dryRun{comparison: comparison{failOn: failOn{"gain"}}}}, nil, cli.ExitRefused},
		{"a wrong --count", changeFlags{}, new(int64(2)), cli.ExitConflict},
		{"--count, after nothing was deleted", changeFlags{}, new(int64(1)), cli.ExitOK},
		{"--count, after the delete", changeFlags{}, new(int64(0)), cli.ExitOK},
	} {
		run := quietRun(cl, c.flags)
		run.count = c.count
		err := bulkDelete(t, run, f)
		if code := run.app.Report(err); code != c.code {
			t.Errorf("%s: exit code %d, want %d: %v", c.name, code, c.code, err)
		}
	}
}
