package sourcecmd

import (
	"context"
	"errors"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// suspendedBy is a server with one suspension.
type suspendedBy struct {
	grpc.ClientConnInterface
	operation string
}

func (s suspendedBy) Invoke(_ context.Context, _ string, _, reply any, _ ...grpc.CallOption) error {
	reply.(*pembav1.ListSuspensionsResponse).Suspensions = []*pembav1.Suspension{{Operation: s.operation, Description: "doc#view is suspended"}}
	return nil
}

func TestStatusShowsOnlyTheSuspensionsOfSources(t *testing.T) {
	for operation, want := range map[string]bool{"import for pemba-source/app": true, "import": false} {
		var stderr strings.Builder
		err := noteSuspensions(t.Context(), &cli.App{Stderr: &stderr}, cli.NewClient(suspendedBy{operation: operation}))
		if errors.Is(err, cli.ErrNegative) != want || strings.Contains(stderr.String(), "doc#view") != want {
			t.Errorf("%s: %v, and the output %q", operation, err, stderr.String())
		}
	}
}
