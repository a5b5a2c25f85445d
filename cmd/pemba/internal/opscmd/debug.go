package opscmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/plural"
	"github.com/pemba-authz/pemba/server/backup"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

func DebugCommands(a *cli.App) *cobra.Command {
	return cli.Group("debug", "Inspect a store or a cluster, and collect data for a bug report", "", verifyCommand(a), stateHashCommand(a), logCommand(a), bundleCommand(a), salvageCommand(a), exportOldCommand(a))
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
		Text:  fmt.Sprintf("no corruption found: %s at revision %s, state hash %s", plural.Count(int(data.Relationships), "relationship"), data.Revision, data.Hash),
		Cells: []string{data.Revision, data.Oldest, fmt.Sprint(data.Relationships), data.Hash, fmt.Sprint(data.Bytes)},
		Value: data,
	})
}

func exportOldCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "export-old DIR FILE",
		Short: "Write a backup of a directory from before version 0.1.0",
		Long: `Reads a data directory that was written before version 0.1.0, without a replicated log,
and writes a backup of its newest revision. ` + "`pemba backup restore FILE --data-dir NEW`" + `
then puts it into a new directory. The old directory is not changed.`,
		Example: "  pemba debug export-old data old.backup\n  pemba backup restore old.backup --data-dir new",
		Args:    cli.ExactArgs(2, "DIR FILE"),
		RunE: func(c *cobra.Command, args []string) error {
			if _, err := os.Stat(args[0]); err != nil {
				return err
			}
			return exportOld(c.Context(), a, args[0], args[1])
		},
	}
}

func exportOld(ctx context.Context, a *cli.App, dir, name string) error {
	config, err := a.StoreConfig()
	if err != nil {
		return err
	}
	config.Dir = dir
	st, err := store.Open(config)
	if cli.Is[*store.FormatError](err) {
		return fmt.Errorf("%w (data written by this version needs no conversion: use `pemba backup create`)", err)
	}
	if err != nil {
		return err
	}
	err = backupOf(ctx, a, st, name)
	return errors.Join(err, st.Close())
}

// backupOf writes a backup of the newest revision of an old store, without what
// has expired.
func backupOf(ctx context.Context, a *cli.App, st *store.Store, name string) error {
	snapshot, err := st.Snapshot(0)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	s, err := snapshot.Schema()
	if err != nil {
		return err
	}
	now := time.Now()
	alive := func(yield func(engine.Relationship, error) bool) {
		for r, err := range snapshot.Relationships(ctx, store.Filter{}, nil) {
			if (err != nil || r.Trait.Alive(now)) && !yield(r, err) {
				return
			}
		}
	}
	b := backupJSON{Revision: fmt.Sprint(snapshot.Revision())}
	err = backup.Whole(name, func(f io.Writer) error { // there were no documents then
		w := backup.NewWriter(f)
		if err := w.Begin(backup.Head{Format: backup.Format, Revision: b.Revision, Schema: s.Source()}); err != nil {
			return err
		}
		err := w.Finish(alive)
		b.Relationships = w.End.Relationships
		return err
	})
	if err != nil {
		return err
	}
	return printBackup(a, "saved", b)
}
