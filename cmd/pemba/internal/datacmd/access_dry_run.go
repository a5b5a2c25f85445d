package datacmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// dryRun is --dry-run with the flags of its comparison.
type dryRun struct {
	comparison
	enabled bool
}

// declare adds the flags. They are refused without --dry-run, because they would seem to
// restrict or guard the write.
func (d *dryRun) declare(c *cobra.Command) {
	c.Flags().BoolVar(&d.enabled, "dry-run", false, "show who would gain or lose access, and write nothing")
	d.flags(c)
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		for _, name := range comparisonFlags {
			if !d.enabled && c.Flags().Changed(name) {
				return cli.Usagef("--%s applies only to the comparison of --dry-run: nothing was written", name)
			}
		}
		return nil
	}
}

// write previews a write to a store, which has no plan.
func (d *dryRun) write(ctx context.Context, a *cli.App, cl *cli.Client, w *pembav1.ProposedWrite) error {
	_, err := d.run(ctx, a, cl, comparedWrite(nil, w))
	if err == nil {
		a.Note("dry run: nothing was written")
	}
	return judgeWrite(nil, err)
}
