package relationshipcmd

import (
	"context"
	"errors"
	"io"
	"iter"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// withinFlags select a tenant and the objects that belong to it.
type withinFlags struct {
	in      storeFlag // whose rules for names apply
	tenant  tenantFlag
	links   linkFlags
	ownOnly bool
}

// tenantFlag is --within. It refuses a second value, because --cascade beside it is repeatable.
type tenantFlag string

func (t *tenantFlag) String() string { return string(*t) }

func (*tenantFlag) Type() string { return "string" }

func (t *tenantFlag) Set(value string) error {
	if *t != "" {
		return errors.New("it takes one tenant; run the command once for each")
	}
	*t = tenantFlag(value)
	return nil
}

// declare adds the flags of a read to a command that has its RunE.
func (f *withinFlags) declare(c *cobra.Command) {
	c.Flags().Var(&f.tenant, "within", "only what deleting this tenant, `TYPE:ID`, with --cascade and --owns would remove")
	c.Flags().StringSliceVar(&f.links.parents, "cascade", nil, "with --within, the objects that belong to it through `TYPE#RELATION`; repeatable")
	c.Flags().StringSliceVar(&f.links.owns, "owns", nil, "with --within, the objects to which its objects point through `TYPE#RELATION`; repeatable")
	c.Flags().BoolVar(&f.ownOnly, "own-only", false, "with --within, leave out the relationships of other objects that refer to the tenant's")
	cli.AllowRemainingFlag(c, "with --within, succeed even if the tenant does not exist, or the flags miss some of its objects")
	offerCompleteCommand(c)
}

// cascade returns nil without --within.
func (f *withinFlags) cascade() (*pembav1.Cascade, error) {
	switch {
	case f.tenant == "" && (!f.links.isEmpty() || f.ownOnly):
		return nil, cli.Usagef("--cascade, --owns and --own-only need the tenant: add --within TYPE:ID")
	case f.tenant == "":
		return nil, nil
	}
	root, err := parseObjectIn(f.in, f.tenant.String())
	if err != nil {
		return nil, cli.Usagef("--within: %w", err)
	}
	return f.links.from(root), nil
}

// parseObjectIn applies OpenFGA's rules for names if there is a store.
func parseObjectIn(in storeFlag, text string) (engine.Object, error) {
	if in == "" {
		return engine.ParseObject(text)
	}
	return fgamodel.ParseObject(text)
}

// tenantRead is one call of ReadCascade, or of ReadTuplesCascade.
type tenantRead struct {
	request *pembav1.ReadCascadeRequest
	summary *pembav1.CascadeSummary // once all is read
}

// read returns nil without --within.
func (f *withinFlags) read() (*tenantRead, error) {
	cascade, err := f.cascade()
	if cascade == nil {
		return nil, err
	}
	return &tenantRead{request: &pembav1.ReadCascadeRequest{Cascade: cascade, OwnOnly: f.ownOnly}}, nil
}

func (t *tenantRead) relationships(ctx context.Context, cl *cli.Client, storeID, at string) iter.Seq2[engine.Relationship, error] {
	return func(yield func(engine.Relationship, error) bool) {
		err := t.each(ctx, cl, storeID, at, func(r *v1.Relationship) bool { return yield(cli.RelationshipFrom(r), nil) })
		if err != nil {
			yield(engine.Relationship{}, err)
		}
	}
}

// tuples is relationships in the form that a model validates.
func (t *tenantRead) tuples(ctx context.Context, cl *cli.Client, storeID, at string) iter.Seq2[*fga.TupleKey, error] {
	return func(yield func(*fga.TupleKey, error) bool) {
		err := t.each(ctx, cl, storeID, at, func(r *v1.Relationship) bool {
			names := cli.RelationshipFrom(r)
			key := &fga.TupleKey{Object: names.Resource.String(), Relation: names.Relation, User: names.Subject.String()}
			if c := r.OptionalCaveat; c != nil {
				key.Condition = &fga.RelationshipCondition{Name: c.CaveatName, Context: c.Context}
			}
			return yield(key, nil)
		})
		if err != nil {
			yield(nil, err)
		}
	}
}

// each returns nil once all is read, or when visit returns false.
func (t *tenantRead) each(ctx context.Context, cl *cli.Client, storeID, at string, visit func(*v1.Relationship) bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t.request.Consistency = cli.ConsistencyAt(at)
	stream, err := t.open(ctx, cl, storeID)
	for err == nil && t.summary == nil {
		var page *pembav1.ReadCascadeResponse
		page, err = stream.Recv()
		for _, r := range page.GetRelationships() {
			if !visit(r) {
				return nil
			}
		}
		t.summary = page.GetSummary()
	}
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (t *tenantRead) open(ctx context.Context, cl *cli.Client, storeID string) (grpc.ServerStreamingClient[pembav1.ReadCascadeResponse], error) {
	if storeID == "" {
		return cl.Transactions.ReadCascade(ctx, t.request)
	}
	return cl.Stores.ReadTuplesCascade(ctx, &pembav1.ReadTuplesCascadeRequest{StoreId: storeID, Read: t.request})
}

// noteDifferences says where a store with only these relationships would answer differently.
func (t *tenantRead) noteDifferences(a *cli.App) {
	if len(t.summary.Kept) > 0 {
		a.Note("not exported, because they also belong to another parent: %s, such as", objectCounts(t.summary.Kept))
	}
	for _, r := range t.summary.KeptBy {
		a.Note("  %s, whose %s is %s", cli.ObjectOf(r.GetResource()), r.Relation, cli.ObjectOf(r.GetSubject().GetObject()))
	}
	noteGroups(a, "these refer to groups or parents outside the tenant, whose grants and bans are not exported:", t.summary.Outbound)
	noteOwnership(a, t.summary.Ownership)
	if t.request.OwnOnly {
		noteGroups(a, "not exported, because their resources are outside the tenant:", t.summary.Inbound)
	} else {
		noteGroups(a, "these are exported without the other relationships of their resources, which a constraint may require; --own-only leaves them out:", t.summary.Inbound)
	}
	for _, g := range t.summary.Inbound {
		adviseCascade(a, t.request.Cascade, g.Relation, g.Examples)
	}
}
