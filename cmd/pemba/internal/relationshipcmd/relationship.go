package relationshipcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/querycmd"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func RelationshipCommands(a *cli.App, readSchema SchemaReader) *cobra.Command {
	c := cli.Group("relationship", "Write, read, delete, import and export relationships", "",
		writeCommand(a, v1.RelationshipUpdate_OPERATION_CREATE, "create", "Create relationships; fail if one of them exists"),
		writeCommand(a, v1.RelationshipUpdate_OPERATION_TOUCH, "touch", "Create relationships, or replace those that exist"),
		writeCommand(a, v1.RelationshipUpdate_OPERATION_DELETE, "delete", "Delete relationships; ignore those that do not exist"),
		readCommand(a),
		bulkDeleteCommand(a),
		deleteObjectCommand(a),
		moveCommand(a),
		importCommand(a, readSchema),
		exportCommand(a),
		relationshipHistoryCommand(a),
		relationshipChangesCommand(a),
		relationshipUndoCommand(a),
	)
	c.Aliases = []string{"rel"}
	return c
}

// writeFlags are what a write may be given.
type writeFlags struct {
	caveat, expires         string
	mustMatch, mustNotMatch []string
}

const deleteHelp = `.

Specify one relationship as three arguments, or several in the text form, or "-" to read any
number from stdin, in any format of import. They are deleted atomically if they fit one
transaction, and otherwise in a safe order. The number that existed is printed to stderr.`

func writeCommand(a *cli.App, op v1.RelationshipUpdate_Operation, name, short string) *cobra.Command {
	var f writeFlags
	var flags changeFlags
	var in storeFlag
	c := &cobra.Command{
		Use:   name + " RESOURCE RELATION SUBJECT | RELATIONSHIP… | -",
		Short: short,
		Long: short + `.

Specify one relationship as three arguments, or any number in the text form, or "-" to read
them from stdin (one per line, in either form or as JSON). They are applied in one atomic transaction.`,
		Example: "  pemba relationship " + name + " document:plan viewer user:ana\n" +
			"  pemba relationship " + name + " 'document:plan#viewer@user:ana' 'document:plan#viewer@group:staff#member'",
		Args: cli.MinArgs(1, "RESOURCE RELATION SUBJECT, or relationships, or -"),
		RunE: func(c *cobra.Command, args []string) error {
			if err := in.refuseMainFlags(c); err != nil {
				return err
			}
			if op == v1.RelationshipUpdate_OPERATION_DELETE && slices.Equal(args, []string{cli.StdinName}) {
				return deleteFromStdin(c.Context(), a, in, &f, &flags)
			}
			relationships, err := relationshipArgs(a, args, in != "")
			if err != nil {
				return err
			}
			request, err := f.request(op, relationships, in != "")
			if err != nil {
				return err
			}
			return flags.withClient(c.Context(), a, in, func(cl *cli.Client) error {
				return sendWrite(c.Context(), a, cl, op, request, &flags)
			})
		},
		ValidArgsFunction: a.CompleteQuestion(cli.ObjectArg, cli.RelationArg, cli.SubjectArg),
	}
	if op == v1.RelationshipUpdate_OPERATION_DELETE {
		c.Long = short + deleteHelp
		cli.SuspendFlag(c)
	} else {
		c.Flags().StringVar(&f.caveat, "caveat", "", `caveat of the relationships, as name or name:{"key":value}`)
		c.Flags().StringVar(&f.expires, "expires-at", "", "when the relationships expire, as a time (2030-01-31T12:00:00Z) or a duration from now (7d)")
		c.Flags().StringVar(&f.expires, "expiration-time", "", "alias of --expires-at")
		c.MarkFlagsMutuallyExclusive("expires-at", "expiration-time")
	}
	c.Long += "\n\nWith --store, ids follow OpenFGA's rules."
	if op != v1.RelationshipUpdate_OPERATION_DELETE {
		c.Long += " For more than 1,000 tuples, use import."
	}
	c.Flags().BoolVar(&flags.yes, "yes", false, "has no effect, because this command never asks; for scripts that pass it to every change")
	preconditionFlags(c, &f.mustMatch, &f.mustNotMatch)
	flags.declare(c)
	in.declare(c)
	return c
}

// sendWrite writes or previews one transaction.
func sendWrite(ctx context.Context, a *cli.App, cl *cli.Client, op v1.RelationshipUpdate_Operation, request *v1.WriteRelationshipsRequest, flags *changeFlags) (err error) {
	if err := checkPreconditions(ctx, cl, request.OptionalPreconditions); err != nil {
		return err
	}
	request.OptionalPreconditions, err = spellPreconditions(ctx, cl, request.OptionalPreconditions)
	if err != nil {
		return err
	}
	run := &changeRun{app: a, client: cl, flags: flags, name: "write", done: "written", noUndo: true}
	write := &namedWrite{changeRun: run, request: request}
	if op != v1.RelationshipUpdate_OPERATION_DELETE {
		return run.run(ctx, write)
	}
	run.name = "delete"
	run.noUndo = false
	if run.inStore() {
		return run.run(ctx, newDeleteInParts(run, request.Updates))
	}
	return run.run(ctx, &namedDelete{namedWrite: write})
}

// namedWrite is one transaction of named relationships. It cannot write any others, so comparing
// its digest before the write suffices.
type namedWrite struct {
	*changeRun
	request *v1.WriteRelationshipsRequest
	token   *v1.ZedToken
}

// identity is empty, because no undo is printed.
func (n *namedWrite) identity() (string, error) {
	return "", nil
}

func (n *namedWrite) plan(ctx context.Context) (*proposal, error) {
	return planWrite(ctx, n.client, n.flags.storeID, &pembav1.ProposedWrite{Updates: n.request.Updates, Preconditions: n.request.OptionalPreconditions, Atomic: true}, "")
}

func (n *namedWrite) write(ctx context.Context, _ string, w *written) error {
	w.before = nil
	if n.inStore() {
		return n.writeTuples(ctx)
	}
	r, err := n.client.Permissions.WriteRelationships(ctx, n.request)
	n.token = r.GetWrittenAt()
	return err
}

// writeTuples cannot use OpenFGA's Write, which changes no condition.
func (n *namedWrite) writeTuples(ctx context.Context) error {
	if len(n.request.Updates) > maxUpdates {
		return cli.Refusedf("a write takes at most %d tuples: use pemba relationship import", maxUpdates)
	}
	stream, err := n.client.StartBulk(cli.InStore(ctx, n.flags.storeID), &pembav1.WriteBulkOptions{})
	if err != nil {
		return err
	}
	r, err := stream.Run(listedUpdates(n.request.Updates), func(*pembav1.WriteBulkResponse) {})
	n.token = r.GetWrittenAt()
	return err
}

func (n *namedWrite) finish(ctx context.Context, _ *written) error {
	return PrintRevision(ctx, n.app, n.client, n.token)
}

func preconditionFlags(c *cobra.Command, mustMatch, mustNotMatch *[]string) {
	c.Flags().StringArrayVar(mustMatch, "must-match", nil, "precondition: a relationship must match this filter, such as document:plan#owner@user:ana; parts can be omitted (repeatable)")
	c.Flags().StringArrayVar(mustNotMatch, "must-not-match", nil, "precondition: no relationship may match this filter (repeatable)")
}

// relationshipArgs reads the arguments of a write.
func relationshipArgs(a *cli.App, args []string, inStore bool) ([]engine.Relationship, error) {
	if len(args) == 1 && args[0] == cli.StdinName {
		return readAllRelationships(a.Stdin, lineParser{tuples: inStore})
	}
	if inStore {
		return tupleArgs(args)
	}
	if len(args) == 3 && !strings.Contains(args[0], "@") {
		r, err := relationshipOf(args[0], args[1], args[2])
		if err != nil {
			return nil, cli.Usagef("%w", err)
		}
		return []engine.Relationship{r}, nil
	}
	relationships := make([]engine.Relationship, len(args))
	for i, arg := range args {
		if !strings.Contains(arg, "@") {
			return nil, notRelationshipError(arg)
		}
		var err error
		if relationships[i], err = engine.ParseRelationship(arg); err != nil {
			return nil, cli.Usagef("%w", err)
		}
	}
	return relationships, nil
}

func notRelationshipError(arg string) error {
	return cli.Usagef("%q is not a relationship: specify RESOURCE RELATION SUBJECT, or type:id#relation@type:id", arg)
}

// relationshipOf joins the three parts in which a relationship may be given.
func relationshipOf(resource, relation, subject string) (engine.Relationship, error) {
	o, s, err := querycmd.ParseQuestion(resource, relation, subject)
	return engine.Relationship{Resource: o, Relation: relation, Subject: s}, err
}

// readAllRelationships reads relationships from lines, all of them or none.
func readAllRelationships(r io.Reader, parser lineParser) ([]engine.Relationship, error) {
	var relationships []engine.Relationship
	var faults []error
	for l, err := range cli.ReadLines(r) {
		if err != nil {
			return nil, cli.Usagef("%w", errors.Join(append(faults, err)...))
		}
		rel, err := parser.parse(l.Text)
		if err != nil {
			faults = append(faults, l.Fault(err))
			continue
		}
		relationships = append(relationships, rel)
	}
	if len(faults) > 0 {
		return nil, cli.Usagef("%w", errors.Join(faults...))
	}
	if len(relationships) == 0 {
		return nil, cli.Usagef("no relationships on stdin")
	}
	return relationships, nil
}

// request makes the request that writes relationships with what the flags add to
// them.
func (f *writeFlags) request(op v1.RelationshipUpdate_Operation, relationships []engine.Relationship, inStore bool) (*v1.WriteRelationshipsRequest, error) {
	err := f.addTrait(relationships)
	if err == nil && inStore {
		err = prepareTuples(relationships)
	}
	if err != nil {
		return nil, err
	}
	request := &v1.WriteRelationshipsRequest{}
	if request.Updates, err = updatesOf(op, relationships); err != nil {
		return nil, err
	}
	request.OptionalPreconditions, err = preconditions(f.mustMatch, f.mustNotMatch)
	return request, err
}

// prepareTuples refuses a repeated tuple, as the server does for the main schema.
func prepareTuples(tuples []engine.Relationship) (err error) {
	seen := make(map[engine.Relationship]bool, len(tuples))
	for i, r := range tuples {
		if seen[r.Key()] {
			return cli.Refusedf("the input repeats the tuple %s: specify each once", r.Key())
		}
		seen[r.Key()] = true
		tuples[i], err = asStored(r)
		if err != nil {
			return cli.Usagef("%s: %w", r, err)
		}
	}
	return nil
}

func (f *writeFlags) addTrait(relationships []engine.Relationship) error {
	trait, err := f.trait()
	if trait == nil {
		return err
	}
	for i, r := range relationships {
		if r.Trait != nil {
			return cli.Usagef("%s has its own caveat or expiration: omit --caveat and --expires-at", r)
		}
		relationships[i].Trait = trait
	}
	return nil
}

func updatesOf(op v1.RelationshipUpdate_Operation, relationships []engine.Relationship) ([]*v1.RelationshipUpdate, error) {
	updates := make([]*v1.RelationshipUpdate, len(relationships))
	for i, r := range relationships {
		wire, err := cli.WireRelationship(r)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", r, err)
		}
		updates[i] = &v1.RelationshipUpdate{Operation: op, Relationship: wire}
	}
	return updates, nil
}

// revisionJSON is what a write answers with.
type revisionJSON struct {
	Revision string `json:"revision"`
	Token    string `json:"token"`
	Warning  string `json:"warning,omitempty"` // that a delete gives access
}

// PrintRevision prints the revision that a write made.
func PrintRevision(ctx context.Context, a *cli.App, cl *cli.Client, at *v1.ZedToken) error {
	return revisionJSON{Revision: cl.Number(ctx, at.GetToken()), Token: at.GetToken()}.print(a)
}

func (r revisionJSON) print(a *cli.App) error {
	return a.One([]string{"revision", "token"}, cli.Item{Text: "revision " + r.Revision, Cells: []string{r.Revision, r.Token}, Value: r})
}

// trait returns what --caveat and --expires-at say, nil for neither.
func (f *writeFlags) trait() (*engine.Trait, error) {
	if f.caveat == "" && f.expires == "" {
		return nil, nil
	}
	var t engine.Trait
	var err error
	name, values, hasValues := strings.Cut(f.caveat, ":")
	t.Caveat = name
	if name == "" && hasValues {
		return nil, cli.Usagef("--caveat %s: the name is missing before the colon", f.caveat)
	}
	if hasValues {
		if t.Context, err = validationfile.ParseContext(values); err != nil {
			return nil, cli.Usagef("--caveat: %w", err)
		}
	}
	if f.expires != "" {
		if t.Expires, err = parseExpiration(f.expires, time.Now()); err != nil {
			return nil, cli.Usagef("--expires-at %q: %w", f.expires, err)
		}
		t.Expires = t.Expires.UTC()
	}
	return &t, nil
}

// parseExpiration parses a time, or a duration after now.
func parseExpiration(text string, now time.Time) (time.Time, error) {
	if d, err := timeparse.ParseDuration(text); err == nil && d > 0 {
		return now.Add(d).Truncate(time.Millisecond), nil
	}
	at, err := timeparse.ParseTime(text)
	if err != nil {
		return at, fmt.Errorf("%w, or a positive duration, such as 7d", err)
	}
	return at, nil
}

func preconditions(mustMatch, mustNotMatch []string) ([]*v1.Precondition, error) {
	var all []*v1.Precondition
	for i, text := range slices.Concat(mustMatch, mustNotMatch) {
		f, err := parseFilter(text)
		if err == nil && i < len(mustMatch) { // a wider --must-not-match is only stricter
			err = checkPrefix(text)
		}
		if err != nil {
			return nil, err
		}
		p := &v1.Precondition{Operation: v1.Precondition_OPERATION_MUST_MATCH, Filter: f.RelationshipFilter}
		if i >= len(mustMatch) {
			p.Operation = v1.Precondition_OPERATION_MUST_NOT_MATCH
		}
		all = append(all, p)
	}
	return all, nil
}

const filterArgs = "RESOURCE_TYPE[:ID] [RELATION] [SUBJECT_TYPE[:ID[#RELATION]]]"

var relationshipColumns = []string{"resource", "relation", "subject", "caveat", "context", "expires"}

func relationshipItem(r engine.Relationship) cli.Item {
	data := backup.RelationshipData(r)
	context := ""
	if len(data.Context) > 0 {
		// What came out of a JSON decoder goes into one.
		text, _ := humanize.JSON(data.Context)
		context = string(text)
	}
	line := r.String()
	if strings.Contains(data.Subject, "[") { // of a tuple; the text form would read it as a condition
		text, _ := humanize.JSON(data)
		line = string(text)
	}
	return cli.Item{
		Text:  line,
		Cells: []string{data.Resource, data.Relation, data.Subject, data.Caveat, context, data.Expires},
		Value: data,
	}
}
