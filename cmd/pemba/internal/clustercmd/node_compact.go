package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

func nodeCompactCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "compact",
		Aliases: []string{"defrag"},
		Short:   "Reclaim the disk space of deleted data",
		Long: `Rewrites the database of the connected node without the history that is older than
its --retention. It keeps serving, and needs free space for a copy of what remains. Every node
also does this automatically when enough has been deleted. Each member compacts only its own
data, so run this for each of them.

It also removes that history from the Raft log and the graph index, so that no file of the data
directory has what was deleted or erased before it.

Exit codes: 0 done, 5 the compaction did not finish.`,
		Example: "  pemba node compact --endpoint node-2.example.com:50051",
		Args:    cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			return a.WithClient(c.Context(), func(cl *cli.Client) error {
				r, err := awaitCompaction(c.Context(), a, cl)
				if err != nil {
					return err
				}
				return nodeAnswer(a, r, fmt.Sprintf("node %s compacted its database from %s to %s; history from revision %d on is retained",
					r.GetNode(), humanize.Bytes(r.GetBytesBefore()), humanize.Bytes(r.GetBytesAfter()), r.GetOldestRevision()))
			})
		},
	}
}

// awaitCompaction starts a compaction and waits for its end.
func awaitCompaction(ctx context.Context, a *cli.App, cl *cli.Client) (*consolev1.CompactResponse, error) {
	bar := a.Progress(-1, "compacting")
	defer bar.Finish()
	r, err := cl.Nodes.Compact(ctx, &consolev1.CompactRequest{Start: true})
	for pause := 300 * time.Millisecond; err == nil && r.GetRunning(); pause = min(pause*3/2, 5*time.Second) { // the node logs each call
		if err = retry.Sleep(ctx, pause); err == nil {
			r, err = cl.Nodes.Compact(ctx, &consolev1.CompactRequest{OptionalNode: r.GetNode()})
		}
	}
	switch {
	case err != nil:
		return nil, err
	case r.GetRuns() == 0:
		return nil, &cli.CodedError{Code: cli.ExitUnavailable, Err: errors.New("the compaction did not finish: the node was restarted")}
	case r.GetError() != "":
		return nil, &cli.CodedError{Code: cli.ExitUnavailable, Err: errors.New("the compaction did not finish: " + r.GetError())}
	}
	return r, nil
}
