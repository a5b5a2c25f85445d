package relationshipcmd

import (
	"cmp"
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
)

func exportCommand(a *cli.App) *cobra.Command {
	var at string
	var within withinFlags
	c := &cobra.Command{
		Use:   "export [FILE]",
		Short: "Print all relationships of a revision",
		Long: `Prints every stored relationship that has not expired, in the text form, or in the format
of -o; import reads them all. A FILE is written atomically; - is standard output.
With --store, it leaves out the tuples that the newest model does not allow; read prints those too.

--within exports one tenant: what delete-object with the same --cascade and --owns would delete.
It names the shared objects and outside groups because of which a copy would give other answers.
It exits with 3, and prints nothing, if those flags miss some of the tenant's objects.`,
		Example: "  pemba relationship export relationships.txt\n  pemba relationship export -o jsonl\n  pemba relationship export acme.txt --within tenant:acme --cascade document#tenant",
		Args:    cli.RangeArgs(0, 1, "at most one FILE"),
		RunE: func(c *cobra.Command, args []string) error {
			tenant, err := within.read()
			if err != nil {
				return err
			}
			return a.WithClientAt(c.Context(), at, func(cl *cli.Client, at string) error {
				storeID, err := within.in.id(c.Context(), cl)
				if err != nil {
					return err
				}
				if len(args) == 0 || args[0] == "-" {
					return export(c.Context(), a, cl, storeID, at, tenant)
				}
				return backup.Whole(args[0], func(f io.Writer) error {
					into := *a
					into.Stdout = f
					return export(c.Context(), &into, cl, storeID, at, tenant)
				})
			})
		},
	}
	cli.AtFlag(c, &at)
	within.declare(c)
	within.in.declare(c)
	return c
}

// export prints all relationships if tenant is nil.
func export(ctx context.Context, a *cli.App, cl *cli.Client, storeID, at string, tenant *tenantRead) error {
	token, err := exportedRevision(ctx, cl, storeID, at)
	if err != nil {
		return err
	}
	var bar *cli.Progress
	if !cli.IsTerminal(a.Stdout) { // else the relationships themselves show it
		bar = a.Progress(-1, "exporting")
	}
	defer bar.Finish()
	p := a.List(relationshipColumns...)
	at = cmp.Or(at, token) // at may also carry a time
	relationships := cl.Exported(ctx, at)
	tuples := storeExport(cl, storeID, at)
	switch {
	case storeID != "" && tenant != nil:
		relationships = allowedTuples(ctx, tuples, tenant.tuples(ctx, cl, storeID, at))
	case storeID != "":
		relationships = allowedTuples(ctx, tuples, tuples.Read(ctx, nil))
	case tenant != nil:
		relationships = tenant.relationships(ctx, cl, "", at)
	}
	for r, err := range relationships {
		if err != nil {
			return err
		}
		if err := p.Add(relationshipItem(r)); err != nil {
			return err
		}
		bar.Add(1)
	}
	if err := p.Close(); err != nil {
		return err
	}
	bar.Finish()
	if tenant != nil {
		tenant.noteDifferences(a)
	}
	if tuples.Ignored > 0 {
		a.Note("warning: left out %s that the newest model does not allow; pemba relationship read prints such tuples", humanize.Count(tuples.Ignored, "tuple"))
	}
	a.Note("exported %s at revision %s", humanize.Count(p.Items, "relationship"), cl.Number(ctx, token))
	return nil
}

// exportedRevision returns the token of the revision, which exports do not tell.
func exportedRevision(ctx context.Context, cl *cli.Client, storeID, at string) (string, error) {
	if storeID != "" {
		return storeRevision(ctx, cl, storeID, at)
	}
	stored, err := cl.SchemaText(ctx, at)
	if err != nil {
		return "", err
	}
	return stored.ReadAt, nil
}
