package relationshipcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/querycmd"
	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// ComparisonHelp ends the help of the commands that compare access.
const ComparisonHelp = `It prints a summary, and what was and was not compared. -o json and yaml have the counts of every
permission; -o jsonl, csv and table list every difference. The exit code is 3 if --fail-on applies,
and 4 if a limit or an error ends the comparison. In the default format, a long comparison stops
once --fail-on applies.`

// comparisonFlags are the flags that comparison.flags declares, except --fail-on.
var comparisonFlags = []string{"permission", "resource", "subject", "all-relations", "model-id", "caveat-context"}

// comparison runs and prints a comparison of access.
type comparison struct {
	permissions                []string
	resource, subject, context string
	failOn                     failOn
	storeID                    string // "" for the main schema
	modelID                    string
	allRelations               bool
	decides                    func(*pembav1.AccessSummary) bool // see guard
	details                    planDetails                       // of a dry run
}

// CompareFunc compares the states that a request names, and prints the result. It returns an error
// if the comparison is incomplete or --fail-on applies.
type CompareFunc func(context.Context, *cli.App, *cli.Client, *pembav1.CompareAccessRequest) (*pembav1.AccessSummary, error)

// failOn is the value of --fail-on.
type failOn []string

func (f *failOn) String() string { return strings.Join(*f, ",") }
func (f *failOn) Type() string   { return "strings" }

// Set also refuses an empty value, so that an unset variable cannot disable a pipeline's guard.
func (f *failOn) Set(text string) error {
	for word := range strings.SplitSeq(text, ",") {
		word = strings.TrimSpace(word)
		if word != "gain" && word != "loss" {
			return errors.New("expected gain, loss or gain,loss")
		}
		*f = append(*f, word)
	}
	return nil
}

func (f failOn) applies(c *pembav1.AccessCount) bool {
	return (len(f) > 0 && c.Unsure > 0) || (slices.Contains(f, "gain") && c.Gained > 0) || (slices.Contains(f, "loss") && c.Lost > 0)
}

// flags includes --model-id if the command already has --store.
func (c *comparison) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringArrayVar(&c.permissions, "permission", nil, "compare only this permission or relation, as TYPE#NAME, or the permissions of a pattern such as can_* (repeatable)")
	f.StringVar(&c.resource, "resource", "", "compare only these resources, as TYPE or TYPE:ID")
	f.StringVar(&c.subject, "subject", "", "compare only these subjects, as TYPE or TYPE:ID, with #RELATION for usersets")
	f.BoolVar(&c.allRelations, "all-relations", false, "also compare direct checks of the relations that permissions use")
	cmd.MarkFlagsMutuallyExclusive("permission", "all-relations")
	if f.Lookup("store") != nil {
		f.StringVar(&c.modelID, "model-id", "", "compare only under this model of the store (default: the newest and earlier ones)")
	}
	f.StringVar(&c.context, "caveat-context", "", "values for caveats in the comparison, as a JSON object")
	f.Var(&c.failOn, "fail-on", "exit with 3 on a gain, a loss, or either (gain,loss); unsure differences count as both")
}

// hasDefaultExtent reports whether no flag changes what is compared.
func (c *comparison) hasDefaultExtent() bool {
	return len(c.permissions) == 0 && c.resource+c.subject+c.context+c.modelID == "" && !c.allRelations
}

// run compares the states that r names, and prints the result. It returns an error if the
// comparison is incomplete or --fail-on applies.
func (c *comparison) run(ctx context.Context, a *cli.App, cl *cli.Client, r *pembav1.CompareAccessRequest) (_ *pembav1.AccessSummary, err error) {
	if c.modelID != "" && c.storeID == "" {
		return nil, cli.Usagef("--model-id requires --store")
	}
	if r.Context, err = querycmd.ContextFlag("--caveat-context", c.context); err != nil {
		return nil, err
	}
	r.Permissions = c.permissions
	r.Resource = c.resource
	r.Subject = c.subject
	r.StoreId = c.storeID
	r.ModelId = c.modelID
	r.AllRelations = c.allRelations
	r.Usersets = true
	o := &accessRun{app: a, client: cl, request: r, details: c.details}
	switch a.Format {
	case "jsonl", "csv", "table":
		o.startList()
	case "auto":
		r.FoldExamples = true
		o.decides = c.decides
		if len(c.failOn) > 0 {
			o.decides = func(s *pembav1.AccessSummary) bool { return slices.ContainsFunc(s.GetPermissions(), c.failOn.applies) }
		}
	}
	if err := o.compareAll(ctx); err != nil {
		return nil, err
	}
	return o.results[0].total, cmp.Or(o.print(), c.outcome(o))
}

// outcome returns the error that sets the exit code. A limit takes precedence over --fail-on.
func (c *comparison) outcome(o *accessRun) error {
	if o.limit() != "" || (!o.complete() && !o.stopped) {
		return cli.Refusedf("the comparison is incomplete: %s", o.limit())
	}
	for n, r := range o.results {
		if i := slices.IndexFunc(r.total.Permissions, c.failOn.applies); i >= 0 {
			name := countedName(r.total.Permissions[i])
			if n > 0 {
				name += " in " + r.name()
			}
			return &cli.CodedError{Code: cli.ExitNegative, Err: fmt.Errorf("--fail-on %s applies to %s", &c.failOn, name)}
		}
	}
	return nil
}

// checkScope applies --fail-on gain to the types that a scoped key cannot compare, unless a flag
// selects other ones. For those types, the plan is the only evidence.
func (c *comparison) checkScope(plan *pembav1.ChangePlan, summary *pembav1.AccessSummary) error {
	allTypes := len(c.permissions) == 0 && c.resource == ""
	if slices.Contains(c.failOn, "gain") && allTypes && summary.GetCoverage().GetScoped() && plan.GetDeletesMayGrant() {
		return &cli.CodedError{Code: cli.ExitNegative, Err: errors.New("--fail-on gain applies, because the deletes may give access outside the scope of this key; a key that may read all types shows who gains")}
	}
	return nil
}

// guard is run for a comparison that precedes a write. It prints text to standard error, and
// may stop early, without an error, once decides accepts the counts so far, which can be nil.
func (c *comparison) guard(ctx context.Context, a *cli.App, cl *cli.Client, r *pembav1.CompareAccessRequest, decides func(*pembav1.AccessSummary) bool) (*pembav1.AccessSummary, error) {
	a = new(*a)
	a.Stdout = a.Stderr
	a.Format = "auto"
	c.decides = decides
	return c.run(ctx, a, cl, r)
}
