package opscmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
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
		Long: `Asks a server whether it serves (grpc.health.v1). It needs no token. Use it for the health
checks of containers whose image has no other program for that.

Exit codes: 0 it serves, 5 it does not serve or cannot be reached.`,
		Example: "  pemba health --endpoint localhost:50051 --insecure",
		Args:    cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			if timeout <= 0 {
				return cli.Usagef("--timeout: it must be above 0")
			}
			ctx, cancel := context.WithTimeout(c.Context(), timeout)
			defer cancel()
			return health(ctx, a)
		},
	}
	c.Flags().DurationVar(&timeout, "timeout", 3*time.Second, "how long to wait for an answer")
	return c
}

func health(ctx context.Context, a *cli.App) error {
	t, err := a.Target()
	if err != nil {
		return err
	}
	if t.Dir != "" {
		return cli.Usagef("health is asked of a server: give --endpoint HOST:PORT, not a directory")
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
		err = &cli.CodedError{Code: cli.ExitUnavailable, Err: fmt.Errorf("the server at %s does not serve: /readyz says why", t.Endpoint)}
	}
	return err
}
