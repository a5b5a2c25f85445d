package relationshipcmd

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/querycmd"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func accessListCommand(a *cli.App) *cobra.Command {
	var at, caveatContext string
	var store storeFlag
	var within withinFlags
	r := &pembav1.CompareAccessRequest{After: &pembav1.CompareAccessRequest_NoAccess{NoAccess: &pembav1.NoAccess{}}, Via: true}
	c := &cobra.Command{
		Use:   "list [--subject SUBJECT] [--resource RESOURCE] [--within TENANT]",
		Short: "List what a subject may do, or who may do what on a resource",
		Long: `Prints one row for each resource, permission and subject with access. "via" says whether it is
direct, or comes through a group, a parent or a wildcard. Without --subject, --resource and
--within, it lists all access.

Access is "allowed", "conditional" on caveat values that were not given, or "error" if the
check has no result. TYPE:* stands for every subject of the type except those that the row
names. -o csv is safe to open in a spreadsheet.

OpenFGA stores are not included: --store lists every relation of one store instead. For one
subject, a note names the stores that have tuples of it.

The exit code is 4 if the list is incomplete or has an error row.`,
		Example: "  pemba access list --subject user:ana\n  pemba access list --resource document:plan --at 2h -o csv\n  pemba access list --within org:acme --cascade document#org",
		Args:    cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if r.ModelId != "" && store == "" {
				return cli.Usagef("--model-id requires --store")
			}
			if r.Context, err = querycmd.ContextFlag("--caveat-context", caveatContext); err != nil {
				return err
			}
			within.in = store
			if r.Within, err = within.cascade(); err != nil {
				return err
			}
			return a.WithReader(c.Context(), func(cl *cli.Client) error {
				token, err := cl.Token(c.Context(), "--at", at)
				if err != nil {
					return err
				}
				if r.StoreId, err = store.id(c.Context(), cl); err != nil {
					return err
				}
				r.Consistency = cli.ConsistencyAt(token)
				return listAccess(c.Context(), a, cl, r)
			})
		},
	}
	f := c.Flags()
	f.StringVar(&r.Subject, "subject", "", "list only these subjects, as TYPE or TYPE:ID, with #RELATION for usersets")
	f.StringVar(&r.Resource, "resource", "", "list only these resources, as TYPE or TYPE:ID")
	f.StringArrayVar(&r.Permissions, "permission", nil, "list only this permission or relation, as TYPE#NAME, or the permissions of a pattern such as can_* (repeatable)")
	f.BoolVar(&r.AllRelations, "all-relations", false, "also list the relations that permissions use, such as roles, memberships and bans")
	c.MarkFlagsMutuallyExclusive("permission", "all-relations")
	f.StringVar(&at, "at", "", "list past access: "+cli.RevisionForms)
	f.StringVar(&caveatContext, "caveat-context", "", "values for caveats, as a JSON object")
	store.declare(c)
	f.StringVar(&r.ModelId, "model-id", "", "list access under this model of the store (default: the newest)")
	within.declareForReview(c)
	return c
}

func listAccess(ctx context.Context, a *cli.App, cl *cli.Client, r *pembav1.CompareAccessRequest) error {
	o := &accessRun{app: a, client: cl, request: r}
	o.list = a.List("resource", "permission", "subject", "access", "missing_context", "exceptions", "reason", "via")
	unanswered := 0
	o.item = func(_ *accessResult, d *pembav1.AccessDifference) cli.Item {
		if d.Kind == pembav1.AccessDifference_KIND_UNSURE {
			unanswered++
		}
		return accessItem(d)
	}
	err := o.compareAll(ctx)
	if err != nil {
		return err
	}
	if err := o.list.Close(); err != nil {
		return err
	}
	summary := o.results[0].total
	if summary.Coverage.GetScoped() {
		a.Note("not listed: resources and subjects outside the types of this key")
	}
	if o.unlistedStores != "" {
		noteUnlistedStores(a, r.Subject, o.unlistedStores)
	}
	if models := summary.Coverage.GetOmittedModelIds(); len(models) > 0 {
		a.Note("not listed: access under the store's earlier models, which an application may still use; list each with --model-id: %s", firstOf(models, len(models)))
	}
	rows := humanize.Count(o.list.Items, "row")
	if !o.complete() {
		return cli.Refusedf("the list is incomplete after %s: %s", rows, cmp.Or(o.limit(), "the server gave no reason"))
	}
	a.Note("%s at revision %d, as of %s", rows, summary.BeforeRevision, timeparse.Format(summary.Coverage.GetBeforeTime().AsTime()))
	if o.list.Items == 0 && r.Subject != "" && !strings.Contains(r.Subject, "#") {
		a.Note("for the access of a group's members, specify their relation, as in --subject group:staff#member")
	}
	if unanswered > 0 {
		return cli.Refusedf(`the list is incomplete: access is unknown in %s, marked "error"`, humanize.Count(unanswered, "row"))
	}
	return nil
}

type accessJSON struct {
	Resource       string   `json:"resource"`
	Permission     string   `json:"permission"`
	Subject        string   `json:"subject"`
	Access         string   `json:"access"`
	MissingContext []string `json:"missing_context,omitempty"`
	Exceptions     []string `json:"exceptions,omitempty"`
	Reason         string   `json:"reason,omitempty"`
	Via            string   `json:"via,omitempty"`
}

// accessItem returns a row of the list.
func accessItem(d *pembav1.AccessDifference) cli.Item {
	j := differenceData(d)
	access := j.Before
	if len(d.MissingContext) > 0 {
		access += " on " + strings.Join(d.MissingContext, ", ")
	}
	except := ""
	if len(j.Exceptions) > 0 {
		except = "except " + strings.Join(j.Exceptions, ", ")
	}
	via := ""
	if d.Via != "" {
		via = "via " + d.Via
	}
	// A reason can quote stored context, and some spreadsheets also end a cell at these characters.
	reason := strings.NewReplacer(";", " ", "\t", " ", "\r", " ", "\n", " ").Replace(j.Reason)
	cells := []string{j.Resource, j.Permission, j.Subject, j.Before, strings.Join(d.MissingContext, " "), strings.Join(j.Exceptions, " "), reason, d.Via}
	return cli.Item{
		Text:  cli.Words(j.Resource, j.Permission, j.Subject, access, except, reason, via),
		Cells: cells,
		Value: accessJSON{j.Resource, j.Permission, j.Subject, j.Before, d.MissingContext, j.Exceptions, j.Reason, d.Via},
	}
}
