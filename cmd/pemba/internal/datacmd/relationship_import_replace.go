package datacmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/idprefix"
	"github.com/pemba-authz/pemba/internal/plural"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/store"
)

// replaceFlags are --replace and the flags that require it.
type replaceFlags struct {
	filters                      []string
	digest                       string
	yes, allowEmpty, failOnDrift bool
}

func (f *replaceFlags) declare(c *cobra.Command) {
	c.Flags().StringArrayVar(&f.filters, "replace", nil, "make the relationships that match this filter, such as group#member, equal to the file (repeatable)")
	c.Flags().BoolVar(&f.yes, "yes", false, "with --replace, delete without confirmation")
	c.Flags().StringVar(&f.digest, "confirm", "", "with --replace, write only the difference with this digest, which --dry-run prints")
	c.Flags().BoolVar(&f.allowEmpty, "allow-empty", false, "with --replace, accept a file without relationships, which deletes all matches")
	c.Flags().BoolVar(&f.failOnDrift, "fail-on-drift", false, "with --replace and --dry-run, exit with 3 if any relationship differs")
	c.MarkFlagsMutuallyExclusive("yes", "confirm")
	c.MarkFlagsMutuallyExclusive("replace", "create")
	c.MarkFlagsMutuallyExclusive("replace", "resume")
}

func (f *replaceFlags) validate(c *cobra.Command, dryRun bool) error {
	for _, name := range []string{"yes", "confirm", "allow-empty", "fail-on-drift"} {
		if c.Flags().Changed(name) && len(f.filters) == 0 {
			return cli.Usagef("--%s requires --replace: nothing was written", name)
		}
	}
	if f.failOnDrift && !dryRun {
		return cli.Usagef("--fail-on-drift requires --dry-run: nothing was written")
	}
	return nil
}

// shownUpdates is how many updates of a difference are printed.
const shownUpdates = 20

// replacement is one run of import --replace.
type replacement struct {
	app     *cli.App
	client  *cli.Client
	schema  *schema.Schema
	input   *savedInput
	options *pembav1.ReplaceOptions
	filters []store.Filter // with both spellings of an id prefix

	listed       []*v1.RelationshipUpdate // by the latest call
	revisions    revisionList
	written      replacedJSON
	bar          *cli.Progress
	barIsWriting bool
}

func replaceFrom(ctx context.Context, a *cli.App, name string, f ImportFlags, flags replaceFlags) (err error) {
	r := &replacement{app: a, options: &pembav1.ReplaceOptions{
		AllowEmpty: flags.allowEmpty, AllowDeletes: flags.yes, ExpectedDigest: flags.digest,
		BatchSize: uint32(min(f.batch, 1<<30)), ListLimit: maxDryImport + 1,
	}}
	for _, text := range flags.filters {
		parsed, err := parseFilter(text)
		if err := cmp.Or(err, checkPrefix(text)); err != nil {
			return fmt.Errorf("--replace %w", err)
		}
		r.options.Filters = append(r.options.Filters, parsed.RelationshipFilter)
		for _, spelling := range spellings(parsed.RelationshipFilter, false) {
			r.filters = append(r.filters, matcherOf(spelling))
		}
	}
	r.input, err = saveInput(ctx, a, name)
	if err != nil {
		return err
	}
	defer r.input.close()
	return a.WithClient(ctx, func(cl *cli.Client) error {
		r.client = cl
		if err := r.readSchema(ctx); err != nil {
			return err
		}
		if f.dry.enabled {
			return r.preview(ctx, &f.dry, flags.failOnDrift)
		}
		return r.write(ctx)
	})
}

// matcherOf lets the command name the line that no filter matches, which the server cannot.
func matcherOf(f *v1.RelationshipFilter) store.Filter {
	m := store.Filter{ResourceType: f.ResourceType, ResourceID: f.OptionalResourceId, ResourceIDPrefix: f.OptionalResourceIdPrefix, Relation: f.OptionalRelation}
	if s := f.OptionalSubjectFilter; s != nil {
		m.Subject = &store.SubjectFilter{Type: s.SubjectType, ID: s.OptionalSubjectId}
		if s.OptionalRelation != nil {
			m.Subject.Relation = &s.OptionalRelation.Relation
		}
	}
	return m
}

func (r *replacement) readSchema(ctx context.Context) error {
	for _, f := range r.options.Filters {
		if err := checkMatchable(ctx, r.client, "", "", f, "@"); err != nil {
			return fmt.Errorf("--replace: %w", err)
		}
	}
	return whileOverloaded(ctx, func() (err error) {
		r.schema, err = r.client.Schema(ctx)
		return err
	})
}

func (r *replacement) check(line engine.Relationship) error {
	if !slices.ContainsFunc(r.filters, func(f store.Filter) bool { return f.Matches(&line) }) {
		return fmt.Errorf("%s matches no filter of --replace: remove it, or add a filter for it", line.Key())
	}
	return engine.Validate(r.schema, line)
}

func (r *replacement) relationships(yield func(engine.Relationship, error) bool) {
	empty := true
	for line, err := range r.input.relationships(func() (*schema.Schema, error) { return r.schema, nil }, r.check) {
		empty = false
		if !yield(line, err) {
			return
		}
	}
	if empty && !r.options.AllowEmpty {
		yield(engine.Relationship{}, cli.Refusedf("%s is empty, which would delete every match: pass --allow-empty if that is intended", cli.DisplayName(r.input.name)))
	}
}

// call sends the whole input. Its result is that of cli.Client.Replace.
func (r *replacement) call(ctx context.Context, dryRun bool) (last *pembav1.ReplaceResponse, err error) {
	ctx = metadata.AppendToOutgoingContext(ctx, idprefix.EncodedHeader, "true")
	err = whileOverloaded(ctx, func() (err error) {
		r.listed = nil
		last, err = r.client.Replace(ctx, cli.ReplaceCall{Options: r.options, DryRun: dryRun, Input: r.relationships, Response: r.observe})
		r.bar.Finish()
		r.bar = nil
		r.barIsWriting = false
		r.written.add(last)
		return err
	})
	if cli.IsCode(err, codes.Unimplemented) {
		return nil, cli.Refusedf("--replace requires a server of version 0.6.0 or newer")
	}
	return last, err
}

func (r *replacement) observe(m *pembav1.ReplaceResponse) {
	r.listed = append(r.listed, m.Updates...)
	r.revisions.add(m.Revision)
	done := totalOf(m.Written)
	total := max(totalOf(m.Difference), done)
	switch {
	case m.Token != nil:
	case total == 0:
		if r.bar == nil {
			r.bar = r.app.Progress(-1, "comparing")
		}
		r.bar.Set(int64(m.Compared), -1)
	case r.barIsWriting:
		r.bar.Set(done, total)
	default:
		r.bar.Finish()
		r.bar = r.app.Progress(total, "writing")
		r.barIsWriting = true
	}
}

func totalOf(c *pembav1.ReplaceCounts) int64 {
	return int64(c.GetAdded() + c.GetChanged() + c.GetDeleted())
}

// write holds no stream open while a person decides. The digest binds the second call to the first.
func (r *replacement) write(ctx context.Context) error {
	last, err := r.call(ctx, false)
	for err == nil && last.NeedsConfirmation {
		if err := r.confirm(last); err != nil {
			r.revisions.noteUndo(r.app, "replacement", nil) // a concurrent write may have added the deletes halfway
			r.app.NoteSuspension(ctx, r.client)
			return err
		}
		r.options.ExpectedDigest = last.Digest
		last, err = r.call(ctx, false)
	}
	r.revisions.noteUndo(r.app, "replacement", err)
	if err != nil {
		r.app.NoteSuspension(ctx, r.client)
		if r.written.Transactions > 0 || last != nil && (cli.OutcomeUnknown(err) || errors.Is(err, io.ErrUnexpectedEOF)) {
			return fmt.Errorf("stopped after at least %s: %w (to continue, repeat the command)", plural.Count(r.written.Transactions, "transaction"), err)
		}
		return fmt.Errorf("nothing was written: %w", err)
	}
	r.written.Token = last.Token.GetToken()
	r.written.Revision = r.client.Number(ctx, r.written.Token)
	r.written.Unchanged = last.Unchanged
	if err := r.written.print(r.app); err != nil {
		return err
	}
	return r.app.CheckChange(ctx, r.client, cli.Change{Large: r.written.Transactions > 1, Writes: func(resourceType, relation string) bool {
		return slices.ContainsFunc(r.filters, func(f store.Filter) bool {
			return cmp.Or(f.ResourceType, resourceType) == resourceType && cmp.Or(f.Relation, relation) == relation
		})
	}})
}

func (r *replacement) confirm(plan *pembav1.ReplaceResponse) error {
	r.showDifference(plan)
	what := plural.Count(int(plan.Difference.GetDeleted()), "relationship") + " would be deleted"
	if cli.IsTerminal(r.app.Stdin) && cli.IsTerminal(r.app.Stderr) {
		return askToDelete(r.app, what)
	}
	return cli.Usagef("%s: confirm with --confirm %s or --yes", what, plan.Digest)
}

// showDifference prints deletes first, because they are what is confirmed.
func (r *replacement) showDifference(plan *pembav1.ReplaceResponse) {
	signs := map[v1.RelationshipUpdate_Operation]string{
		v1.RelationshipUpdate_OPERATION_CREATE: "+", v1.RelationshipUpdate_OPERATION_TOUCH: "~", v1.RelationshipUpdate_OPERATION_DELETE: "-",
	}
	slices.SortStableFunc(r.listed, func(a, b *v1.RelationshipUpdate) int { return cmp.Compare(b.Operation, a.Operation) })
	for _, u := range r.listed[:min(len(r.listed), shownUpdates)] {
		r.app.Note("%s %s", signs[u.Operation], cli.RelationshipFrom(u.Relationship))
	}
	if len(r.listed) > shownUpdates {
		r.app.Note("only %d updates are shown", shownUpdates)
	}
	d := plan.Difference
	r.app.Note("%d to add, %d to change, %d to delete, %d unchanged; digest %s", d.GetAdded(), d.GetChanged(), d.GetDeleted(), plan.Unchanged, plan.Digest)
}

func (r *replacement) preview(ctx context.Context, dry *dryRun, failOnDrift bool) error {
	plan, err := r.call(ctx, true)
	if err != nil {
		return err
	}
	r.showDifference(plan)
	err = r.compareAccess(ctx, dry, plan)
	if failOnDrift && totalOf(plan.Difference) > 0 {
		return &cli.CodedError{Code: cli.ExitNegative, Err: errors.Join(err, fmt.Errorf("the stored relationships differ from %s", cli.DisplayName(r.input.name)))}
	}
	return err
}

func (r *replacement) compareAccess(ctx context.Context, dry *dryRun, plan *pembav1.ReplaceResponse) error {
	if len(r.listed) > maxDryImport {
		return cli.Refusedf("--dry-run compares access for at most %d updates: narrow the filters, or replace in a restored copy and run pemba access diff there", maxDryImport)
	}
	for _, u := range r.listed {
		if u.Operation == v1.RelationshipUpdate_OPERATION_CREATE { // an expired version may be stored
			u.Operation = v1.RelationshipUpdate_OPERATION_TOUCH
		}
	}
	write := &pembav1.ProposedWrite{Updates: r.listed, Import: &pembav1.ProposedImport{BatchSize: r.options.BatchSize}}
	_, err := dry.run(ctx, r.app, r.client, &pembav1.CompareAccessRequest{
		Consistency: cli.ConsistencyAt(plan.Token.GetToken()), After: &pembav1.CompareAccessRequest_Write{Write: write},
	})
	if cli.TooLarge(err) {
		return fmt.Errorf("--dry-run sends the whole difference in one request: %w", err)
	}
	if err == nil {
		r.app.Note("dry run: nothing was written")
	}
	return err
}

// replacedJSON is the result of a replacement.
type replacedJSON struct {
	Revision     string `json:"revision"`
	Token        string `json:"token"`
	Transactions int    `json:"transactions"`
	Added        uint64 `json:"added"`
	Changed      uint64 `json:"changed"`
	Deleted      uint64 `json:"deleted"`
	Unchanged    uint64 `json:"unchanged"`
}

func (d *replacedJSON) add(last *pembav1.ReplaceResponse) {
	d.Transactions += int(last.GetTransactions())
	d.Added += last.GetWritten().GetAdded()
	d.Changed += last.GetWritten().GetChanged()
	d.Deleted += last.GetWritten().GetDeleted()
}

func (d *replacedJSON) print(a *cli.App) error {
	return a.One([]string{"revision", "token", "transactions", "added", "changed", "deleted", "unchanged"}, cli.Item{
		Text:  fmt.Sprintf("revision %s: %d added, %d changed, %d deleted, %d unchanged", d.Revision, d.Added, d.Changed, d.Deleted, d.Unchanged),
		Cells: []string{d.Revision, d.Token, fmt.Sprint(d.Transactions), fmt.Sprint(d.Added), fmt.Sprint(d.Changed), fmt.Sprint(d.Deleted), fmt.Sprint(d.Unchanged)},
		Value: d,
	})
}
