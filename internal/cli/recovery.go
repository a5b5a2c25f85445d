package cli

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/replica"
)

// This file has what `backup restore` and `cluster recover` share: both begin a new history.
// Sources and syncs then have to move to it.

// SupersedeOrNewError refuses the combination of --supersede and --new-cluster.
func SupersedeOrNewError() error {
	return Usagef("--supersede and --new-cluster are mutually exclusive")
}

// NoteCopy says what it means that a directory is a restored copy, if it is one.
func (a *App) NoteCopy(l replica.Ancestry) {
	if l.Copy != 0 {
		a.Note("it is a restored copy, and stops serving if it contacts the original cluster: --supersede replaces that cluster, --new-cluster makes an independent one")
	}
}

// answerTimeout is how long an address may take to answer.
const answerTimeout = 2 * time.Second

// WhoAnswers returns the addresses at which something listens. Whether that is a member
// cannot be asked without the certificates of a node.
func WhoAnswers(ctx context.Context, addresses []string) []string {
	answers := make([]bool, len(addresses))
	var asked sync.WaitGroup
	for i, address := range addresses {
		asked.Go(func() {
			dialer := net.Dialer{Timeout: answerTimeout}
			conn, err := dialer.DialContext(ctx, "tcp", address)
			answers[i] = err == nil
			if err == nil {
				_ = conn.Close() // nothing was said
			}
		})
	}
	asked.Wait()
	var all []string
	for i, address := range addresses {
		if answers[i] {
			all = append(all, address)
		}
	}
	return all
}

// TakeOverFlag adds the flag by which a restored cluster gets the database of a source or sync. The
// command then exits, so that the flag cannot stay in a service's settings, which a drill may copy.
func TakeOverFlag(c *cobra.Command) *bool {
	return c.Flags().Bool("take-over", false, "make the database serve this cluster instead of another, as after a restore, and exit")
}
