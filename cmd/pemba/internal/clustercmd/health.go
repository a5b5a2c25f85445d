package clustercmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/pemba-authz/pemba/internal/cli"
)

// healthJSON is what a server says of itself as data.
type healthJSON struct {
	Endpoint string `json:"endpoint"`
	Status   string `json:"status"` // as grpc.health.v1 calls it
}

func HealthCommand(a *cli.App) *cobra.Command {
	var timeout time.Duration
	c := &cobra.Command{
		Use:   "health",
		Short: "Check whether a server is serving",
		Long: `Queries the health of a server (grpc.health.v1). No token is required. Use it for container
health checks when the image has no other probe.

Exit codes: 0 serving, 5 not serving or unreachable.`,
		Example: "  pemba health --endpoint localhost:50051 --insecure",
		Args:    cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			if timeout <= 0 {
				return cli.Usagef("--timeout: must be above 0")
			}
			ctx, cancel := context.WithTimeout(c.Context(), timeout)
			defer cancel()
			return health(ctx, a)
		},
	}
	c.Flags().DurationVar(&timeout, "timeout", 3*time.Second, "timeout of the health check")
	return c
}

func health(ctx context.Context, a *cli.App) error {
	t, err := a.Target()
	if err != nil {
		return err
	}
	if t.Dir != "" {
		return cli.Usagef("health requires a running server, not a directory: pass --endpoint HOST:PORT")
	}
	t.Token = "" // it takes none, and a wrong one is not a reason to be unhealthy
	conn, err := cli.Dial(t.Access)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // the answer is there
	answer, err := healthv1.NewHealthClient(conn).Check(ctx, &healthv1.HealthCheckRequest{})
	if err != nil {
		return err
	}
	d := healthJSON{t.Endpoint, answer.GetStatus().String()}
	err = a.One([]string{"endpoint", "status"}, cli.Item{Text: d.Status, Cells: []string{d.Endpoint, d.Status}, Value: d})
	if err == nil && answer.GetStatus() != healthv1.HealthCheckResponse_SERVING {
		err = &cli.CodedError{Code: cli.ExitUnavailable, Err: fmt.Errorf("the server at %s is not serving: see /readyz for the reason", t.Endpoint)}
	}
	return err
}
