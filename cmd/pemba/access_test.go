package main

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/cmd/pemba/internal/clitest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// twoParts ends the first call of a comparison with a cursor, and the second one with rest.
type twoParts struct {
	pembav1.UnimplementedAccessServiceServer
	counts []*pembav1.AccessCount
	rest   func(context.Context) (*pembav1.AccessSummary, error)
}

func (p *twoParts) CompareAccess(r *pembav1.CompareAccessRequest, stream pembav1.AccessService_CompareAccessServer) (err error) {
	summary := &pembav1.AccessSummary{Cursor: "half", Limit: "time", Permissions: p.counts}
	if r.Cursor == "half" {
		if summary, err = p.rest(stream.Context()); summary == nil {
			return err
		}
	}
	return stream.Send(&pembav1.CompareAccessResponse{Summary: summary})
}

func (p *twoParts) dryRun(ctx context.Context, t *testing.T, format string) (code int, output string) {
	endpoint, stop := clitest.ListenAt(t, "127.0.0.1:0", func(g *grpc.Server) { pembav1.RegisterAccessServiceServer(g, p) })
	defer stop()
	var out strings.Builder
	args := strings.Fields("relationship touch document:a viewer user:ana --dry-run --insecure --token key -o " + format + " --endpoint " + endpoint)
	a := &cli.App{Stdout: &out, Stderr: &out}
	root := newRoot(a)
	root.SetArgs(args)
	code = a.Report(root.ExecuteContext(ctx))
	return code, out.String()
}

func TestInterruptedComparison(t *testing.T) {
	for _, format := range []string{"auto", "json", "jsonl", "csv"} {
		for _, end := range []string{"limit", "truncated", "failed", "interrupted"} {
			ctx, interrupt := context.WithCancel(t.Context())
			server := &twoParts{rest: func(call context.Context) (*pembav1.AccessSummary, error) {
				switch end {
				case "limit":
					return &pembav1.AccessSummary{Cursor: "half", Limit: "too many"}, nil
				case "failed":
					return nil, status.Error(codes.OutOfRange, "the revision has expired")
				case "interrupted":
					interrupt()
					<-call.Done()
				}
				return nil, nil
			}}
			code, out := server.dryRun(ctx, t, format)
			if code != cli.ExitRefused || !strings.Contains(out, "incomplete") || strings.Contains(out, "no difference") || strings.Contains(out, `"complete": true`) {
				t.Errorf("%s, -o %s: exit code %d with\n%s", end, format, code, out)
			}
			interrupt()
		}
	}
}

func TestContinuedComparison(t *testing.T) {
	counts := []*pembav1.AccessCount{{ResourceType: "document", Permission: "view", Gained: 3, Subjects: 2, Resources: 2}}
	server := &twoParts{counts: counts, rest: func(context.Context) (*pembav1.AccessSummary, error) {
		return &pembav1.AccessSummary{Complete: true, Permissions: counts}, nil
	}}
	if code, out := server.dryRun(t.Context(), t, "auto"); code != cli.ExitOK || !strings.Contains(strings.Join(strings.Fields(out), " "), "document#view 6 0 0 >=2 4") {
		t.Errorf("exit code %d with\n%s", code, out)
	}
}
