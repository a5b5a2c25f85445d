package querycmd

import (
	"context"
	"errors"
	"io"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"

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
			subject, err := f.syntax().subject(args[2])
			if err != nil {
				return cli.Usagef("%w", err)
			}
			where, err := whereFlag(f.syntax(), filters)
			if err != nil {
				return err
			}
			q := Question{engine.Object{Type: args[0]}, args[1], subject}
			return lookup(c.Context(), a, &f, func(ctx context.Context, t target) (nextResult, error) {
				return t.lookupResources(ctx, q, where, f.listing())
			})
		},
		ValidArgsFunction: a.CompleteQuestion(cli.TypeArg, cli.PermissionArg, cli.SubjectArg),
	}
	f.declare(c)
	c.Flags().StringArrayVar(&filters, "where", nil, "list only the resources on which an object has a relation or permission, such as parent@folder:plans; at most once")
	return c
}

// whereFlag returns nil without a filter. The flag is a list so that a second value cannot replace the first.
func whereFlag(syntax argSyntax, values []string) (*pembav1.ResourceFilter, error) {
	if len(values) == 0 {
		return nil, nil
	}
	if len(values) > 1 {
		return nil, cli.Usagef("--where is specified %d times, but a lookup takes one filter", len(values))
	}
	f, err := syntax.filter(strings.TrimSpace(values[0]))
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
			resource, err := f.syntax().object(args[0])
			if err != nil {
				return cli.Usagef("%w", err)
			}
			subjectType, relation, _ := strings.Cut(args[2], "#")
			q := Question{resource, args[1], engine.Subject{Object: engine.Object{Type: subjectType}, Relation: relation}}
			return lookup(c.Context(), a, &f, func(ctx context.Context, t target) (nextResult, error) {
				return t.lookupSubjects(ctx, q, f.listing())
			})
		},
		ValidArgsFunction: a.CompleteQuestion(cli.ObjectArg, cli.PermissionArg, cli.SubjectTypeArg),
	}
	f.declare(c)
	return c
}

// subjectName names a result of a lookup; kind is a subject without an id.
func subjectName(kind engine.Subject, id string) string {
	kind.ID = id
	if kind.IsWildcard() {
		kind.Relation = ""
	}
	return kind.String()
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

func (f *lookupFlags) listing() listing {
	if f.cursor == "" {
		return listing{prefix: f.prefix}
	}
	return listing{f.prefix, &v1.Cursor{Token: f.cursor}}
}

// hasPrefix reports whether --prefix selects an id. Only the main schema has encoded ids.
func (f *lookupFlags) hasPrefix(id string) bool {
	if f.store == "" {
		return objectid.Prefix(f.prefix).Matches(id)
	}
	return id == engine.Wildcard || strings.HasPrefix(id, f.prefix)
}

// lookup prints what a lookup finds, up to the limit. The server is asked
// without one: a cursor goes on with the request that it came from, so the limit
// may differ from page to page.
func lookup(ctx context.Context, a *cli.App, f *lookupFlags, open func(context.Context, target) (nextResult, error)) error {
	if f.limit < 0 {
		return cli.Usagef("--limit %d: must not be negative", f.limit)
	}
	if f.store == "" {
		if err := objectid.Prefix(f.prefix).Check(); err != nil {
			return cli.Usagef("--prefix: %w", err)
		}
	}
	given, err := f.given()
	if err != nil {
		return err
	}
	return f.withTarget(ctx, a, given, func(t target) error {
		ctx, cancel := context.WithCancel(headers.ExpectPage(ctx, f.limit))
		defer cancel() // ends a stream that the limit cuts off
		next, err := open(ctx, t)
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
			if err == nil && !f.hasPrefix(r.id) { // a store takes no prefix, and some proxies drop the header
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
