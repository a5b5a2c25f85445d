package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/server/backup"
	"github.com/pemba-authz/pemba/server/replica"
)

const restoreHistoryHelp = `With --data-dir it creates the store of a stopped node; with --replace it replaces the
data in the directory, which is kept until the new data is complete. The new store belongs
to the same cluster (that of the directory, or else of the backup), in its next epoch, so
that servers recognize older tokens as those of another history. The node is then the only
member: the other nodes join again with empty directories.`

// restoreFlags say how a directory is restored.
type restoreFlags struct {
	replace, newCluster bool
	epoch               uint64
}

func (f *restoreFlags) register(c *cobra.Command) {
	c.Flags().BoolVar(&f.replace, "replace", false, "replace the data in the directory")
	c.Flags().BoolVar(&f.newCluster, "new-cluster", false, "make it an independent cluster, for a copy that runs beside the original")
	c.Flags().Uint64Var(&f.epoch, "epoch", 0, "number of the new history, higher than any the cluster has had (default: the one after those of the directory and the backup)")
}

// check refuses flags that do not fit the target; dir is "" for a server.
func (f *restoreFlags) check(dir string) error {
	if dir == "" && (f.replace || f.newCluster || f.epoch > 0) {
		return usagef("--replace, --new-cluster and --epoch are for a directory: give --data-dir DIR")
	}
	return nil
}

// restoreConfig says of which cluster and history the new store is.
func (a *app) restoreConfig(dir string, s *swap, head backup.Head, flags restoreFlags) (replica.Config, error) {
	config, err := a.storeConfig()
	if err != nil {
		return replica.Config{}, err
	}
	c := replica.Config{Dir: s.next, Store: config, Logger: a.quietLog()}
	found, err := replica.Inspect(dir)
	if err != nil {
		return c, err
	}
	saved := uint64(0)
	if head.Cluster != "" {
		if saved, err = strconv.ParseUint(head.Cluster, 16, 64); err != nil {
			return c, fmt.Errorf("the backup names the cluster %q, which is not the id of a cluster", head.Cluster)
		}
	}
	last := uint64(0) // epoch of the cluster so far
	if found.Cluster != 0 {
		last = max(found.Epoch, found.Newest)
	}
	if saved != 0 && (saved == found.Cluster || found.Cluster == 0) {
		last = max(last, head.Epoch)
	}
	c.Cluster, c.Epoch = cmp.Or(found.Cluster, saved), last+1
	switch {
	case flags.newCluster && flags.epoch > 0:
		return c, usagef("--epoch is for the same cluster, and --new-cluster makes another: give one of them")
	case flags.newCluster || c.Cluster == 0:
		c.Cluster, c.Epoch = max(rand.Uint64(), 1), 1
	case flags.epoch > 0 && flags.epoch <= last:
		return c, usagef("--epoch %d: the cluster has had epoch %d; a new history needs a greater number", flags.epoch, last)
	case flags.epoch > 0:
		c.Epoch = flags.epoch
	}
	if c.Cluster == found.Cluster {
		for _, m := range found.Members {
			if m.ID != found.Node {
				c.Former = append(c.Former, m.Address)
			}
		}
	}
	return c, nil
}

// noteRestored says what a restored directory means for the other nodes.
func (a *app) noteRestored(c replica.Config) {
	if c.Epoch > 1 {
		a.note("the directory is of the only member of cluster %016x, epoch %d: other nodes join it with empty directories", c.Cluster, c.Epoch)
	}
}
