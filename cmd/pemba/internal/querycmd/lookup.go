package querycmd

import (
	"context"
	"errors"
	"io"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func LookupResourcesCommand(a *cli.App) *cobra.Command {
	var f lookupFlags
	var filters []string
	c := &cobra.Command{
		Use:     "lookup-resources TYPE PERMISSION SUBJECT",
		Short:   "List the resources on which a subject has a permission",
		Example: "  pemba lookup-resources document view user:ana --limit 10\n  pemba lookup-resources document view user:ana --where parent@folder:plans",
		Args:    cli.ExactArgs(3, "TYPE PERMISSION SUBJECT"),
		RunE: func(c *cobra.Command, args []string) error {
			subject, err := engine.ParseSubject(args[2])
			if err != nil {
				return cli.Usagef("%w", err)
			}
			values, err := f.values()
			if err != nil {
				return err
			}
			where, err := whereFlag(filters)
			if err != nil {
				return err
			}
			return lookup(c.Context(), a, &f, func(ctx context.Context, cl *cli.Client, at string, contextual []*v1.Relationship) (func() (lookupResult, error), error) {
				stream, err := relproto.LookupResources(ctx, cl.Conn, &v1.LookupResourcesRequest{
					Consistency: cli.ConsistencyAt(at), ResourceObjectType: args[0], Permission: args[1],
					Subject: relproto.Subject(subject), Context: values, OptionalCursor: f.from(),
				}, where, contextual)
				return func() (lookupResult, error) {
					r, err := stream.Recv()
					return lookupResult{
						id: r.GetResourceObjectId(), name: args[0] + ":" + r.GetResourceObjectId(),
						state: cli.FoundState(r.GetPermissionship()), missing: r.GetPartialCaveatInfo().GetMissingRequiredContext(),
						cursor: r.GetAfterResultCursor().GetToken(),
					}, err
				}, err
			})
		},
		ValidArgsFunction: a.CompleteQuestion(cli.TypeArg, cli.PermissionArg, cli.SubjectArg),
	}
	f.declare(c)
	c.Flags().StringArrayVar(&filters, "where", nil, "list only the resources on which an object has a relation or permission, such as parent@folder:plans; at most once")
	return c
}

// whereFlag returns nil without a filter. The flag is a list so that a second value cannot replace the first.
func whereFlag(values []string) (*pembav1.ResourceFilter, error) {
	if len(values) == 0 {
		return nil, nil
	}
	if len(values) > 1 {
		return nil, cli.Usagef("--where is specified %d times, but a lookup takes one filter", len(values))
	}
	f, err := engine.ParseResourceFilter(strings.TrimSpace(values[0]))
	if err != nil {
		return nil, cli.Usagef("--where %.200q: %w", values[0], err)
	}
	return &pembav1.ResourceFilter{Relation: f.Relation, Subject: relproto.Subject(f.Subject)}, nil
}

func LookupSubjectsCommand(a *cli.App) *cobra.Command {
	var f lookupFlags
	c := &cobra.Command{
		Use:     "lookup-subjects RESOURCE PERMISSION SUBJECT_TYPE[#RELATION]",
		Short:   "List the subjects that have a permission on a resource",
		Example: "  pemba lookup-subjects document:plan view user",
		Args:    cli.ExactArgs(3, "RESOURCE PERMISSION SUBJECT_TYPE[#RELATION]"),
		RunE: func(c *cobra.Command, args []string) error {
			resource, err := engine.ParseObject(args[0])
			if err != nil {
				return cli.Usagef("%w", err)
			}
			subjectType, relation, _ := strings.Cut(args[2], "#")
			values, err := f.values()
			if err != nil {
				return err
			}
			kind := engine.Subject{Object: engine.Object{Type: subjectType}, Relation: relation}
			return lookup(c.Context(), a, &f, func(ctx context.Context, cl *cli.Client, at string, contextual []*v1.Relationship) (func() (lookupResult, error), error) {
				stream, err := withContextual(cl, contextual).Permissions.LookupSubjects(ctx, &v1.LookupSubjectsRequest{
					Consistency: cli.ConsistencyAt(at), Resource: relproto.Object(resource), Permission: args[1],
					SubjectObjectType: subjectType, OptionalSubjectRelation: relation, Context: values, OptionalCursor: f.from(),
				})
				return func() (lookupResult, error) {
					r, err := stream.Recv()
					return foundSubject(kind, r), err
				}, err
			})
		},
		ValidArgsFunction: a.CompleteQuestion(cli.ObjectArg, cli.PermissionArg, cli.SubjectTypeArg),
	}
	f.declare(c)
	return c
}

// foundSubject names the results of a lookup; kind is a subject without an id.
func foundSubject(kind engine.Subject, r *v1.LookupSubjectsResponse) lookupResult {
	out := resolvedSubject(kind, r.GetSubject())
	out.cursor = r.GetAfterResultCursor().GetToken()
	for _, x := range r.GetExcludedSubjects() {
		excluded := resolvedSubject(kind, x)
		if excluded.state == engine.Yes { // left out in any case
			excluded.state = engine.No
		}
		out.excluded = append(out.excluded, excluded)
	}
	return out
}

func resolvedSubject(kind engine.Subject, s *v1.ResolvedSubject) lookupResult {
	kind.ID = s.GetSubjectObjectId()
	if kind.IsWildcard() {
		kind.Relation = ""
	}
	return lookupResult{
		id: kind.ID, name: kind.String(),
		state: cli.FoundState(s.GetPermissionship()), missing: s.GetPartialCaveatInfo().GetMissingRequiredContext(),
	}
}

// lookupResult is one thing a lookup found.
type lookupResult struct {
	id, name string
	state    engine.State
	missing  []string
	excluded []lookupResult // of a wildcard
	cursor   string         // goes on after it
}

func (r lookupResult) text() string {
	text := r.name
	if r.state == engine.Conditional {
		text += " (conditional: needs " + strings.Join(r.missing, ", ") + ")"
	}
	if len(r.excluded) > 0 {
		parts := make([]string, len(r.excluded))
		for i, x := range r.excluded {
			parts[i] = x.text()
		}
		text += " except " + strings.Join(parts, ", ")
	}
	return text
}

// lookupJSON is a lookupResult as data.
type lookupJSON struct {
	ID       string       `json:"id"`
	Name     string       `json:"name"`
	Result   string       `json:"result"` // allow or conditional; of an exclusion: deny or conditional
	Missing  []string     `json:"missing,omitempty"`
	Excluded []lookupJSON `json:"excluded,omitempty"`
}

func (r lookupResult) data() lookupJSON {
	data := lookupJSON{ID: r.id, Name: r.name, Result: validationfile.Word(r.state), Missing: r.missing}
	for _, x := range r.excluded {
		data.Excluded = append(data.Excluded, x.data())
	}
	return data
}

type lookupFlags struct {
	askFlags
	limit  int
	cursor string
	prefix string
}

func (f *lookupFlags) declare(c *cobra.Command) {
	f.askFlags.declare(c)
	c.Flags().StringVar(&f.prefix, "prefix", "", "list only the ids that start with this text, and a wildcard")
	c.Flags().IntVar(&f.limit, "limit", 0, "stop after this many results and print a cursor to continue (0: all)")
	c.Flags().StringVar(&f.cursor, "cursor", "", "pagination cursor printed by --limit; the other arguments must be the same")
}

// from is where the lookup goes on, nil for the beginning.
func (f *lookupFlags) from() *v1.Cursor {
	if f.cursor == "" {
		return nil
	}
	return &v1.Cursor{Token: f.cursor}
}

// lookup prints what a lookup finds, up to the limit. The server is asked
// without one: a cursor goes on with the request that it came from, so the limit
// may differ from page to page.
func lookup(ctx context.Context, a *cli.App, f *lookupFlags, open func(ctx context.Context, cl *cli.Client, at string, contextual []*v1.Relationship) (func() (lookupResult, error), error)) error {
	if f.limit < 0 {
		return cli.Usagef("--limit %d: must not be negative", f.limit)
	}
	prefix := objectid.Prefix(f.prefix)
	if err := prefix.Check(); err != nil {
		return cli.Usagef("--prefix: %w", err)
	}
	if prefix != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, headers.IDPrefix, f.prefix)
	}
	contextual, err := f.relationships()
	if err != nil {
		return err
	}
	return a.WithClientAt(ctx, f.at, func(cl *cli.Client, at string) error {
		ctx, cancel := context.WithCancel(headers.ExpectPage(ctx, f.limit))
		defer cancel() // ends a stream that the limit cuts off
		next, err := open(ctx, cl, at, contextual)
		if err != nil {
			return err
		}
		p := a.List("id", "name", "result", "missing")
		var last lookupResult
		for {
			r, err := next()
			if errors.Is(err, io.EOF) {
				return p.Close()
			}
			if err == nil && !prefix.Matches(r.id) { // some proxies drop the header
				continue
			}
			if f.limit > 0 && p.Items == f.limit { // an error is one of the next page
				if err := p.Close(); err != nil {
					return err
				}
				a.Note("more after %q: --cursor %s", last.id, last.cursor)
				return nil
			}
			if err != nil {
				_ = p.Close() // what was found stands; why it ended counts more
				return err
			}
			last = r
			if err := p.Add(cli.Item{Text: r.text(), Cells: []string{r.id, r.name, validationfile.Word(r.state), strings.Join(r.missing, " ")}, Value: r.data()}); err != nil {
				return err
			}
		}
	})
}
