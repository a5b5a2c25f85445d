package portalcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/cli"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// Client asks the Customer Portal. The other files have one group of its
// commands each.
type Client struct {
	*cli.App
	Session       portalv1.SessionServiceClient
	People        portalv1.PeopleServiceClient
	Subscriptions portalv1.SubscriptionServiceClient
	Workspaces    portalv1.WorkspaceServiceClient
	Diagrams      portalv1.DiagramServiceClient
	Groups        portalv1.GroupServiceClient
	audits        portalv1.AuditServiceClient
	Settings      portalv1.SettingsServiceClient
	Operators     portalv1.OperatorServiceClient
	scim          portalv1.ScimServiceClient
	mail          portalv1.MailServiceClient
	factors       portalv1.FactorServiceClient
}

func NewClient(a *cli.App, conn grpc.ClientConnInterface) *Client {
	return &Client{
		App:           a,
		Session:       portalv1.NewSessionServiceClient(conn),
		People:        portalv1.NewPeopleServiceClient(conn),
		Subscriptions: portalv1.NewSubscriptionServiceClient(conn),
		Workspaces:    portalv1.NewWorkspaceServiceClient(conn),
		Diagrams:      portalv1.NewDiagramServiceClient(conn),
		Groups:        portalv1.NewGroupServiceClient(conn),
		audits:        portalv1.NewAuditServiceClient(conn),
		Settings:      portalv1.NewSettingsServiceClient(conn),
		Operators:     portalv1.NewOperatorServiceClient(conn),
		scim:          portalv1.NewScimServiceClient(conn),
		mail:          portalv1.NewMailServiceClient(conn),
		factors:       portalv1.NewFactorServiceClient(conn),
	}
}

// withPortal runs f with a client of the portal of a server.
func withPortal(ctx context.Context, a *cli.App, f func(*Client) error) error {
	t, err := a.Target()
	if err != nil {
		return err
	}
	if t.Dir != "" {
		return cli.Usagef("%s requires a server running with --portal, not a directory: pass --endpoint HOST:PORT", cli.Verb(a.Running))
	}
	return a.WithClient(ctx, func(cl *cli.Client) error { return f(NewClient(a, cl.Conn)) })
}

// WithToken is a context whose calls show a token of a session.
func WithToken(ctx context.Context, token string) context.Context {
	if token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token)
}

// ask makes a command that asks the portal.
func ask(a *cli.App, use, short, long string, args cobra.PositionalArgs, run func(ctx context.Context, p *Client, args []string) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Long: long, Args: args,
		RunE: func(c *cobra.Command, args []string) error {
			return withPortal(c.Context(), a, func(p *Client) error { return run(c.Context(), p, args) })
		},
		ValidArgsFunction: cobra.NoFileCompletions,
	}
}

// messageJSON is a message as it is printed as data: fields as in the .proto.
func messageJSON(m proto.Message) (json.RawMessage, error) {
	text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("invalid server response: %w", err)
	}
	var compact strings.Builder
	enc := json.NewEncoder(&compact)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(json.RawMessage(text)); err != nil { // protojson varies its white space
		return nil, err
	}
	return json.RawMessage(strings.TrimSpace(compact.String())), nil
}

// row is one line of an answer: its cells, and the message they are of.
type row struct {
	message proto.Message
	cells   []string
}

// item makes a row what printers take. Without a format it is its cells, in columns.
func (r row) item() (cli.Item, error) {
	value, err := messageJSON(r.message)
	return cli.Item{Text: strings.TrimRight(strings.Join(r.cells, "  "), " "), Cells: r.cells, Value: value}, err
}

// headings keeps the spelling "e-mail" in CSV, where programs select columns by name.
func headings(a *cli.App, columns []string) []string {
	i := slices.Index(columns, "email")
	if a.Format != "csv" || i < 0 {
		return columns
	}
	return slices.Replace(slices.Clone(columns), i, i+1, "e-mail")
}

// printRows prints a list. For people it is a table.
func printRows(a *cli.App, columns []string, all []row) error {
	if a.Format == "auto" {
		a.Format = "table"
	}
	p := a.List(headings(a, columns)...)
	for _, r := range all {
		it, err := r.item()
		if err == nil {
			err = p.Add(it)
		}
		if err != nil {
			return err
		}
	}
	return p.Close()
}

// facts prints one thing: for people a line a fact, without those that are empty.
func facts(a *cli.App, m proto.Message, names []string, values ...string) error {
	var text []string
	width := 0
	for i, name := range names {
		if values[i] != "" {
			width = max(width, len(name))
		}
	}
	for i, name := range names {
		if values[i] != "" {
			text = append(text, fmt.Sprintf("%-*s  %s", width, name, values[i]))
		}
	}
	value, err := messageJSON(m)
	if err != nil {
		return err
	}
	return a.One(headings(a, names), cli.Item{Text: strings.Join(text, "\n"), Cells: values, Value: value})
}

// did prints that something was changed: the revision as data, a sentence for people.
func did(a *cli.App, w *portalv1.Written, format string, args ...any) error {
	value, err := messageJSON(w)
	if err != nil {
		return err
	}
	return a.One([]string{"token", "audit"}, cli.Item{
		Text:  fmt.Sprintf(format, args...) + effectLines(w.GetEffects()) + byHand(w.GetLink()),
		Cells: []string{w.GetWrittenAt().GetToken(), fmt.Sprint(w.GetAudit())},
		Value: value,
	})
}

// effectLines lists the effects of a change below its sentence.
func effectLines(all []*portalv1.Effect) string {
	var lines strings.Builder
	for _, e := range all {
		lines.WriteString("\n- " + e.GetSentence())
	}
	return lines.String()
}

// hasEffect reports whether a change had an effect of a kind.
func hasEffect(w *portalv1.Written, kind string) bool {
	return slices.ContainsFunc(w.GetEffects(), func(e *portalv1.Effect) bool { return e.GetKind() == kind })
}

// byHand says which link people are to be sent who got no mail; nothing when they did.
func byHand(link string) string {
	if link == "" {
		return ""
	}
	return "\nno mail server is set; send them this link: " + link
}

// paged are the flags of a list that comes in pages.
type paged struct {
	limit uint32
	all   bool
}

func (f *paged) declare(c *cobra.Command) {
	c.Flags().Uint32Var(&f.limit, "limit", 100, "maximum number of results")
	c.Flags().BoolVar(&f.all, "all", false, "print all")
}

// pageRows is how many rows are asked for at once.
const pageRows = 500

// pages collects the rows of a list, page by page, and says on stderr when there are
// more.
func pages(a *cli.App, f *paged, ask func(p *portalv1.Paging) ([]row, *portalv1.Page, error)) ([]row, error) {
	var out []row
	cursor := ""
	for {
		size := uint32(pageRows)
		if !f.all {
			size = min(size, f.limit-uint32(len(out)))
		}
		got, page, err := ask(&portalv1.Paging{Size: size, Cursor: cursor})
		if err != nil {
			return nil, err
		}
		out = append(out, got...)
		cursor = page.GetNext()
		switch {
		case cursor == "":
			return out, nil
		case !f.all && uint32(len(out)) >= f.limit:
			of := ""
			if n := page.GetTotal(); n > 0 { // of some lists nobody has counted how long they are
				of = fmt.Sprintf(" of %d", n)
			}
			a.Note("%d%s; --all prints the rest", len(out), of)
			return out, nil
		}
	}
}

// when prints a time, "" for none.
func when(t *timestamppb.Timestamp) string {
	if t == nil {
		return ""
	}
	return t.AsTime().UTC().Format(time.RFC3339)
}

// serviceWord is the word for a service: "modeler".
func serviceWord(s portalv1.Service) string {
	if s == portalv1.Service_SERVICE_UNSPECIFIED {
		return ""
	}
	return strings.ToLower(strings.TrimPrefix(s.String(), "SERVICE_"))
}

// serviceWords are the words for all services.
func serviceWords() []string {
	var words []string
	for number := range len(portalv1.Service_name) {
		if word := serviceWord(portalv1.Service(number)); word != "" {
			words = append(words, word)
		}
	}
	return words
}

// parseService reads the word for a service; "" is none.
func parseService(word string) (portalv1.Service, error) {
	if word == "" {
		return portalv1.Service_SERVICE_UNSPECIFIED, nil
	}
	if number, ok := portalv1.Service_value["SERVICE_"+strings.ToUpper(word)]; ok && number != 0 {
		return portalv1.Service(number), nil
	}
	return 0, cli.Usagef("%q is not a service; the services are %s", word, strings.Join(serviceWords(), ", "))
}

// personWords is a person in one cell.
func personWords(p *portalv1.Person) string {
	if p == nil {
		return ""
	}
	name := strings.TrimSpace(p.GetGivenName() + " " + p.GetSurname())
	switch {
	case name == "":
		return p.GetEmail()
	case p.GetEmail() == "": // the company's directory
		return name
	}
	return name + " <" + p.GetEmail() + ">"
}

// memberWords is a member in one cell.
func memberWords(m *portalv1.Member) string {
	switch {
	case m == nil:
		return ""
	case m.GetUser() != "":
		return m.GetName() + " <" + m.GetEmail() + ">"
	case m.GetGroup() != "":
		return "group " + m.GetName()
	}
	return "job title " + m.GetName()
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// effects prints what an action would do, and whether it may be done.
func effects(a *cli.App, m proto.Message, all []*portalv1.Effect, allowed bool) error {
	var lines []string
	for _, e := range all {
		mark := "- "
		if e.GetBlocks() {
			mark = "! "
		}
		lines = append(lines, mark+e.GetSentence())
	}
	if len(all) == 0 {
		lines = []string{"nothing else changes"}
	}
	if hint := restoreHint(all); hint != "" {
		lines = append(lines, hint)
	}
	if !allowed {
		lines = append(lines, "refused: see the blocking items marked with !")
	}
	value, err := messageJSON(m)
	if err != nil {
		return err
	}
	if err := a.One([]string{"allowed", "effects"}, cli.Item{
		Text: strings.Join(lines, "\n"), Cells: []string{yesNo(allowed), strings.Join(lines, "; ")}, Value: value,
	}); err != nil || allowed {
		return err
	}
	return cli.ErrNegative
}
