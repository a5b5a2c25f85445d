package relationshipcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/store"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// gainHelp ends the help of the deletes that the server compares.
const gainHelp = `Nobody gains access as a side effect: a deleted user keeps the bans that would otherwise admit them,
and any other such delete is refused with exit code 3. --allow-gain deletes regardless.`

func bulkDeleteCommand(a *cli.App) *cobra.Command {
	var flags changeFlags
	var in storeFlag
	var subject string
	var mustMatch, mustNotMatch []string
	c := &cobra.Command{
		Use:   "bulk-delete " + filterArgs,
		Short: "Delete all relationships that match",
		Long: fmt.Sprintf(`Counts the relationships that match and have not expired, and deletes them once that is
confirmed: by a "y" on a terminal, by --count with their number, by --confirm with the digest of a
dry run, or by --yes. Only --yes also deletes matches that are written meanwhile. Up to %d are
deleted atomically; larger deletes use several transactions, grants before exclusions.

@SUBJECT_TYPE:ID selects the relationships of a subject, on resources of all types. To delete an
object both as resource and as subject, use delete-object.

`+gainHelp, store.MaxDelete),
		Example: "  pemba relationship bulk-delete document:plan --count 3\n  pemba relationship bulk-delete @user:bo --dry-run",
		Args:    cli.RangeArgs(1, 3, filterArgs),
		RunE: func(c *cobra.Command, args []string) error {
			if err := in.refuseMainFlags(c); err != nil {
				return err
			}
			f, err := in.filterOf(args, subject)
			if err != nil {
				return err
			}
			if err := checkPrefix(f.text); err != nil {
				return err
			}
			conditions, err := preconditions(mustMatch, mustNotMatch)
			if err != nil {
				return err
			}
			return flags.withClient(c.Context(), a, in, func(cl *cli.Client) error {
				if err := checkPreconditions(c.Context(), cl, conditions); err != nil {
					return err
				}
				conditions, err = spellPreconditions(c.Context(), cl, conditions)
				if err != nil {
					return err
				}
				return deleteByFilter(c, a, cl, &flags, &filterDelete{filter: f, conditions: conditions})
			})
		},
		ValidArgsFunction: a.CompleteQuestion(cli.ObjectArg, cli.RelationArg, cli.SubjectArg),
	}
	cli.YesOrForceFlag(c, &flags.yes)
	countFlag(c)
	in.declare(c)
	c.Flags().StringVar(&subject, "subject-filter", "", "select by subject, as SUBJECT_TYPE[:ID[#RELATION]], without naming a relation")
	preconditionFlags(c, &mustMatch, &mustNotMatch)
	flags.declare(c)
	cli.SuspendFlag(c)
	cli.AllowDeleteFlags(c)
	return c
}

func countFlag(c *cobra.Command) {
	c.Flags().Int64("count", 0, "delete only if exactly this many match")
}

func deleteByFilter(c *cobra.Command, a *cli.App, cl *cli.Client, flags *changeFlags, d *filterDelete) error {
	d.changeRun = &changeRun{app: a, client: cl, flags: flags, name: "delete", done: "deleted", plansFirst: true}
	if c.Flags().Changed("count") {
		count, err := c.Flags().GetInt64("count")
		if err != nil {
			return err
		}
		d.count = &count
	}
	return d.run(c.Context(), d)
}

// filterDelete is bulk-delete.
type filterDelete struct {
	*changeRun
	filter     filter
	conditions []*v1.Precondition
	asOpenFGA  bool // it is "openfga tuple delete", which has its own flags and output

	matches      int64 // of the latest plan
	result       deletedJSON
	transactions uint64
}

func (d *filterDelete) identity() (string, error) {
	return requestIdentity("bulk-delete", d.filter.RelationshipFilter)
}

func (d *filterDelete) plan(ctx context.Context) (*proposal, error) {
	f := d.filter
	p, err := planWrite(ctx, d.client, d.flags.storeID, &pembav1.ProposedWrite{Deletes: spellings(f.RelationshipFilter, d.inStore()), Preconditions: d.conditions}, "")
	if err == nil && p.count == 0 {
		subjectPrefix := "@"
		if d.asOpenFGA {
			subjectPrefix = "--user "
		}
		err = checkMatchable(ctx, d.client, d.flags.storeID, "", f.RelationshipFilter, subjectPrefix)
	}
	if err != nil {
		return nil, err
	}
	if f.OptionalRelation == "" {
		p.deletes = nil
	}
	if usersets := p.plan.RemainingUsersets; len(usersets) > 0 && !slices.Equal(usersets, d.result.RemainingUsersets) {
		d.app.Note("note: the tuples of %s remain; `pemba relationship delete-object --store` deletes an object everywhere", strings.Join(usersets, " and "))
	}
	d.result.RemainingUsersets = p.plan.RemainingUsersets
	d.matches = int64(p.count)
	if p.count > 0 {
		p.question = fmt.Sprintf("%s match %s", humanize.Count(p.count, "relationship"), f.text)
		p.hint = fmt.Sprint("--count ", p.count)
	}
	if d.flags.enabled {
		p.show = func() { d.app.Note("%s would be deleted", humanize.Count(p.count, "relationship")) }
	}
	return p, nil
}

func (d *filterDelete) write(ctx context.Context, digest string, w *written) error {
	f := d.filter
	bar := d.app.Progress(d.matches, "deleting")
	defer bar.Finish()
	request := &v1.DeleteRelationshipsRequest{RelationshipFilter: f.RelationshipFilter, OptionalPreconditions: d.conditions}
	call, cancel := context.WithCancel(withEncodedIDs(ctx, f.RelationshipFilter, d.inStore()))
	defer cancel()
	stream, err := d.client.StartBulk(cli.InStore(call, d.flags.storeID), &pembav1.WriteBulkOptions{Delete: request, ExpectedDigest: digest})
	if err != nil {
		return err
	}
	if ignoredEncodedIDs(call, stream.Header()) {
		if err := checkLiteralDelete(ctx, d.client, f); err != nil {
			return err
		}
	}
	done, err := stream.Run(nil, func(r *pembav1.WriteBulkResponse) {
		bar.Set(int64(r.Written), max(d.matches, int64(r.Written)))
		w.addBulk(r)
	})
	bar.Finish()
	d.result.Revision = fmt.Sprint(done.Revision)
	d.result.Deleted = int64(done.Written)
	d.result.KeptBans = keptBansData(done.KeptBans)
	d.transactions = done.Transactions
	if err == nil {
		return nil
	}
	d.noteSuspension(ctx)
	switch {
	case cli.OutcomeUnknown(err):
		return fmt.Errorf("stopped after at least %s; run the command again to continue: %w", humanize.Count(int(done.Written), "deletion"), err)
	case done.Written > 0:
		return fmt.Errorf("stopped after %s, the last at revision %d: %w", humanize.Count(int(done.Written), "deletion"), done.Revision, err)
	}
	return err
}

func (d *filterDelete) finish(ctx context.Context, w *written) error {
	print := printDeleted
	if d.asOpenFGA {
		print = printDeletedTuples
	}
	if err := print(d.app, d.result, w); err != nil || d.transactions == 0 {
		return err
	}
	f := d.filter
	return d.checkChange(ctx, d.transactions > 1, func(resourceType, relation string) bool {
		return cmp.Or(f.ResourceType, resourceType) == resourceType && cmp.Or(f.OptionalRelation, relation) == relation
	})
}

// deletedJSON is what a bulk deletion answers with.
type deletedJSON struct {
	Revision string `json:"revision"` // the last
	Deleted  int64  `json:"deleted"`
	Warning  string `json:"warning,omitempty"` // that it gives access

	RemainingUsersets []string      `json:"remaining_usersets,omitempty"` // in a store
	KeptBans          *keptBansJSON `json:"kept_bans,omitempty"`
}

func printDeleted(a *cli.App, d deletedJSON, w *written) error {
	d.Warning = *w.gains
	d.KeptBans.note(a)
	return a.One([]string{"revision", "deleted"}, cli.Item{
		Text:  fmt.Sprintf("revision %s: %d deleted", d.Revision, d.Deleted),
		Cells: []string{d.Revision, fmt.Sprint(d.Deleted)},
		Value: d,
	})
}

func printDeletedTuples(a *cli.App, d deletedJSON, w *written) error {
	d.Warning = *w.gains
	d.KeptBans.note(a)
	return a.One([]string{"deleted"}, cli.Item{Text: "deleted " + humanize.Count(d.Deleted, "tuple"), Cells: []string{fmt.Sprint(d.Deleted)}, Value: d})
}
