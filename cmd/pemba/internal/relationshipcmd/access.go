package relationshipcmd

import (
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// AccessCommands returns "pemba access".
func AccessCommands(a *cli.App) *cobra.Command {
	return cli.Group("access", "List access, or compare it between revisions", "", accessListCommand(a), accessDiffCommand(a))
}

func accessDiffCommand(a *cli.App) *cobra.Command {
	var from, to string
	var store storeFlag
	var compare comparison
	var within withinFlags
	c := &cobra.Command{
		Use:   "diff --from REVISION [--to REVISION]",
		Short: "Show who gained or lost access between two revisions",
		Long: `Compares the results of all checks at two retained revisions. Each uses its own schema,
and its own time for expirations. Without --store, the stores that changed are compared too.
--within compares only the resources that belong to a tenant at either revision.

` + ComparisonHelp,
		Example: "  pemba access diff --from 1200 --to 1300\n  pemba access diff --from 20m --subject user:ana",
		Args:    cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			if from == "" {
				return cli.Usagef("--from is required: specify %s", cli.RevisionForms)
			}
			within.in = store
			tenant, err := within.cascade()
			if err != nil {
				return err
			}
			return a.WithReader(c.Context(), func(cl *cli.Client) error {
				before, err := cl.Token(c.Context(), "--from", from)
				if err != nil {
					return err
				}
				after, err := cl.Token(c.Context(), "--to", to)
				if err != nil {
					return err
				}
				if compare.storeID, err = store.id(c.Context(), cl); err != nil {
					return err
				}
				_, err = compare.run(c.Context(), a, cl, &pembav1.CompareAccessRequest{
					Consistency: cli.ConsistencyAt(before), After: &pembav1.CompareAccessRequest_Revision{Revision: cli.ConsistencyAt(after)},
					Within: tenant,
				})
				return err
			})
		},
	}
	c.Flags().StringVar(&from, "from", "", "the first revision: "+cli.RevisionForms)
	c.Flags().StringVar(&to, "to", "", "the second revision (default: the present)")
	store.declare(c)
	compare.flags(c)
	within.declareForReview(c)
	return c
}
