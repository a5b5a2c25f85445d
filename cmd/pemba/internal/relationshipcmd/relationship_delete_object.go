package relationshipcmd

import (
	"context"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func deleteObjectCommand(a *cli.App) *cobra.Command {
	var flags changeFlags
	var links linkFlags
	var within tenantFlag
	var in storeFlag
	guard := removalGuard{failOn: &flags.failOn}
	c := &cobra.Command{
		Use:   "delete-object TYPE:ID",
		Short: "Delete an object as resource and as subject",
		Long: fmt.Sprintf(`Deletes every relationship that has the object as its resource or as its subject, in one
transaction. If there are more than %d, or if a constraint refuses, nothing is deleted.
For a user of the Customer Portal, it deletes the relationships outside the portal's types.

--cascade also deletes the objects that belong to it through a relation, recursively and at any
size. An object that has a surviving parent is kept. A large cascade takes several transactions
in a safe order; repeat the command to finish an interrupted one. If a forgotten relation would
leave objects with their grants, nothing is deleted, and the error names the flags to add.

--owns follows a relation in the other direction: its subjects belong to its resource, as a project's
role bindings do. Such an object is kept if anything outside the tenant refers to it.

--within removes the object from one tenant instead. It deletes the relationships that have it as their
subject, on the tenant and on the objects that belong only to the tenant through --cascade and --owns.
Its bans stay. The command then exits with 3 if the object keeps more access than a stranger has,
unless you pass --allow-remaining. With --fail-on remaining, it deletes nothing in that case.

With --store, it does the same with the tuples of an OpenFGA store, including those of the object's
usersets. Without --cascade or --owns, the server's --max-import-relationships limits the transaction.

`+gainHelp, store.MaxDelete),
		Example: "  pemba relationship delete-object user:bo --dry-run\n  pemba relationship delete-object group:staff --yes\n" +
			"  pemba relationship delete-object tenant:acme --cascade folder#tenant --cascade document#folder\n" +
			"  pemba relationship delete-object user:bo --within tenant:acme --cascade document#tenant\n" +
			"  pemba relationship delete-object user:bo --within tenant:acme --cascade project#tenant --owns project#binding\n" +
			"  pemba relationship delete-object folder:plans --store docs --cascade document#parent",
		Args: cli.ExactArgs(1, "TYPE:ID"),
		RunE: func(c *cobra.Command, args []string) error {
			if guard.remaining && within == "" {
				return cli.Usagef("--fail-on remaining is for the removal of a member: add --within TYPE:ID; nothing was deleted")
			}
			if within != "" {
				return deleteMember(c.Context(), a, &flags, args[0], withinFlags{in: in, tenant: within, links: links}, guard.remaining)
			}
			if c.Flags().Changed("cascade") || c.Flags().Changed("owns") {
				return deleteCascade(c.Context(), a, &flags, in, args[0], links)
			}
			parse := engine.ParseObject
			if in != "" {
				parse = fgamodel.ParseObject
			}
			o, err := parse(args[0])
			if err != nil {
				return cli.Usagef("%w", err)
			}
			ctx := c.Context()
			return flags.withClient(ctx, a, in, func(cl *cli.Client) error {
				run := &changeRun{app: a, client: cl, flags: &flags, name: "delete", done: "deleted", plansFirst: !flags.yes}
				return run.run(ctx, &objectDelete{changeRun: run, object: o})
			})
		},
		ValidArgsFunction: a.CompleteQuestion(cli.ObjectArg),
	}
	c.Flags().BoolVar(&flags.yes, "yes", false, "delete without confirmation")
	c.Flags().StringSliceVar(&links.parents, "cascade", nil, "also delete the objects that belong to it through `TYPE#RELATION`; repeatable")
	c.Flags().StringSliceVar(&links.owns, "owns", nil, "also delete the objects to which its objects point through `TYPE#RELATION`; repeatable")
	c.Flags().Var(&within, "within", "only remove it from this tenant, `TYPE:ID`, and from what --cascade and --owns reach")
	in.declare(c)
	flags.declare(c)
	guard.declare(c)
	cli.SuspendFlag(c)
	cli.AllowDeleteFlags(c)
	c.Flags().Lookup("allow-remaining").Usage += ", or a cascade leaves the grants of objects that it does not reach"
	offerCompleteCommand(c)
	return c
}

// objectDelete is delete-object without --cascade.
type objectDelete struct {
	*changeRun
	object engine.Object
	result deletedJSON

	planHeader metadata.MD // of the latest plan; nil before the first
}

// objectFilters select an object as resource and as subject.
func objectFilters(typeName, id string) []*v1.RelationshipFilter {
	return []*v1.RelationshipFilter{
		{ResourceType: typeName, OptionalResourceId: id},
		{OptionalSubjectFilter: &v1.SubjectFilter{SubjectType: typeName, OptionalSubjectId: id}},
	}
}

func (d *objectDelete) identity() (string, error) {
	return requestIdentity("delete-object", relproto.Object(d.object))
}

func (d *objectDelete) plan(ctx context.Context) (*proposal, error) {
	p, err := planWrite(ctx, d.client, d.flags.storeID, &pembav1.ProposedWrite{Atomic: true, Deletes: objectFilters(d.object.Type, d.object.ID)}, "", grpc.Header(&d.planHeader))
	if err != nil {
		return nil, err
	}
	p.deletes = nil
	if d.flags.enabled {
		p.show = d.noteRemainingStores
	}
	p.question = fmt.Sprintf("%s will lose %s, as resource and as subject", d.object, humanize.Count(p.count, "relationship"))
	return p, nil
}

func (d *objectDelete) write(ctx context.Context, digest string, w *written) error {
	r, err := d.client.Transactions.DeleteObject(cli.InStore(ctx, d.flags.storeID), &pembav1.DeleteObjectRequest{Object: relproto.Object(d.object), ExpectedDigest: digest})
	if err != nil {
		return err
	}
	if r.KeptInPortal {
		noteKeptInPortal(d.app, d.object)
	}
	d.result = deletedJSON{Revision: w.addToken(ctx, d.client, r.GetDeletedAt().GetToken()), Deleted: int64(r.Deleted), KeptBans: keptBansData(r.KeptBans)}
	w.linked = true // it is one transaction, but --whole also covers its reruns
	if r.Deleted == 0 {
		w.revisions = nil
	}
	return nil
}

func (d *objectDelete) finish(ctx context.Context, w *written) error {
	if d.planHeader == nil && !d.inStore() { // only now, so that the search of the stores delays no revocation
		_, _ = d.plan(cli.AllowingRemaining(ctx)) // the delete has succeeded, and only the note is lost
	}
	d.noteRemainingStores()
	return printDeleted(d.app, d.result, w)
}

func (d *objectDelete) noteRemainingStores() {
	if stores := remainingStores(d.planHeader); stores != "" {
		d.app.Note("note: %s keeps its tuples in these OpenFGA stores: %s; to delete those too, run the command with --store ID", d.object, stores)
	}
}

func noteKeptInPortal(a *cli.App, o engine.Object) {
	a.Note("%s keeps its roles in the Customer Portal; `pemba user deactivate` ends them", o)
}
