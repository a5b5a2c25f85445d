package relationshipcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// replaceFlags are --replace and the flags that require it.
type replaceFlags struct {
	filters                 []string
	allowEmpty, failOnDrift bool
	inputComplete           bool
}

func (f *replaceFlags) declare(c *cobra.Command) {
	c.Flags().StringArrayVar(&f.filters, "replace", nil, "make the relationships that match this filter, such as group#member, equal to the file (repeatable)")
	c.Flags().BoolVar(&f.allowEmpty, "allow-empty", false, "with --replace, accept a file without relationships, which deletes all matches")
	c.Flags().BoolVar(&f.failOnDrift, "fail-on-drift", false, "with --replace and --dry-run, exit with 3 if any relationship differs")
	c.Flags().BoolVar(&f.inputComplete, "input-complete", false, "with --replace, let --yes delete although the input is a pipe, whose producer may have failed")
	c.MarkFlagsMutuallyExclusive("replace", "create")
	c.MarkFlagsMutuallyExclusive("replace", "resume")
}

func (f *replaceFlags) validate(c *cobra.Command, dryRun bool) error {
	for _, name := range []string{"yes", "allow-empty", "fail-on-drift", "input-complete"} {
		if c.Flags().Changed(name) && len(f.filters) == 0 {
			return cli.Usagef("--%s requires --replace: nothing was written", name)
		}
	}
	if f.failOnDrift && !dryRun {
		return cli.Usagef("--fail-on-drift requires --dry-run: nothing was written")
	}
	return nil
}

const replacementName = "replacement"

// replacement is import --replace.
type replacement struct {
	*changeRun
	flag        string // that has the filters
	rules       *inputRules
	input       *savedInput
	options     *pembav1.ReplaceOptions
	filters     []store.Filter // with both spellings of an id prefix
	failOnDrift bool
	asIs        bool
	mayBeCut    bool // the input is a pipe that nobody vouches for, so --yes confirms no delete

	// These are only for "openfga tuple replace".
	tuples     []engine.Relationship // the input, which it has read itself
	everywhere []engine.Object       // each has two of the last filters

	listed       []*v1.RelationshipUpdate // by the latest call
	unconfirmed  *pembav1.ReplaceResponse // the plan that the latest write did not carry out
	result       replacedJSON
	bar          *cli.Progress
	barIsWriting bool
}

// newReplacement parses the filters of a flag.
func newReplacement(a *cli.App, flag string, inStore bool, f *ImportFlags, flags replaceFlags) (*replacement, error) {
	run := &changeRun{app: a, flags: &f.change, name: replacementName, done: "written"}
	r := &replacement{changeRun: run, flag: flag, asIs: f.asIs, failOnDrift: flags.failOnDrift, options: &pembav1.ReplaceOptions{
		AllowEmpty: flags.allowEmpty, BatchSize: uint32(min(f.batch, 1<<30)), ListLimit: maxDryImport + 1, ListDeletes: true,
	}}
	for _, text := range flags.filters {
		parsed, err := parseReplaceFilter(text, inStore)
		if err := cmp.Or(err, checkPrefix(text)); err != nil {
			return nil, fmt.Errorf("%s %w", flag, err)
		}
		r.options.Filters = append(r.options.Filters, parsed)
		for _, spelling := range spellings(parsed, inStore) {
			r.filters = append(r.filters, matcherOf(spelling))
		}
	}
	return r, nil
}

// parseReplaceFilter follows OpenFGA's Read in a store, where team:ops does not select team:ops#member.
func parseReplaceFilter(text string, inStore bool) (*v1.RelationshipFilter, error) {
	if !inStore || text == "" {
		parsed, err := parseFilter(text)
		return parsed.RelationshipFilter, err
	}
	f, err := parseTupleFilter(text)
	if user := f.GetOptionalSubjectFilter(); user.GetOptionalSubjectId() != "" && user.OptionalRelation == nil {
		user.OptionalRelation = &v1.SubjectFilter_RelationFilter{}
	}
	return f, err
}

func replaceFrom(ctx context.Context, a *cli.App, in storeFlag, name string, f *ImportFlags, flags replaceFlags) error {
	r, err := newReplacement(a, "--replace", in != "", f, flags)
	if err != nil {
		return err
	}
	r.mayBeCut = !flags.inputComplete && isPipe(a, name)
	r.input, err = saveInput(ctx, a, name)
	if err != nil {
		return err
	}
	defer r.input.close()
	r.input.tuples = in != ""
	ctx = cli.AllowingGain(ctx) // even an empty file says what is to be, including its bans
	return f.change.withClient(ctx, a, in, func(cl *cli.Client) error { return r.replace(ctx, cl) })
}

func (r *replacement) replace(ctx context.Context, cl *cli.Client) error {
	r.client = cl
	r.options.AllowDeletes = r.flags.yes && !r.mayBeCut
	if err := r.readRules(ctx); err != nil {
		return err
	}
	if !r.asIs && r.tuples == nil {
		if err := r.input.inspect(ctx, r.rules.schema, r.checkValid); err != nil {
			return fmt.Errorf("nothing was written: %w", err)
		}
	}
	return r.run(ctx, r)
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

func (r *replacement) readRules(ctx context.Context) (err error) {
	named := r.options.Filters[:len(r.options.Filters)-2*len(r.everywhere)]
	for _, f := range named {
		if err := checkMatchable(ctx, r.client, r.flags.storeID, "", f, "@"); err != nil {
			return fmt.Errorf("%s: %w", r.flag, err)
		}
	}
	for _, o := range r.everywhere { // a type may be only an object, or only a user
		filters := objectFilters(o.Type, o.ID)
		asObject := checkMatchable(ctx, r.client, r.flags.storeID, "", filters[0], "@")
		if asObject != nil && checkMatchable(ctx, r.client, r.flags.storeID, "", filters[1], "@") != nil {
			return fmt.Errorf("--everywhere: %w", asObject)
		}
	}
	r.rules, err = readRules(ctx, r.client, r.flags.storeID)
	return err
}

func (r *replacement) check(line engine.Relationship) error {
	if r.asIs {
		return r.checkValid(line)
	}
	return cmp.Or(r.checkValid(line), refuseRoundedIDs(line))
}

func (r *replacement) checkValid(line engine.Relationship) error {
	if !slices.ContainsFunc(r.filters, func(f store.Filter) bool { return f.Matches(&line) }) {
		return fmt.Errorf("%s matches no filter of %s: remove it, or add a filter for it", line.Key(), r.flag)
	}
	return r.rules.check(line)
}

func (r *replacement) relationships(yield func(engine.Relationship, error) bool) {
	empty := true
	lines := r.input.relationships(r.rules.forValidationFile, r.check)
	if r.tuples != nil {
		lines = sound(r.tuples)
	}
	for line, err := range lines {
		empty = false
		if !yield(line, err) {
			return
		}
	}
	if empty && !r.options.AllowEmpty {
		yield(engine.Relationship{}, emptyReplacementError(r.input.name))
	}
}

func emptyReplacementError(input string) error {
	return cli.Refusedf("%s is empty, which would delete every match: pass --allow-empty if that is intended", cli.DisplayName(input))
}

// call sends the whole input, as a dry run if w is nil. Its result is that of cli.Client.Replace.
func (r *replacement) call(ctx context.Context, w *written) (last *pembav1.ReplaceResponse, err error) {
	observe := func(m *pembav1.ReplaceResponse) {
		r.observe(m)
		if w != nil {
			r.report(m, w)
		}
	}
	ctx = metadata.AppendToOutgoingContext(ctx, headers.EncodedIDs, "true")
	err = whileOverloaded(ctx, func() (err error) {
		r.listed = nil
		last, err = r.client.Replace(cli.InStore(ctx, r.flags.storeID), cli.ReplaceCall{Options: r.options, DryRun: w == nil, Input: r.relationships, Response: observe})
		r.bar.Finish()
		r.bar = nil
		r.barIsWriting = false
		r.result.add(last)
		return err
	})
	return last, err
}

func (r *replacement) observe(m *pembav1.ReplaceResponse) {
	r.listed = append(r.listed, m.Updates...)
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

// report takes each response of a write. The first plan that is carried out describes the change.
func (r *replacement) report(m *pembav1.ReplaceResponse, w *written) {
	if m.Plan != nil && w.before == nil && !m.NeedsConfirmation {
		w.planned(r.propose(m))
	}
	w.add(m.Revision)
}

func (r *replacement) identity() (string, error) {
	name, err := requestIdentity(replacementName, &pembav1.ReplaceOptions{Filters: r.options.Filters})
	if err != nil {
		return "", err
	}
	return inputIdentity(name, r.input)
}

func (r *replacement) plan(ctx context.Context) (*proposal, error) {
	last := r.unconfirmed
	r.unconfirmed = nil
	if last == nil {
		r.options.ExpectedDigest = "" // a dry run would be refused for that of an outdated plan
		var err error
		last, err = r.call(ctx, nil)
		if err != nil {
			return nil, err
		}
	}
	return r.propose(last), nil
}

func (r *replacement) propose(m *pembav1.ReplaceResponse) *proposal {
	if usersets := m.Plan.GetRemainingUsersets(); len(usersets) > 0 && !slices.Equal(usersets, r.result.RemainingUsersets) {
		r.app.Note("note: the tuples of %s remain; a filter selects a userset only by naming it", strings.Join(usersets, ", "))
	}
	r.result.RemainingUsersets = m.Plan.GetRemainingUsersets()
	listed := r.listed
	p := &proposal{plan: m.Plan}
	if n := p.plan.Deleted; n > 0 {
		p.question = humanize.Count(n, "relationship") + " would be deleted"
	}
	p.examine = func(context.Context) error { return r.refusePipedDeletes(p, r.mayBeCut) }
	p.access = func() (*pembav1.CompareAccessRequest, error) {
		if len(listed) > maxDryImport {
			return nil, errTooLargeToCompare
		}
		return r.compared(p.plan, listed), nil
	}
	p.deletes = func() (*pembav1.CompareAccessRequest, error) {
		deletes := onlyDeletes(listed)
		if uint64(len(deletes)) < p.plan.Deleted {
			return nil, errTooLargeToCompare
		}
		return r.compared(p.plan, deletes), nil
	}
	p.judge = func(_ *pembav1.AccessSummary, err error) error {
		if cli.TooLarge(err) {
			err = fmt.Errorf("--dry-run sends the whole difference in one request: %w", err)
		}
		if r.failOnDrift && !isEmpty(p.plan) {
			return driftError(r.input.name, err)
		}
		return err
	}
	return p
}

// driftError is the result of --fail-on-drift. err is that of the comparison, and may be nil.
func driftError(input string, err error) error {
	return &cli.CodedError{Code: cli.ExitNegative, Err: errors.Join(err, fmt.Errorf("the stored relationships differ from %s", cli.DisplayName(input)))}
}

var errTooLargeToCompare = cli.Refusedf("--dry-run and --fail-on compare access for at most %d updates: narrow the filters, or replace in a restored copy and run pemba access diff there", maxDryImport)

func onlyDeletes(updates []*v1.RelationshipUpdate) []*v1.RelationshipUpdate {
	return slices.DeleteFunc(slices.Clone(updates), func(u *v1.RelationshipUpdate) bool { return u.Operation != v1.RelationshipUpdate_OPERATION_DELETE })
}

func (r *replacement) compared(p *pembav1.ChangePlan, updates []*v1.RelationshipUpdate) *pembav1.CompareAccessRequest {
	write := &pembav1.ProposedWrite{Import: &pembav1.ProposedImport{BatchSize: r.options.BatchSize}}
	for _, u := range updates {
		if u.Operation == v1.RelationshipUpdate_OPERATION_CREATE { // an expired version may be stored
			u = &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: u.Relationship}
		}
		write.Updates = append(write.Updates, u)
	}
	return comparedWrite(p, write)
}

// write needs no plan first: without a digest or --yes, the server writes only a difference without deletes.
func (r *replacement) write(ctx context.Context, digest string, w *written) error {
	r.options.ExpectedDigest = digest
	last, err := r.call(ctx, w)
	if cli.Incomplete(err) {
		return err
	}
	if err != nil {
		r.noteSuspension(ctx)
		if r.result.Transactions > 0 || (last != nil && (cli.OutcomeUnknown(err) || errors.Is(err, io.ErrUnexpectedEOF))) {
			return fmt.Errorf("stopped after at least %s: %w (to continue, repeat the command)", humanize.Count(r.result.Transactions, "transaction"), err)
		}
		return fmt.Errorf("nothing was written: %w", err)
	}
	if last.NeedsConfirmation {
		if r.result.Transactions > 0 { // a concurrent write has added the deletes halfway
			r.noteSuspension(ctx)
		}
		r.unconfirmed = last
		return errUnconfirmed
	}
	r.result.Token = last.Token.GetToken()
	r.result.Unchanged = last.Unchanged
	r.result.KeptBans = keptBansData(last.Plan.GetKeptBans())
	return nil
}

func (r *replacement) finish(ctx context.Context, w *written) error {
	r.result.Revision = r.client.Number(ctx, r.result.Token)
	r.result.Warning = *w.gains
	r.result.KeptBans.note(r.app)
	if err := r.result.print(r.app); err != nil {
		return err
	}
	return r.checkChange(ctx, r.result.Transactions > 1, func(resourceType, relation string) bool {
		return slices.ContainsFunc(r.filters, func(f store.Filter) bool {
			return cmp.Or(f.ResourceType, resourceType) == resourceType && cmp.Or(f.Relation, relation) == relation
		})
	})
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
	Warning      string `json:"warning,omitempty"` // that its deletes give access

	RemainingUsersets []string      `json:"remaining_usersets,omitempty"`
	KeptBans          *keptBansJSON `json:"kept_bans,omitempty"` // in a store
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
