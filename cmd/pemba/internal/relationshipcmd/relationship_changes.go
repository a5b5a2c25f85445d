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
	changeKinds = "created, replaced, deleted, schema or expired"
	changesPage = 1_000

	examinedStores = 20 // each costs a call
)

func relationshipChangesCommand(a *cli.App) *cobra.Command {
	var from, to, kind, match string
	var limit uint32
	var store storeFlag
	var within withinFlags
	req := &pembav1.ListChangesRequest{}
	c := &cobra.Command{
		Use:   "changes",
		Short: "List recent revisions with their time, actor and counts",
		Long: `Lists the retained revisions, newest first. With --filter or --within, counts and examples cover
only matching relationships. To revert a revision, use "pemba relationship undo".`,
		Example: "  pemba relationship changes --from 1h --kind deleted\n  pemba relationship changes --actor shop --filter group:eng --examples 10",
		Args:    cli.ExactArgs(0, "no arguments; select relationships with --filter"),
		RunE: func(c *cobra.Command, _ []string) (err error) {
			req.Kind = pembav1.ListChangesRequest_Kind(pembav1.ListChangesRequest_Kind_value["KIND_"+strings.ToUpper(kind)])
			if kind != "" && req.Kind == 0 {
				return cli.Usagef("--kind %q: specify %s", kind, changeKinds)
			}
			if req.Filter, err = store.filter(match); err != nil {
				return err
			}
			within.in = store
			if req.Within, err = within.cascade(); err != nil {
				return err
			}
			ctx := c.Context()
			return a.WithClient(ctx, func(cl *cli.Client) error {
				if req.StoreId, err = store.id(ctx, cl); err != nil {
					return err
				}
				if req.FromRevision, req.Since, err = changesBound(ctx, cl, "--from", from); err != nil {
					return err
				}
				if req.ToRevision, req.Until, err = changesBound(ctx, cl, "--to", to); err != nil {
					return err
				}
				return listChanges(ctx, a, cl, req, limit)
			})
		},
	}
	c.Flags().StringVar(&from, "from", "", "oldest revision to list: "+cli.RevisionForms)
	c.Flags().StringVar(&to, "to", "", "newest revision to list, in the same forms")
	c.Flags().StringVar(&req.Actor, "actor", "", "list only the revisions by this key or person, or on their behalf")
	c.Flags().StringVar(&match, "filter", "", "list only changes to matching relationships, such as document:plan or @user:ana")
	c.Flags().StringVar(&kind, "kind", "", "list only revisions with this kind of change: "+changeKinds)
	c.Flags().Uint32Var(&limit, "limit", 50, "maximum number of revisions; 0 for all")
	c.Flags().Uint32Var(&req.Examples, "examples", 3, "relationships to show per revision, at most 1000")
	store.declare(c)
	within.declareForReview(c)
	return c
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

func listChanges(ctx context.Context, a *cli.App, cl *cli.Client, req *pembav1.ListChangesRequest, limit uint32) error {
	ctx = withEncodedIDs(ctx, req.Filter, req.StoreId != "")
	out := a.List("revision", "time", "actor", "created", "replaced", "deleted", "other", "on_behalf_of", "reason")
	for {
		req.Limit = changesPage
		if limit > 0 {
			req.Limit = min(changesPage, limit-uint32(out.Items))
		}
		var header metadata.MD
		page, err := cl.Changes.ListChanges(ctx, req, grpc.Header(&header))
		if err := cmp.Or(err, confirmedEncodedIDs(ctx, header)); err != nil {
			return errors.Join(err, out.Close())
		}
		if req.Within != nil && !page.Within {
			return errWithinIgnored
		}
		for _, r := range page.GetChanges() {
			if err := out.Add(revisionItem(r)); err != nil {
				return err
			}
		}
		req.ToRevision = page.GetNextRevision()
		if req.ToRevision != 0 && (limit == 0 || out.Items < int(limit)) {
			continue
		}
		if out.Items == 0 {
			if err := checkMatchable(ctx, cl, req.StoreId, "", req.Filter, "@"); err != nil {
				return err
			}
		}
		err = out.Close()
		if out.Items == 0 {
			a.Note("no retained revision matches")
		}
		if req.StoreId == "" {
			noteOmittedStore(ctx, a, cl, req.Filter.GetOptionalSubjectFilter().GetSubjectType())
		}
		if req.ToRevision != 0 {
			a.Note("stopped at --limit %d; continue with --to %d", limit, req.ToRevision)
		} else if page.GetRetainedFrom() > 0 {
			a.Note("changes up to revision %d (%s) are no longer retained", page.GetRetainedFrom(), timeparse.Format(page.GetRetainedSince().AsTime()))
		}
		return err
	}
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
			cli.TextCell(d.OnBehalfOf), cli.TextCell(d.Reason),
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
