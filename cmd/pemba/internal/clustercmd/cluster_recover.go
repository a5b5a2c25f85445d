package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/replica"
)

// recoveredJSON is what `cluster recover` answers with.
type recoveredJSON struct {
	Node     string `json:"node"`
	Cluster  string `json:"cluster"`
	Epoch    uint64 `json:"epoch"` // the new one
	Timeline string `json:"history,omitempty"`
}

func clusterRecoverCommand(a *cli.App) *cobra.Command {
	var yes, force, newCluster, supersede bool
	c := &cobra.Command{
		Use:   "recover --data-dir DIR",
		Short: "Recover a cluster from one member, when most voters are permanently lost",
		Long: `For a cluster that has permanently lost most of its voters. The member whose directory is
named must be stopped. It becomes the only member of its cluster, and begins a new history.
Writes that only lost members had acknowledged are lost, and older tokens identify no revision.
The other members must never run again with their data: move their directories aside and let them
join. If one does run, it stops as soon as it detects the new history. Recover ONE member:
two that were recovered separately are in conflict.

Choose the survivor with the newest last entry: without --yes the command prints it and
changes nothing. The command tries the addresses of the other members, and refuses if
a process is listening there, because a cluster whose members run needs no recovery. Use
--force if the addresses now belong to something else.

If the recovered node finds the old cluster running with a quorum at its first start, it exits
and leaves that cluster alone, unless you pass --supersede.

The command also resolves a history conflict in favor of the directory. A restored copy
remains a copy, which yields to the original cluster, unless you pass --supersede.

--new-cluster is for a copy of a directory that you want to inspect or experiment with. It
becomes a cluster of its own, independent of the original.`,
		Example: "  pemba cluster recover --data-dir /var/lib/pemba/data\n  pemba cluster recover --data-dir /var/lib/pemba/data --yes",
		Args:    cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			if supersede && newCluster {
				return cli.SupersedeOrNewError()
			}
			dir, err := a.Directory("cluster recover requires the data directory of a stopped node")
			if err != nil {
				return err
			}
			found, err := inspectDir(dir)
			if err != nil {
				return err
			}
			if found.Cluster == 0 {
				return cli.Refusedf("%s contains no cluster state: there is nothing to recover", dir)
			}
			config := replica.Config{Dir: dir, Logger: a.QuietLog(), Supersede: supersede}
			if newCluster {
				config.Cluster = max(rand.Uint64(), 1)
				a.Note("%s belongs to node %s of cluster %016x, epoch %d. It becomes the only member of another cluster, %016x.", dir, found.Node, found.Cluster, found.Epoch, config.Cluster)
			} else if err := warnOfOthers(c.Context(), a, dir, found, force); err != nil {
				return err
			}
			if !yes {
				return cli.Usagef("nothing was changed: pass --yes to confirm")
			}
			return recoverNode(c.Context(), a, config, found)
		},
	}
	c.Flags().BoolVar(&yes, "yes", false, "confirm the operation")
	c.Flags().BoolVar(&newCluster, "new-cluster", false, "make it an independent cluster, for a copy that runs beside the original")
	c.Flags().BoolVar(&supersede, "supersede", false, "replace every earlier history of the cluster, even if that has a quorum or the directory is a restored copy")
	c.Flags().BoolVar(&force, "force", false, "even if a process is listening at the addresses of the other members")
	return c
}

// warnOfOthers says what a recovery does to the other members, and refuses it when
// something answers at their addresses, unless it is forced.
func warnOfOthers(ctx context.Context, a *cli.App, dir string, found *replica.Inspection, force bool) error {
	a.Note("%s", recoverWarning(dir, found))
	answer := cli.WhoAnswers(ctx, found.Others())
	for _, address := range answer {
		a.Note("ATTENTION: a process is listening at %s, the address of another node.", address)
	}
	if len(answer) == 0 || force {
		return nil
	}
	return cli.Refusedf("nothing was changed: %s of the cluster may still be running, and recovery would cause a split brain. Check there for a leader (pemba cluster status); if quorum is permanently lost, stop them first", humanize.Count(len(answer), "other member"))
}

// recoverNode does it, and prints what the directory is then.
func recoverNode(ctx context.Context, a *cli.App, config replica.Config, found *replica.Inspection) error {
	var err error
	if config.Store, err = a.StoreConfig(); err != nil {
		return err
	}
	if err := replica.Recover(ctx, config, replica.RecoverPlan{Cluster: found.Cluster, Node: found.Node}); err != nil {
		return err
	}
	after, err := replica.Inspect(config.Dir)
	if err != nil {
		return err
	}
	d := recoveredJSON{found.Node, fmt.Sprintf("%016x", after.Cluster), after.Epoch, ""}
	if after.Ancestry.ID != 0 {
		d.Timeline = fmt.Sprintf("%016x", after.Ancestry.ID)
	}
	a.NoteCopy(after.Ancestry)
	next := "start it; move the directories of the others aside and let them join"
	if config.Cluster != 0 {
		next = "it is independent of the original"
	}
	return a.One([]string{"node", "cluster", "epoch"}, cli.Item{
		Text:  fmt.Sprintf("node %s is cluster %s, epoch %d: %s", d.Node, d.Cluster, d.Epoch, next),
		Cells: []string{d.Node, d.Cluster, fmt.Sprint(d.Epoch)},
		Value: d,
	})
}

// inspectDir looks into the directory of a stopped node.
func inspectDir(dir string) (*replica.Inspection, error) {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("there is no store in %s", dir)
	}
	return replica.Inspect(dir)
}

// recoverWarning says what recover is about to do.
func recoverWarning(dir string, found *replica.Inspection) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("%s belongs to node %s of cluster %016x, epoch %d.", dir, found.Node, found.Cluster, found.Epoch)
	if found.Newest > found.Epoch {
		line("ATTENTION: the cluster was recovered or restored elsewhere and has epoch %d: this member was left behind. Recovering it supersedes that history and discards its writes.", found.Newest)
	}
	if found.Rival > 0 {
		line("ATTENTION: this member is in conflict with another history, of epoch %d. Writes made only in that history are missing from this directory.", found.Rival)
	}
	last := fmt.Sprintf("Its last entry is %d of term %d", found.Last, found.LastTerm)
	if !found.LastTime.IsZero() {
		last += ", of " + found.LastTime.UTC().Format(time.RFC3339)
	}
	if found.Rival > 0 {
		line("%s, but a newer entry does not include the writes of another history: compare exports of the directories (docs/operate/disaster-recovery.md#resolve-a-conflict), and repeat the missing writes and deletions.", last)
	} else {
		line("%s: compare the others, and recover the newest (by term, then by entry).", last)
	}
	line("It becomes the only member; the following members are removed:")
	others := 0
	for _, m := range found.Members {
		if m.ID != found.Node {
			line("  %s at %s", m.ID, m.Address)
			others++
		}
	}
	if others == 0 {
		line("  (there are none)")
	}
	line("Stop them now, disable automatic restarts, and never start them with their existing data.")
	line("Writes that only they acknowledged are lost, and older tokens are refused.")
	return strings.TrimSuffix(b.String(), "\n")
}
