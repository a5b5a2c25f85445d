package relationshipcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func tupleDeleteCommand(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "delete",
		Short: "Delete all tuples of a user, a relation or an object",
		Long: `Counts the tuples that match, and deletes them once that is confirmed: by a "y" on a
terminal, by --count with their number, by --confirm with the digest of a dry run, or by --yes.
Up to 1,000 are one transaction. More are ordered so that no intermediate state grants additional
access under any model.

--user team:ops leaves the tuples of usersets such as team:ops#member. To delete those too, use
"pemba relationship delete-object team:ops --store STORE".

` + gainHelp,
		Example: "  pemba openfga tuple delete --user user:anne --dry-run\n  pemba openfga tuple delete --object document --relation viewer --yes",
		Args:    cli.ExactArgs(0, ""),
	}
	withStore := inStore(a, c)
	r := &pembav1.DeleteTuplesRequest{}
	c.Flags().StringVar(&r.User, "user", "", "a user, or TYPE for all of a type")
	c.Flags().StringVar(&r.Relation, "relation", "", "a relation")
	c.Flags().StringVar(&r.Object, "object", "", "an object, or TYPE for all of a type")
	var flags changeFlags
	cli.YesOrForceFlag(c, &flags.yes)
	count := c.Flags().Int64("count", 0, "delete only if exactly this many match")
	flags.declare(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		for _, part := range []*string{&r.User, &r.Object} {
			if typeName, id, ok := strings.Cut(*part, ":"); !ok && typeName != "" {
				*part += ":"
			} else if ok && typeName == "" {
				return cli.Usagef("%q has an empty type: specify TYPE or TYPE:ID", *part)
			} else if ok && id == "" {
				return cli.Usagef("%q has an empty id: specify TYPE or TYPE:ID", *part)
			}
		}
		if r.User+r.Relation+r.Object == "" {
			return cli.Usagef("specify at least one of --user, --relation and --object")
		}
		return withStore(func(cl *cli.Client, id string) error {
			r.StoreId = id
			flags.storeID = id
			run := &changeRun{app: a, client: cl, flags: &flags, name: "delete", done: "deleted", plansFirst: true, undoFlags: "--store " + id}
			if c.Flags().Changed("count") {
				run.count = count
			}
			return run.run(c.Context(), &tupleDelete{changeRun: run, request: r})
		})
	}
	cli.SuspendStoreFlag(c)
	cli.AllowDeleteFlags(c)
	return c
}

// tupleDelete is "openfga tuple delete".
type tupleDelete struct {
	*changeRun
	request *pembav1.DeleteTuplesRequest
	matches uint64 // of the latest plan
	deleted uint64
	kept    *keptBansJSON

	usersets []string // that keep their tuples
}

func (d *tupleDelete) identity() (string, error) {
	r := d.request
	return requestIdentity("tuple delete", &pembav1.DeleteTuplesRequest{StoreId: r.StoreId, User: r.User, Relation: r.Relation, Object: r.Object})
}

func (d *tupleDelete) plan(ctx context.Context) (*proposal, error) {
	d.request.DryRun = true
	d.request.ExpectedDigest = ""
	found, err := d.client.Stores.DeleteTuples(ctx, d.request)
	if err != nil {
		return nil, err
	}
	d.matches = found.Deleted
	if !slices.Equal(d.usersets, found.RemainingUsersets) && len(found.RemainingUsersets) > 0 {
		d.app.Note("note: the tuples of %s remain; `pemba relationship delete-object --store` deletes %s everywhere",
			strings.Join(found.RemainingUsersets, " and "), d.request.User)
	}
	d.usersets = found.RemainingUsersets
	write := proposedTupleDelete(d.request)
	p := &proposal{plan: found.Plan, count: found.Deleted, judge: judgeWrite}
	p.access = func() (*pembav1.CompareAccessRequest, error) { return comparedWrite(p.plan, write), nil }
	if d.request.Relation != "" {
		p.deletes = p.access
	}
	matches := "the filter matches " + humanize.Count(p.count, "tuple")
	if d.flags.enabled {
		p.show = func() { d.app.Note("%s", matches) }
	}
	if p.count == 0 {
		return p, checkMatchable(ctx, d.client, d.request.StoreId, "", write.Deletes[0], "--user ")
	}
	p.question = matches
	p.hint = fmt.Sprint("--count ", p.count)
	return p, nil
}

// write is needed even without a match, because the filter counts against a later undo.
func (d *tupleDelete) write(ctx context.Context, digest string, w *written) error {
	d.request.DryRun = false
	d.request.ExpectedDigest = digest
	err := d.writeStream(ctx, w)
	if err == nil || cli.PlanChanged(err) {
		return err
	}
	d.app.NoteStoreSuspensions(ctx, d.client)
	if cli.OutcomeUnknown(err) {
		return fmt.Errorf("stopped after at least %s; run the command again to continue: %w", humanize.Count(d.deleted, "deletion"), err)
	}
	return err
}

func (d *tupleDelete) writeStream(ctx context.Context, w *written) error {
	stream, err := d.client.Stores.StreamDeleteTuples(ctx, d.request)
	if err != nil {
		return err
	}
	bar := d.app.Progress(int64(d.matches), "deleting")
	defer bar.Finish()
	for {
		r, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		d.deleted = r.Deleted
		d.kept = keptBansData(r.KeptBans)
		w.add(r.FirstRevision)
		w.add(r.LastRevision)
		bar.Set(int64(r.Deleted), int64(max(d.matches, r.Deleted)))
	}
}

// deletedTuplesJSON is the result of a delete in a store.
type deletedTuplesJSON struct {
	Deleted uint64 `json:"deleted"`
	Warning string `json:"warning,omitempty"`

	RemainingUsersets []string      `json:"remaining_usersets,omitempty"`
	KeptBans          *keptBansJSON `json:"kept_bans,omitempty"`
}

func (d *tupleDelete) finish(ctx context.Context, w *written) error {
	d.kept.note(d.app)
	err := d.app.One([]string{"deleted"}, cli.Item{
		Text: "deleted " + humanize.Count(d.deleted, "tuple"), Cells: []string{fmt.Sprint(d.deleted)},
		Value: deletedTuplesJSON{d.deleted, *w.gains, d.usersets, d.kept},
	})
	if err != nil {
		return err
	}
	return d.app.CheckChange(ctx, d.client, cli.Change{StoreID: d.request.StoreId, Large: d.deleted > maxUpdates})
}

// proposedTupleDelete converts a filter that DeleteTuples has accepted.
func proposedTupleDelete(r *pembav1.DeleteTuplesRequest) *pembav1.ProposedWrite {
	f := &v1.RelationshipFilter{OptionalRelation: r.Relation}
	f.ResourceType, f.OptionalResourceId, _ = strings.Cut(r.Object, ":")
	if typeName, rest, ok := strings.Cut(r.User, ":"); ok {
		id, relation, _ := strings.Cut(rest, "#")
		f.OptionalSubjectFilter = &v1.SubjectFilter{SubjectType: typeName, OptionalSubjectId: id}
		if id != "" {
			f.OptionalSubjectFilter.OptionalRelation = &v1.SubjectFilter_RelationFilter{Relation: relation}
		}
	}
	return &pembav1.ProposedWrite{Deletes: []*v1.RelationshipFilter{f}}
}
