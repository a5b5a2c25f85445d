package clustercmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/replica"
)

func DebugCommands(a *cli.App) *cobra.Command {
	return cli.Group("debug", "Inspect a store or a cluster, and collect data for a bug report", "", verifyCommand(a), stateHashCommand(a), logCommand(a), bundleCommand(a), salvageCommand(a))
}

// verifiedJSON is what a store that fits together holds.
type verifiedJSON struct {
	Revision      string `json:"revision"`
	Oldest        string `json:"oldest"` // revision that can be read
	Relationships int64  `json:"relationships"`
	Hash          string `json:"hash"` // of the state, the same wherever the same is stored
	Bytes         int64  `json:"bytes"`
}

func verifyCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "verify",
		Short: "Verify a data directory offline",
		Long: `Recomputes the reverse index, the counters and the state hash from the stored
relationships, checks checksums and records, and reports any mismatch.`,
		Args: cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			dir, err := a.Directory("debug verify requires a data directory, not a server")
			if err != nil {
				return err
			}
			return a.WithNode(c.Context(), dir, false, func(n *cli.Node) error {
				bar := a.Progress(-1, "verifying")
				err := n.Replica.Verify(c.Context(), bar.Set)
				bar.Finish()
				if err != nil {
					return err
				}
				return printVerified(a, n.Replica)
			})
		},
	}
}

func printVerified(a *cli.App, r *replica.Replica) error {
	status := r.Status()
	data := verifiedJSON{
		Revision: fmt.Sprint(status.Head), Oldest: fmt.Sprint(status.Floor), Relationships: status.Store.Relationships,
		Hash: status.Store.Hash.String(), Bytes: status.Store.Bytes,
	}
	return a.One([]string{"revision", "oldest", "relationships", "hash", "bytes"}, cli.Item{
		Text:  fmt.Sprintf("no corruption found: %s at revision %s, state hash %s", humanize.Count(int(data.Relationships), "relationship"), data.Revision, data.Hash),
		Cells: []string{data.Revision, data.Oldest, fmt.Sprint(data.Relationships), data.Hash, fmt.Sprint(data.Bytes)},
		Value: data,
	})
}
