package datacmd

import (
	"context"
	"fmt"
	"iter"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/engine"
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

// write previews a write with its preconditions.
func (d *dryRun) write(ctx context.Context, a *cli.App, cl *cli.Client, w *pembav1.ProposedWrite) error {
	if len(w.Preconditions) > 0 {
		if err := cl.RequireBulk(ctx, "--dry-run with preconditions"); err != nil {
			return err
		}
	}
	_, err := d.run(ctx, a, cl, &pembav1.CompareAccessRequest{After: &pembav1.CompareAccessRequest_Write{Write: w}})
	if err == nil {
		a.Note("dry run: nothing was written")
	} else if cli.ExitCode(err) == cli.ExitConflict {
		return cli.Refusedf("the write would be refused: %w", err)
	}
	return err
}

// maxDryImport is the number of relationships that the dry run of an import sends, in one request.
const maxDryImport = 50_000

// load previews an import.
func (d *dryRun) load(ctx context.Context, a *cli.App, cl *cli.Client, input iter.Seq2[engine.Relationship, error], f ImportFlags) error {
	var all []engine.Relationship
	for r, err := range input {
		if err != nil {
			return err
		}
		if all = append(all, r); len(all) > maxDryImport {
			return cli.Refusedf("--dry-run accepts at most %d relationships: import into a restored copy, and run pemba access diff there", maxDryImport)
		}
	}
	if len(all) == 0 {
		return cli.Refusedf("the input is empty: no relationships to import")
	}
	op := v1.RelationshipUpdate_OPERATION_CREATE
	if !f.Create {
		op, all = v1.RelationshipUpdate_OPERATION_TOUCH, engine.NewMemory(all...).All() // the last duplicate counts
	}
	updates, err := updatesOf(op, all)
	if err != nil {
		return err
	}
	options := &pembav1.ProposedImport{BatchSize: uint32(min(f.batch, 1<<30)), SkipIdentical: f.Create && f.resume}
	if err = d.write(ctx, a, cl, &pembav1.ProposedWrite{Updates: updates, Import: options}); cli.TooLarge(err) {
		return fmt.Errorf("--dry-run sends the whole import in one request: %w", err)
	}
	return err
}
