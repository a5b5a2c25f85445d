package backupcmd

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/backup/dirswap"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/replica"
)

const restoreHistoryHelp = `With --data-dir it creates the store of a stopped node, which is the only member of a new
history (timeline) of the cluster, in which older tokens identify no revision. Restore on ONE
node; the others join it after their directories were moved aside.

In an empty directory the result is a copy, which never stops the original cluster, and stops
serving if it contacts it. Pass --new-cluster for a drill, and --supersede to replace the
cluster. --replace deletes the data in the directory once the new data is complete, and
supersedes the history that the directory had, unless the node finds that history running with
a quorum at its first start: then it exits instead. It keeps the directory's version hold,
unless PEMBA_MAX_CLUSTER_VERSION sets another, or 0 for none.

If the directory belongs to another cluster than the backup, it stays in that cluster. With
--supersede it moves to the backup's cluster, or is refused if its own has other members.`

// maxVersionVariable is the variable of `pemba serve --max-cluster-version`.
const maxVersionVariable = "PEMBA_MAX_CLUSTER_VERSION"

// restoreFlags say how a directory is restored.
type restoreFlags struct {
	replace, newCluster, supersede bool
	epoch                          uint64
	maxVersion                     int // as in replica.Config
}

func (f *restoreFlags) register(c *cobra.Command) {
	c.Flags().BoolVar(&f.replace, "replace", false, "replace the data in the directory")
	c.Flags().BoolVar(&f.newCluster, "new-cluster", false, "make it an independent cluster, for a copy that runs beside the original")
	c.Flags().BoolVar(&f.supersede, "supersede", false, "replace the cluster of the backup: its members stop when they detect this node, even if they have a quorum")
	c.Flags().Uint64Var(&f.epoch, "epoch", 0, "number of the new history, higher than any the cluster has had (default: the one after those of the directory and the backup)")
}

// check refuses flags that do not fit the target; dir is "" for a server.
func (f *restoreFlags) check(dir string) error {
	if dir == "" && (f.replace || f.newCluster || f.epoch > 0) {
		return cli.Usagef("--replace, --new-cluster and --epoch require a data directory: pass --data-dir DIR")
	}
	if dir == "" && f.supersede {
		return cli.Usagef("--supersede requires a data directory: pass --data-dir DIR")
	}
	if f.supersede && f.newCluster {
		return cli.SupersedeOrNewError()
	}
	return nil
}

// maxVersionFromEnv returns replica.Config.MaxVersion for a restored directory. The server's own
// setting would come too late, because a cluster version cannot be lowered.
func maxVersionFromEnv() (int, error) {
	text := os.Getenv(maxVersionVariable)
	switch text {
	case "":
		return 0, nil
	case "0":
		return -1, nil
	}
	version, _ := strconv.Atoi(text) // the check refuses the result for anything but a number
	if err := replica.CheckMaxVersion(version); err != nil {
		return 0, cli.Usagef("%s=%s: %w", maxVersionVariable, text, err)
	}
	return version, nil
}

// restoreConfig says of which cluster and history the new store is.
func restoreConfig(a *cli.App, dir string, s *dirswap.Swap, head backup.Head, flags restoreFlags) (replica.Config, error) {
	config, err := a.StoreConfig()
	if err != nil {
		return replica.Config{}, err
	}
	c := replica.Config{Dir: s.Next, Store: config, Logger: a.QuietLog(), MaxVersion: flags.maxVersion}
	c.InheritVersionLimit(dir)
	c.InheritRetention(dir, head.Retention.Age, head.Retention.Revisions)
	c.BackupTime, _ = timeparse.ParseTime(head.Time) // zero if the backup has no time
	found, err := replica.Inspect(dir)
	if err != nil {
		return c, err
	}
	saved := uint64(0)
	if head.Cluster != "" {
		if saved, err = strconv.ParseUint(head.Cluster, 16, 64); err != nil {
			return c, fmt.Errorf("the backup has an invalid cluster ID %q", head.Cluster)
		}
	}
	own := found.Cluster
	if flags.supersede {
		found, err = supersededState(dir, found, saved)
		if err != nil {
			return c, err
		}
	}
	if !flags.newCluster && saved != 0 && found.Cluster != 0 && saved != found.Cluster {
		a.Note("%s stays in cluster %016x, so this restore does not supersede the backup's cluster, %016x: that requires --supersede", dir, found.Cluster, saved)
	}
	c, err = withNewTimeline(c, found, saved, head.Epoch, flags)
	if err == nil && own != found.Cluster {
		a.Note("%s leaves cluster %016x to supersede the backup's cluster, %016x, whose nodes stop if they contact it. For a copy, such as staging, restore again with --replace --new-cluster", dir, own, saved)
	}
	return c, err
}

// supersededState returns what a restore with --supersede continues of a directory's state. A
// history supersedes only those of its own cluster, so that must be saved, the backup's cluster.
func supersededState(dir string, found *replica.Inspection, saved uint64) (*replica.Inspection, error) {
	others := found.Others()
	switch {
	case saved == 0:
		return nil, cli.Refusedf("nothing was changed: the backup does not name its cluster, so --supersede cannot replace it. Stop all nodes of that cluster, and restore without --supersede")
	case found.Cluster == 0 || found.Cluster == saved:
		return found, nil
	case len(others) == 0: // such as the cluster of one that a package starts on a new machine
		return &replica.Inspection{}, nil
	}
	return nil, cli.Refusedf("nothing was changed: the backup is of cluster %016x, but %s belongs to cluster %016x, which has had other members (%s), and --supersede cannot replace both. "+
		"Stop those members. Then, to replace the backup's cluster, move this directory aside and repeat the command; to load the data into the directory's cluster, omit --supersede",
		saved, dir, found.Cluster, strings.Join(others, ", "))
}

// withNewTimeline gives c the history that follows those of a directory, and of a backup of the
// cluster saved.
func withNewTimeline(c replica.Config, found *replica.Inspection, saved, savedEpoch uint64, flags restoreFlags) (replica.Config, error) {
	last := uint64(0) // epoch of the cluster so far
	if found.Cluster != 0 {
		last = max(found.Epoch, found.Newest, found.Rival)
	}
	if saved != 0 && (saved == found.Cluster || found.Cluster == 0) {
		last = max(last, savedEpoch)
	}
	c.Cluster = cmp.Or(found.Cluster, saved)
	switch {
	case flags.newCluster && flags.epoch > 0:
		return c, cli.Usagef("--epoch and --new-cluster are mutually exclusive")
	case flags.newCluster || c.Cluster == 0:
		c.Cluster = max(rand.Uint64(), 1)
		c.Epoch = 1
		return c, nil
	case flags.epoch > 0 && flags.epoch <= last:
		return c, cli.Usagef("--epoch %d: the cluster has had epoch %d; a new history needs a greater number", flags.epoch, last)
	case flags.epoch > 0:
		last = flags.epoch - 1
	}
	c.Epoch, c.Ancestry = found.Successor(last, flags.supersede)
	c.Supersede = flags.supersede
	c.Former = found.Others()
	if flags.supersede || (c.Ancestry.Copy != 0 && len(found.Members) < 2) {
		return c, nil
	}
	if running := cli.WhoAnswers(context.Background(), c.Former); len(running) > 0 {
		advice := "stop all nodes first"
		if c.Cluster == saved { // otherwise --supersede is refused
			advice += ", or pass --supersede"
		}
		return c, cli.Refusedf("nothing was changed: the cluster may still be running, because a process is listening at %s, and a restore would discard all its writes since the backup. "+
			"To repair only this node, move its directory aside and let it join. To restore the whole cluster, %s", strings.Join(running, ", "), advice)
	}
	return c, nil
}

// noteRestored says what a restored directory means for the other nodes.
func noteRestored(a *cli.App, c replica.Config) {
	if c.Epoch > 1 {
		a.Note("the directory is the only member of cluster %016x, epoch %d, history %016x: do not restore on the other nodes, which get the data by joining this one", c.Cluster, c.Epoch, c.Ancestry.ID)
	}
	a.NoteCopy(c.Ancestry)
}
