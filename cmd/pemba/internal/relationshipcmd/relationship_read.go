package relationshipcmd

import (
	"context"
	"errors"
	"io"
	"iter"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
)

func readCommand(a *cli.App) *cobra.Command {
	var at, subject string
	var limit int
	var within withinFlags
	c := &cobra.Command{
		Use:   "read " + filterArgs,
		Short: "Print stored relationships",
		Long: `Prints the stored relationships that match and have not expired. An ID that ends with %
matches every id with that prefix, and every encoded id whose text has it. --within reads only
those of one tenant, and then needs no filter.`,
		Example: "  pemba relationship read document:plan\n  pemba relationship read document viewer user:ana\n  pemba relationship read @user:ana\n" +
			"  pemba relationship read @user:ana --within tenant:acme --cascade document#tenant",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 && within.tenant != "" {
				return nil
			}
			return cli.RangeArgs(1, 3, filterArgs)(c, args)
		},
		RunE: func(c *cobra.Command, args []string) error {
			tenant, err := within.read()
			if err != nil {
				return err
			}
			if len(args) == 0 && subject != "" {
				args = []string{""}
			}
			var f filter
			if len(args) > 0 {
				f, err = within.in.filterOf(args, subject)
			}
			if err != nil {
				return err
			}
			return a.WithClientAt(c.Context(), at, func(cl *cli.Client, at string) error {
				storeID, err := within.in.id(c.Context(), cl)
				if err != nil {
					return err
				}
				return (&relationshipRead{app: a, client: cl, storeID: storeID, filter: f, tenant: tenant, limit: limit}).print(c.Context(), at)
			})
		},
		ValidArgsFunction: a.CompleteQuestion(cli.ObjectArg, cli.RelationArg, cli.SubjectArg),
	}
	cli.AtFlag(c, &at)
	c.Flags().IntVar(&limit, "limit", 0, "print at most this many (0: all)")
	c.Flags().StringVar(&subject, "subject-filter", "", "select by subject, as SUBJECT_TYPE[:ID[#RELATION]], without naming a relation")
	within.declare(c)
	within.in.declare(c)
	return c
}

// relationshipRead has a filter, a tenant, or both.
type relationshipRead struct {
	app    *cli.App
	client *cli.Client
	filter filter
	tenant *tenantRead
	limit  int

	storeID string // empty for the main schema
}

func (r *relationshipRead) print(ctx context.Context, at string) error {
	p := r.app.List(relationshipColumns...)
	for relationship, err := range r.relationships(ctx, at) {
		if err != nil {
			return err
		}
		if r.limit > 0 && p.Items == r.limit {
			r.app.Note("there are more than %d: --limit shows only the first", r.limit)
			break
		}
		if err := p.Add(relationshipItem(relationship)); err != nil {
			return err
		}
	}
	if p.Items == 0 && r.filter.RelationshipFilter != nil {
		if err := checkMatchable(ctx, r.client, r.storeID, at, r.filter.RelationshipFilter, "@"); err != nil {
			return err
		}
	}
	return p.Close()
}

func (r *relationshipRead) relationships(ctx context.Context, at string) iter.Seq2[engine.Relationship, error] {
	if r.tenant == nil && r.storeID != "" {
		return matchingTuples(ctx, r.client, r.storeID, r.filter.RelationshipFilter, at)
	}
	if r.tenant == nil {
		return matching(ctx, r.client, r.filter, at)
	}
	r.tenant.request.Filter = r.filter.RelationshipFilter
	return r.tenant.relationships(withEncodedIDs(ctx, r.filter.RelationshipFilter, false), r.client, r.storeID, at)
}

// matching gives the relationships that a filter selects, as long as it is asked
// for them.
func matching(ctx context.Context, c *cli.Client, f filter, at string) iter.Seq2[engine.Relationship, error] {
	return func(yield func(engine.Relationship, error) bool) {
		ctx, cancel := context.WithCancel(withEncodedIDs(ctx, f.RelationshipFilter, false))
		defer cancel()
		for _, spelling := range spellings(f.RelationshipFilter, false) {
			stream, err := c.Permissions.ReadRelationships(ctx, &v1.ReadRelationshipsRequest{
				Consistency: cli.ConsistencyAt(at), RelationshipFilter: spelling,
			})
			for err == nil {
				var r *v1.ReadRelationshipsResponse
				if r, err = stream.Recv(); err != nil {
					break
				}
				at = r.GetReadAt().GetToken()
				if !yield(cli.RelationshipFrom(r.GetRelationship()), nil) {
					return
				}
			}
			if !errors.Is(err, io.EOF) {
				yield(engine.Relationship{}, err)
				return
			}
			header, _ := stream.Header() // the call has succeeded
			if !ignoredEncodedIDs(ctx, header) {
				return // a read for each spelling is needed only if a proxy drops the header
			}
		}
	}
}
