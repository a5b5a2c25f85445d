package relationshipcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	changesPage = 1_000 // revisions, and examples of one

	examinedStores = 20 // each costs a call
)

func relationshipChangesCommand(a *cli.App) *cobra.Command {
	l := &changeList{
		kinds:   []string{"created", "replaced", "deleted", "schema", "expired", "all"},
		columns: []string{"revision", "time", "actor", "created", "replaced", "deleted", "other", "on_behalf_of", "reason"},
		limit:   50,
	}
	l.print = func(_ context.Context, r *pembav1.RevisionChanges) error { return l.out.Add(revisionItem(r)) }
	c := l.command(a, &cobra.Command{
		Use:   "changes",
		Short: "List recent revisions with their time, actor and counts",
		Long: `Lists the retained revisions, newest first. With a filter, as in "pemba relationship read", or
--within, counts and examples cover only matching relationships. "pemba relationship history"
lists each of them. To revert a revision, use "pemba relationship undo".`,
		Example: "  pemba relationship changes --from 1h --kind deleted\n  pemba relationship changes --actor shop --filter group:eng --examples 10",
	})
	c.Flags().Uint32Var(&l.request.Examples, "examples", 3, "relationships to show per revision, at most 1000")
	return c
}

// changeList is a run of changes or history, which differ only in how they print a revision.
type changeList struct {
	kinds   []string // that --kind accepts
	columns []string
	print   func(context.Context, *pembav1.RevisionChanges) error

	from, to, kind, filter string
	limit                  uint32
	within                 withinFlags
	request                pembav1.ListChangesRequest

	client *cli.Client
	out    *cli.Printer

	unlistedStores string // those that have tuples of the filter's subject
}

// command completes a command with its arguments and flags. The fields have the defaults.
func (l *changeList) command(a *cli.App, c *cobra.Command) *cobra.Command {
	c.Use += " [" + filterArgs + "]"
	c.Args = cli.RangeArgs(0, 3, filterArgs)
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := l.parse(args); err != nil {
			return err
		}
		return a.WithClient(c.Context(), func(cl *cli.Client) error {
			l.client = cl
			if err := l.resolve(c.Context()); err != nil {
				return err
			}
			return l.list(c.Context(), a)
		})
	}
	c.Flags().StringVar(&l.from, "from", "", "oldest revision to list: "+cli.RevisionForms)
	c.Flags().StringVar(&l.to, "to", "", "newest revision to list, in the same forms")
	c.Flags().StringVar(&l.request.Actor, "actor", "", "list only the revisions by this key or person, or on their behalf")
	c.Flags().StringVar(&l.filter, "filter", "", "list only changes to matching relationships, such as document:plan or @user:ana")
	c.Flags().StringVar(&l.kind, "kind", l.kind, "list only this kind of change: "+strings.Join(l.kinds, ", "))
	c.Flags().Uint32Var(&l.limit, "limit", l.limit, "maximum number of revisions; 0 for all")
	l.within.in.declare(c)
	l.within.declareForReview(c)
	return c
}

// parse fills in the parts of the request that need no server.
func (l *changeList) parse(args []string) (err error) {
	if l.kind != "" && !slices.Contains(l.kinds, strings.ToLower(l.kind)) {
		return cli.Usagef("--kind %q: specify one of %s", l.kind, strings.Join(l.kinds, ", "))
	}
	l.request.Kind = pembav1.ListChangesRequest_Kind(pembav1.ListChangesRequest_Kind_value["KIND_"+strings.ToUpper(l.kind)])
	if l.filter != "" {
		if len(args) > 0 {
			return cli.Usagef("the filter is given twice: as an argument and as --filter")
		}
		args = []string{l.filter}
	}
	if len(args) > 0 {
		f, err := l.within.in.filterOf(args, "")
		if err != nil {
			return err
		}
		l.request.Filter = f.RelationshipFilter
	}
	l.request.Within, err = l.within.cascade()
	return err
}

// resolve fills in the store and the bounds.
func (l *changeList) resolve(ctx context.Context) (err error) {
	req := &l.request
	if req.StoreId, err = l.within.in.id(ctx, l.client); err != nil {
		return err
	}
	if req.FromRevision, req.Since, err = changesBound(ctx, l.client, "--from", l.from); err != nil {
		return err
	}
	req.ToRevision, req.Until, err = changesBound(ctx, l.client, "--to", l.to)
	return err
}

// changesBound does not resolve a time to a revision, which would be older than that time.
func changesBound(ctx context.Context, cl *cli.Client, flag, text string) (uint64, *timestamppb.Timestamp, error) {
	if m, err := timeparse.Parse(text); err == nil {
		if at, ok := m.At(time.Now()); ok {
			return 0, timestamppb.New(at), nil
		}
	}
	r, err := cl.Resolve(ctx, flag, text)
	return r.GetRevision(), nil, err
}

// page makes one call, and fails if the server has ignored a part of the selection.
func (l *changeList) page(ctx context.Context, req *pembav1.ListChangesRequest) (*pembav1.ListChangesResponse, error) {
	ctx = withEncodedIDs(ctx, req.Filter, req.StoreId != "")
	var header metadata.MD
	page, err := l.client.Changes.ListChanges(ctx, req, grpc.Header(&header))
	if err := cmp.Or(err, confirmedEncodedIDs(ctx, header)); err != nil {
		return nil, err
	}
	if req.Within != nil && !page.Within {
		return nil, errWithinIgnored
	}
	l.unlistedStores = cmp.Or(l.unlistedStores, remainingStores(header))
	return page, nil
}

func (l *changeList) list(ctx context.Context, a *cli.App) error {
	req := &l.request
	l.out = a.List(l.columns...)
	var listed uint32
	for {
		req.Limit = changesPage
		if l.limit > 0 {
			req.Limit = min(changesPage, l.limit-listed)
		}
		page, err := l.page(ctx, req)
		if errors.Is(err, errWithinIgnored) { // an empty list would look like a result
			return err
		} else if err != nil {
			return errors.Join(err, l.out.Close())
		}
		for _, r := range page.GetChanges() {
			if err := l.print(ctx, r); err != nil {
				return err
			}
			listed++
		}
		req.ToRevision = page.GetNextRevision()
		if req.ToRevision == 0 || (l.limit > 0 && listed >= l.limit) {
			return l.finish(ctx, a, page)
		}
	}
}

// finish ends the list, and says what it omits.
func (l *changeList) finish(ctx context.Context, a *cli.App, last *pembav1.ListChangesResponse) error {
	req := &l.request
	if l.out.Items == 0 {
		if err := checkMatchable(ctx, l.client, req.StoreId, "", req.Filter, "@"); err != nil {
			return err
		}
	}
	err := l.out.Close()
	if l.out.Items == 0 {
		a.Note("no retained revision matches")
	}
	subject := req.Filter.GetOptionalSubjectFilter()
	if l.unlistedStores != "" {
		noteUnlistedStores(a, subject.GetSubjectType()+":"+subject.GetOptionalSubjectId(), l.unlistedStores)
	} else if req.StoreId == "" { // a store may have had tuples of the subject earlier
		noteOmittedStore(ctx, a, l.client, subject.GetSubjectType())
	}
	if last.GetNextRevision() != 0 {
		a.Note("stopped at --limit %d; continue with --to %d", l.limit, last.GetNextRevision())
	} else if last.GetRetainedFrom() > 0 {
		a.Note("changes up to revision %d (%s) are no longer retained", last.GetRetainedFrom(), timeparse.Format(last.GetRetainedSince().AsTime()))
	}
	return err
}

// noteOmittedStore names a store that a filter with this subject type could match. Stores that cannot
// be read must not fail the command.
func noteOmittedStore(ctx context.Context, a *cli.App, cl *cli.Client, subjectType string) {
	if subjectType == "" {
		return
	}
	page, _ := cl.OpenFGA.ListStores(ctx, &fga.ListStoresRequest{PageSize: wrapperspb.Int32(examinedStores)})
	for _, s := range page.GetStores() {
		if slices.ContainsFunc(modelShapes(ctx, cl, s.Id), func(s shape) bool { return s.subjectType == subjectType }) {
			a.Note("note: the filter covers only the main schema, but the store %q also has the type %s; add --store %s", s.Name, subjectType, s.Id)
			return
		}
	}
	if page.GetContinuationToken() != "" {
		a.Note("note: the filter covers only the main schema; for a store, add --store")
	}
}

// changesJSON summarizes a revision.
type changesJSON struct {
	Revision    uint64          `json:"revision"`
	Time        string          `json:"time"`
	Actor       string          `json:"actor,omitempty"`
	Created     uint64          `json:"created"`
	Replaced    uint64          `json:"replaced"`
	Deleted     uint64          `json:"deleted"`
	Tuples      uint64          `json:"tuples,omitempty"`
	Documents   uint64          `json:"documents,omitempty"`
	Schema      bool            `json:"schema,omitempty"`
	Expiry      bool            `json:"expiry,omitempty"`
	Metadata    map[string]any  `json:"metadata,omitempty"`
	Examples    []operationJSON `json:"examples,omitempty"`
	UndoRefusal string          `json:"undo_refusal,omitempty"`
	attribution.Claim
}

type operationJSON struct {
	Operation    string              `json:"operation"` // create, touch or delete
	Relationship backup.Relationship `json:"relationship"`
}

func revisionItem(r *pembav1.RevisionChanges) cli.Item {
	d := changesJSON{
		Revision: r.Revision, Time: timeparse.Format(r.Time.AsTime()), Actor: r.Actor, Created: r.Created, Replaced: r.Replaced, Deleted: r.Deleted,
		Tuples: r.Tuples, Documents: r.Documents, Schema: r.Schema, Expiry: r.Expiry, Metadata: r.Metadata.AsMap(), UndoRefusal: r.UndoRefusal,
	}
	d.Claim = attribution.FromMetadata(d.Metadata)
	for _, u := range r.Examples {
		d.Examples = append(d.Examples, operationJSON{operationWord(u), backup.RelationshipData(cli.RelationshipFrom(u.Relationship))})
	}
	var counts, other phrases
	counts.count(d.Created, "created")
	counts.count(d.Replaced, "replaced")
	counts.count(d.Deleted, "deleted")
	other.add(d.Schema, "schema")
	other.add(d.Metadata["pemba-move"] != nil, "move")
	other.add(d.Expiry, "expired")
	other.add(d.Tuples > 0, humanize.Count(int64(d.Tuples), "tuple"))
	other.add(d.Documents > 0, humanize.Count(int64(d.Documents), "document"))
	undoes, _ := d.Metadata["undoes"].(string) // any writer can set it
	other.add(undoes != "" && strings.Trim(undoes, "0123456789.,") == "", "undoes "+undoes)
	return cli.Item{
		Text: cli.Words(fmt.Sprint(d.Revision), d.Time, cli.Author(d.Actor, d.Claim), append(counts, other...).String()) + updateLines(r.Examples, d.Created+d.Replaced+d.Deleted),
		Cells: []string{
			fmt.Sprint(d.Revision), d.Time, d.Actor, fmt.Sprint(d.Created), fmt.Sprint(d.Replaced), fmt.Sprint(d.Deleted), other.String(),
			cli.OneLine(d.OnBehalfOf), cli.OneLine(d.Reason),
		},
		Value: d,
	}
}

func operationWord(u *v1.RelationshipUpdate) string {
	return strings.ToLower(strings.TrimPrefix(u.GetOperation().String(), "OPERATION_"))
}

// updateLines returns the first of total updates, each after a line break.
func updateLines(updates []*v1.RelationshipUpdate, total uint64) string {
	var b strings.Builder
	for _, u := range updates {
		fmt.Fprintf(&b, "\n    %-6s %s", operationWord(u), cli.RelationshipFrom(u.GetRelationship()))
	}
	if n := uint64(len(updates)); n > 0 && n < total {
		fmt.Fprintf(&b, "\n    and %d more", total-n)
	}
	return b.String()
}

// phrases is a comma-separated list of the facts that apply.
type phrases []string

func (p *phrases) add(applies bool, text string) {
	if applies {
		*p = append(*p, text)
	}
}

func (p *phrases) count(n uint64, what string) { p.add(n > 0, fmt.Sprint(n, " ", what)) }

func (p phrases) String() string { return strings.Join(p, ", ") }
