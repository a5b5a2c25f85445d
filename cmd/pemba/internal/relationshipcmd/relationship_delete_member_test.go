package relationshipcmd

import (
	"context"
	"io"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// beforeRemoval calls a function with each request of DeleteWithin, before it is sent.
type beforeRemoval struct {
	pembav1.TransactionServiceClient
	do func(*pembav1.DeleteWithinRequest)
}

func (b beforeRemoval) DeleteWithin(ctx context.Context, r *pembav1.DeleteWithinRequest, options ...grpc.CallOption) (cascadeStream, error) {
	b.do(r)
	return b.TransactionServiceClient.DeleteWithin(ctx, r, options...)
}

func TestRemovalMeetsChanges(t *testing.T) {
	n, _ := clitest.StartNode(t, &cli.App{Stderr: io.Discard}, `definition user {}
		definition org {}
		definition team { relation member: user }
		definition doc {
			relation org: org
			relation viewer: user | user:* | team#member
			permission view = viewer
		}`)
	t.Cleanup(func() {
		if err := n.Stop(); err != nil {
			t.Error(err)
		}
	})
	touch(t, n, "doc:plan#org@org:acme")
	touch(t, n, "doc:plan#viewer@user:bo")
	touch(t, n, "team:outside#member@user:bo")
	for _, c := range []struct {
		name    string
		owns    []string
		do      func(*pembav1.DeleteWithinRequest)
		code    int
		message string
	}{
		{"a grant after the preview", nil, func(r *pembav1.DeleteWithinRequest) {
			if !r.DryRun {
				touch(t, n, "doc:plan#viewer@team:outside#member")
			}
		}, cli.ExitNegative, "doc#view"},
	} {
		cl := cli.NewClient(n.Conn)
		cl.Transactions = beforeRemoval{cl.Transactions, c.do}
		run := quietRun(cl, changeFlags{yes: true})
		cascade := linkFlags{parents: []string{"doc#org"}, owns: c.owns}.from(engine.Object{Type: "org", ID: "acme"})
		removal := newMemberRemoval(run, engine.Object{Type: "user", ID: "bo"}, cascade)
		removal.failOnRemaining = true
		err := run.run(t.Context(), removal)
		if code := run.app.Report(err); code != c.code || !strings.Contains(err.Error(), c.message) {
			t.Errorf("%s: exit code %d with %v; want %d with %q", c.name, code, err, c.code, c.message)
		}
	}
}
