package datacmd

import (
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/relproto"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/store"
)

func deleteObjectCommand(a *cli.App) *cobra.Command {
	var yes bool
	var dry dryRun
	var relations []string
	c := &cobra.Command{
		Use:   "delete-object TYPE:ID",
		Short: "Delete an object as resource and as subject",
		Long: fmt.Sprintf(`Deletes every relationship that has the object as its resource or as its subject, in one
transaction. If there are more than %d, or if a constraint refuses, nothing is deleted.
For a user of the Customer Portal, it deletes the relationships outside the portal's types.

--cascade also deletes the objects that belong to it through a relation, recursively and at any
size. An object that has a surviving parent is kept. A large cascade takes several transactions
in a safe order; repeat the command to finish an interrupted one.`, store.MaxDelete),
		Example: "  pemba relationship delete-object user:bo --dry-run\n  pemba relationship delete-object group:staff --yes\n" +
			"  pemba relationship delete-object tenant:acme --cascade folder#tenant --cascade document#folder",
		Args: cli.ExactArgs(1, "TYPE:ID"),
		RunE: func(c *cobra.Command, args []string) error {
			o, err := engine.ParseObject(args[0])
			if err != nil {
				return cli.Usagef("%w", err)
			}
			ctx := c.Context()
			if c.Flags().Changed("cascade") {
				return a.WithClient(ctx, func(cl *cli.Client) error {
					command := cascadeCommand{a, cl, o, &pembav1.Cascade{Object: relproto.Object(o), Relations: relations}}
					return command.run(ctx, &dry, yes)
				})
			}
			if !yes && !dry.enabled {
				what := fmt.Sprintf("%s will lose all its relationships, as resource and as subject", o)
				if !cli.IsTerminal(a.Stdin) || !cli.IsTerminal(a.Stderr) {
					return cli.Usagef("%s: confirm with --yes, or preview with --dry-run", what)
				}
				if err := askToDelete(a, what); err != nil {
					return err
				}
			}
			return a.WithClient(ctx, func(cl *cli.Client) error {
				if dry.enabled {
					return dry.write(ctx, a, cl, &pembav1.ProposedWrite{Atomic: true, Deletes: []*v1.RelationshipFilter{
						{ResourceType: o.Type, OptionalResourceId: o.ID},
						{OptionalSubjectFilter: &v1.SubjectFilter{SubjectType: o.Type, OptionalSubjectId: o.ID}},
					}})
				}
				r, err := cl.Transactions.DeleteObject(ctx, &pembav1.DeleteObjectRequest{Object: relproto.Object(o)})
				if cli.IsCode(err, codes.Unimplemented) {
					return cli.Refusedf("delete-object needs a server of 0.4.0 or later: upgrade it, or run bulk-delete for @%[1]s and then for %[1]s", o)
				} else if err != nil {
					return err
				}
				if r.KeptInPortal {
					noteKeptInPortal(a, o)
				}
				return printDeleted(a, deletedJSON{cl.Number(ctx, r.GetDeletedAt().GetToken()), int64(r.Deleted)})
			})
		},
		ValidArgsFunction: a.CompleteQuestion(cli.ObjectArg),
	}
	c.Flags().BoolVar(&yes, "yes", false, "delete without confirmation")
	c.Flags().StringSliceVar(&relations, "cascade", nil, "also delete the objects that belong to it through `TYPE#RELATION`; repeatable")
	dry.declare(c)
	cli.SuspendFlag(c)
	return c
}

func noteKeptInPortal(a *cli.App, o engine.Object) {
	a.Note("%s keeps its roles in the Customer Portal; `pemba user deactivate` ends them", o)
}
