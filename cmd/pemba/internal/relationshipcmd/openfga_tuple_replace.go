package relationshipcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func tupleReplaceCommand(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "replace FILE",
		Short: "Make the tuples that match filters equal to a file",
		Long: `Writes the difference in one transaction, or nothing. FILE has tuples as for "fga tuple write",
in YAML, JSON, JSON lines or CSV. Each must match a --filter or --everywhere.

Deletes must be confirmed: by a "y" on a terminal, by --confirm with the digest of a dry run,
or by --yes.`,
		Example: "  pemba openfga tuple replace plan.yaml --filter document:plan --dry-run\n" +
			"  pemba openfga tuple replace members.csv --filter team#member --yes",
		Args: cli.ExactArgs(1, "FILE"),
	}
	withStore := inStore(a, c)
	r := &pembav1.ReplaceTuplesRequest{}
	filters := c.Flags().StringArray("filter", nil, "parts of a tuple, such as document:plan, team#member or @user:ana (repeatable)")
	objects := c.Flags().StringArray("everywhere", nil, "select `TYPE:ID` as object, as user and in its usersets (repeatable)")
	c.Flags().BoolVar(&r.AllowEmpty, "allow-empty", false, "accept a file with an empty list, which deletes all matches")
	asIs := c.Flags().Bool("as-is", false, "write doubtful tuples too, such as those with NULL or a rounded number as an id")
	var flags changeFlags
	c.Flags().BoolVar(&flags.yes, "yes", false, "delete without confirmation")
	flags.declare(c)
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		if r.Filters, err = parseTupleFilters(*filters, *objects); err != nil {
			return err
		}
		if r.Tuples, err = readDesiredTuples(args[0], *asIs); err != nil {
			return err
		}
		if len(r.Tuples) == 0 && !r.AllowEmpty {
			return cli.Refusedf("%s has no tuples, which would delete every match: pass --allow-empty if that is intended", args[0])
		}
		return withStore(func(cl *cli.Client, id string) error {
			run := &changeRun{app: a, client: cl, flags: &flags, name: replacementName, done: "written"}
			return run.run(c.Context(), newTupleReplacement(run, id, r))
		})
	}
	cli.AllowDeleteFlags(c)
	return c
}

func parseTupleFilters(filters, objects []string) (all []*pembav1.TupleFilter, _ error) {
	for _, text := range filters {
		f, err := parseTupleFilter("--filter", text)
		if err != nil {
			return nil, err
		}
		all = append(all, f)
	}
	for _, object := range objects {
		all = append(all, &pembav1.TupleFilter{Everywhere: &object})
	}
	if len(all) == 0 {
		return nil, cli.Usagef("specify the tuples to replace with --filter or --everywhere")
	}
	return all, nil
}

func parseTupleFilter(flag, text string) (*pembav1.TupleFilter, error) {
	m := tupleFilter.FindStringSubmatch(text)
	if m == nil || m[1]+m[4] == "" || (m[5] == "" && m[6] != "") || strings.HasSuffix(m[2], "%") {
		return nil, cli.Usagef("%s %q: specify whole parts of a tuple, such as document:plan#viewer, document or @user:ana", flag, text)
	}
	f := &pembav1.TupleFilter{}
	f.Object, f.ObjectType = objectOrType(m[1], m[2])
	f.User, f.UserType = objectOrType(m[4], strings.TrimSuffix(m[5]+"#"+m[6], "#"))
	if m[3] != "" {
		f.Relation = &m[3]
	}
	return f, nil
}

func objectOrType(typeName, id string) (object, wholeType *string) {
	switch {
	case id != "":
		return new(typeName + ":" + id), nil
	case typeName != "":
		return nil, &typeName
	}
	return nil, nil
}

func readDesiredTuples(path string, asIs bool) (tuples []*pembav1.DesiredTuple, _ error) {
	if path == "-" {
		return nil, cli.Usagef("specify a file instead of standard input, because its extension gives the format")
	}
	keys, err := fgafile.ReadTuples(path)
	if err != nil {
		return nil, err
	}
	if !asIs {
		if err := cli.RefuseDoubts(fgafile.Doubts([]string{path}, keys)); err != nil {
			return nil, fmt.Errorf("nothing was written: %s: %w", path, err)
		}
	}
	return desiredTuples(keys), nil
}

func desiredTuples(keys []*fga.TupleKey) (tuples []*pembav1.DesiredTuple) {
	for _, key := range keys {
		t := &pembav1.DesiredTuple{User: key.User, Relation: key.Relation, Object: key.Object}
		if c := key.Condition; c != nil {
			t.Condition = &pembav1.TupleCondition{Name: c.Name, Context: c.Context}
		}
		tuples = append(tuples, t)
	}
	return tuples
}

// tupleReplacement is "openfga tuple replace", and "import --replace" in a store.
type tupleReplacement struct {
	*changeRun
	request *pembav1.ReplaceTuplesRequest
	result  *pembav1.ReplaceTuplesResponse

	usersets []string // that keep their tuples, as last noted
}

func newTupleReplacement(run *changeRun, storeID string, r *pembav1.ReplaceTuplesRequest) *tupleReplacement {
	r.StoreId = storeID
	run.flags.storeID = storeID
	run.undoFlags = "--store " + storeID
	run.plansFirst = true
	return &tupleReplacement{changeRun: run, request: r}
}

func (t *tupleReplacement) identity() (string, error) {
	r := t.request
	return requestIdentity("tuple replace", &pembav1.ReplaceTuplesRequest{StoreId: r.StoreId, Filters: r.Filters, Tuples: r.Tuples})
}

func (t *tupleReplacement) plan(ctx context.Context) (*proposal, error) {
	t.request.DryRun = true
	t.request.ExpectedDigest = ""
	r, err := t.client.Stores.ReplaceTuples(ctx, t.request)
	switch {
	case cli.TooLarge(err):
		return nil, fmt.Errorf("a replacement is one request, so split the file and narrow the filters: %w", err)
	case err != nil:
		return nil, err
	}
	t.noteUsersets(r.RemainingUsersets)
	compare := func(updates []*v1.RelationshipUpdate) (*pembav1.CompareAccessRequest, error) {
		if len(r.Updates) == 0 && !isEmpty(r.Plan) {
			return nil, errTooLargeToCompare
		}
		return comparedWrite(r.Plan, &pembav1.ProposedWrite{Updates: updates}), nil
	}
	p := &proposal{plan: r.Plan}
	p.judge = func(summary *pembav1.AccessSummary, err error) error {
		if cli.TooLarge(err) {
			err = fmt.Errorf("--dry-run sends the whole difference in one request, so narrow the filters: %w", err)
		}
		return judgeWrite(summary, err)
	}
	p.access = func() (*pembav1.CompareAccessRequest, error) { return compare(r.Updates) }
	p.deletes = func() (*pembav1.CompareAccessRequest, error) { return compare(onlyDeletes(r.Updates)) }
	if r.Deleted > 0 {
		p.question = humanize.Count(r.Deleted, "tuple") + " would be deleted"
	}
	return p, nil
}

func (t *tupleReplacement) noteUsersets(usersets []string) {
	if len(usersets) > 0 && !slices.Equal(usersets, t.usersets) {
		t.app.Note("note: the tuples of %s remain; --everywhere selects an object's usersets too", strings.Join(usersets, ", "))
	}
	t.usersets = usersets
}

func (t *tupleReplacement) write(ctx context.Context, digest string, w *written) (err error) {
	t.request.DryRun = false
	t.request.ExpectedDigest = digest
	t.result, err = t.client.Stores.ReplaceTuples(ctx, t.request)
	w.add(t.result.GetRevision())
	return err
}

func (t *tupleReplacement) finish(ctx context.Context, w *written) error {
	r := t.result
	t.noteUsersets(r.RemainingUsersets)
	token := r.ReplacedAt.GetToken()
	result := replacedJSON{
		Revision: t.client.Number(ctx, token), Token: token, Transactions: len(w.revisions),
		Added: r.Added, Changed: r.Changed, Deleted: r.Deleted, Unchanged: r.Unchanged, Warning: *w.gains,
		RemainingUsersets: r.RemainingUsersets, KeptBans: keptBansData(r.KeptBans),
	}
	result.KeptBans.note(t.app)
	return result.print(t.app)
}

// storeObjectDelete is "delete-object --store".
type storeObjectDelete struct {
	*tupleReplacement
	object string
}

func deleteStoreObject(ctx context.Context, a *cli.App, flags *changeFlags, in storeFlag, object string) error {
	return a.WithClient(ctx, func(cl *cli.Client) error {
		id, err := in.id(ctx, cl)
		if err != nil {
			return err
		}
		run := &changeRun{app: a, client: cl, flags: flags, name: "delete", done: "deleted"}
		r := &pembav1.ReplaceTuplesRequest{Filters: []*pembav1.TupleFilter{{Everywhere: &object}}, AllowEmpty: true}
		return run.run(ctx, storeObjectDelete{newTupleReplacement(run, id, r), object})
	})
}

// plan compares access by filters, which works at any size.
func (d storeObjectDelete) plan(ctx context.Context) (*proposal, error) {
	p, err := d.tupleReplacement.plan(ctx)
	if err != nil {
		return nil, err
	}
	typeName, id, _ := strings.Cut(d.object, ":")
	write := &pembav1.ProposedWrite{Deletes: objectFilters(typeName, id)}
	p.access = func() (*pembav1.CompareAccessRequest, error) { return comparedWrite(p.plan, write), nil }
	p.deletes = nil
	p.question = fmt.Sprintf("%s will lose %s, as object, as user and in its usersets", d.object, humanize.Count(p.plan.Deleted, "tuple"))
	return p, nil
}

func (d storeObjectDelete) finish(ctx context.Context, w *written) error {
	revision := d.client.Number(ctx, d.result.ReplacedAt.GetToken())
	return printDeleted(d.app, deletedJSON{Revision: revision, Deleted: int64(d.result.Deleted), KeptBans: keptBansData(d.result.KeptBans)}, w)
}
