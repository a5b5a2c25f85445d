package relationshipcmd

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"iter"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/protocol/changeid"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// ImportFlags are what an import may be given.
type ImportFlags struct {
	Create, touch, resume bool
	asIs                  bool
	batch                 int
	change                changeFlags
	streamErr             error                            // why an earlier attempt could not send the input as one stream
	observe               func(*pembav1.WriteBulkResponse) // sees each response; may be nil
	finalID               func() changeid.ID               // see cli.BulkWrite; may be nil
	earlierIDs            []changeid.ID                    // of the attempt that has failed with streamErr
	warnings              *doubtWarnings                   // of all attempts; may be nil
	inspected             *savedInput                      // what to read instead of the named input; nil with asIs
}

// CreateBatch is the default number of relationships per transaction.
const CreateBatch = 10_000

func importCommand(a *cli.App, readSchema SchemaReader) *cobra.Command {
	var f ImportFlags
	var replace replaceFlags
	var in storeFlag
	var schemaFile string
	c := &cobra.Command{
		Use:   "import FILE|-",
		Short: "Bulk import relationships from an export or a validation file",
		Long: fmt.Sprintf(`Reads relationships in one of these formats, which it detects, or from a validation file:

  text    document:plan#viewer@user:bo[on_site:{"floor":2}][expiration:2030-01-31T12:00:00Z]
  spaced  document:plan viewer user:bo
  CSV     resource,relation,subject,caveat,context,expires
          document:plan,viewer,user:bo,,,2030-01-31 12:00:00+00
  JSON    {"resource":"document:plan","relation":"viewer","subject":"user:bo"}
  YAML    - {resource: "document:plan", relation: viewer, subject: "user:bo"}

The caveat, its context and the expiration are optional. JSON is an array, or one object per line.
Columns and fields can also have OpenFGA's or SpiceDB's names, such as user,relation,object.

The whole input is checked first. Nothing is written if a line is invalid or doubtful: contradictory
lines, NULL as an id, a rounded id, or SpiceDB's table without its column for deleted rows.

The import is written in transactions of %d. The server orders them so that a partial
import grants nothing that the complete one would not. If it stops early, it prints how much was
written. To continue, repeat the command; with --create, add --resume.
If the server is overloaded or short of memory, the import waits for up to two minutes.

With --replace, the relationships that match a filter become equal to the file, and every line
must match one. Only the difference is written, atomically if it fits one transaction. Deleting
requires a "y" on a terminal, --confirm or --yes. From a pipe, --yes also needs --input-complete.

With --store, ids follow OpenFGA's rules, and a replacement is always one transaction.

With --schema, the import creates the directory of --data-dir, which is several times as fast for
millions of relationships. It needs disk space of about %d times the input, or %d times for a store.
The directory can be served only when it is complete. With --store, --schema takes a model, and the
store is created with that name or id.`, CreateBatch, spacePerByte, spacePerByteInStore),
		Example: "  pemba relationship import relationships.txt\n  pemba relationship import big.ndjson --create --resume\n" +
			"  pemba relationship import groups.txt --replace group#member\n" +
			"  pemba relationship import big.txt --data-dir new --schema schema.zed",
		Args: cli.ExactArgs(1, "FILE or -"),
		RunE: func(c *cobra.Command, args []string) error {
			if f.batch < 0 {
				return cli.Usagef("--batch %d: must not be negative", f.batch)
			}
			if err := in.refuseMainFlags(c); err != nil {
				return err
			}
			if err := replace.validate(c, f.change.enabled); err != nil {
				return err
			}
			f.warnings = &doubtWarnings{app: a}
			if c.Flags().Changed("schema") {
				return (&firstLoad{app: a, options: &f, name: args[0], store: in}).run(c, schemaFile, readSchema)
			}
			if f.resume && !f.Create {
				a.Note("--resume has no effect without --create: every relationship is written again")
			}
			if len(replace.filters) > 0 {
				return replaceFrom(c.Context(), a, in, args[0], &f, replace)
			}
			if !f.asIs {
				return inspectAndImport(c.Context(), a, in, args[0], &f)
			}
			return f.change.withClient(c.Context(), a, in, func(cl *cli.Client) error {
				return importFrom(c.Context(), a, cl, args[0], f)
			})
		},
	}
	c.Flags().BoolVar(&f.touch, "touch", false, "replace relationships that exist (the default)")
	c.Flags().BoolVar(&f.Create, "create", false, "refuse relationships that exist")
	c.MarkFlagsMutuallyExclusive("touch", "create")
	c.Flags().BoolVar(&f.resume, "resume", false, "continue an interrupted import with --create: skip relationships that are stored identically")
	c.Flags().IntVar(&f.batch, "batch", 0, "relationships per transaction")
	c.Flags().BoolVar(&f.asIs, "as-is", false, "write doubtful lines too, without checking the whole input first; of contradictory lines, the last counts")
	c.Flags().StringVar(&schemaFile, "schema", "", "create the directory of --data-dir with the schema or model in this `FILE`; fastest for a first load")
	replace.declare(c)
	c.Flags().BoolVar(&f.change.yes, "yes", false, "with --replace, delete without confirmation")
	f.change.declare(c)
	in.declare(c)
	cli.SuspendFlag(c)
	return c
}

func inspectAndImport(ctx context.Context, a *cli.App, store storeFlag, name string, f *ImportFlags) error {
	in, err := saveInput(ctx, a, name)
	if err != nil {
		return fmt.Errorf("nothing was written: %w", err)
	}
	defer in.close()
	f.inspected = in
	f.warnings = in.warnings // both passes find the same
	in.tuples = store != ""
	return f.change.withClient(ctx, a, store, func(cl *cli.Client) error {
		rules, err := readRules(ctx, cl, f.change.storeID)
		if err != nil {
			return err
		}
		err = in.inspect(ctx, rules.schema, rules.check)
		if err != nil {
			return fmt.Errorf("nothing was written: %w", err)
		}
		return importFrom(ctx, a, cl, name, *f)
	})
}

func storedSchema(ctx context.Context, cl *cli.Client) (s *schema.Schema, err error) {
	err = whileOverloaded(ctx, func() (err error) {
		s, err = cl.Schema(ctx)
		return err
	})
	return s, err
}

// open returns the input and its size, as cli.App.OpenInput does.
func (f *ImportFlags) open(a *cli.App, name string) (io.ReadCloser, int64, error) {
	if f.inspected == nil {
		return a.OpenInput(name)
	}
	in, err := f.inspected.open()
	return in, f.inspected.size, err
}

func importFrom(ctx context.Context, a *cli.App, cl *cli.Client, name string, f ImportFlags) error {
	in, size, err := f.open(a, name)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // it was only read
	rules, err := readRules(ctx, cl, f.change.storeID)
	if err != nil {
		return err
	}
	if f.streamErr == nil { // not in the second attempt
		hintFirstLoad(ctx, a, cl, f.change.storeID, size)
	}
	bar := a.ByteProgress(size, "importing")
	sum := sha256.New()
	text := bufio.NewReaderSize(textfile.NewReader(&countedReader{Reader: io.TeeReader(in, sum), bar: bar}), cli.MaxLine)
	source := &source{in: text, check: rules.check, tuples: rules.inStore, warnings: f.warnings, bar: bar}
	relationships, err := f.relationshipsOf(ctx, a, name, source, rules)
	if err != nil {
		bar.Finish()
		return fmt.Errorf("nothing was written: %w", err)
	}
	run := &changeRun{app: a, client: cl, flags: &f.change, name: "import", done: "written"}
	run.change.ids = f.earlierIDs
	op := &fileImport{changeRun: run, options: f, name: name, source: source, relationships: relationships, bar: bar, sum: sum}
	op.isFile = size > 0 && (f.inspected == nil || f.inspected.chunks == nil)
	err = run.run(ctx, op)
	if errors.Is(err, errNeedsUnary) {
		f.streamErr = op.streamErr
		f.earlierIDs = run.change.ids[:1]
		return importFrom(ctx, a, cl, name, f)
	}
	return err
}

// relationshipsOf returns those of the lines of a source, or of the validation file that it is.
func (f *ImportFlags) relationshipsOf(ctx context.Context, a *cli.App, name string, source *source, rules *inputRules) (iter.Seq2[engine.Relationship, error], error) {
	if !cli.StartsValidation(source.in) {
		return source.relationships(), nil
	}
	found, err := cli.UntilDone(ctx, func() ([]engine.Relationship, error) {
		s, err := rules.forValidationFile()
		if err != nil {
			return nil, err
		}
		return a.RelationshipsOf(name, source.in, s)
	})
	if err == nil && !f.asIs {
		err = refuseRoundedIDs(found...)
	}
	source.lines = int64(len(found))
	return sound(found), err
}

// maxDryImport is the number of relationships that the plan of an import sends, in one request.
const maxDryImport = 50_000

// fileImport is import without --replace. It writes the lines that it has planned, and cannot write
// any others, so comparing its digest before the write suffices.
type fileImport struct {
	*changeRun
	options       ImportFlags
	name          string
	source        *source
	relationships iter.Seq2[engine.Relationship, error]
	bar           *cli.Progress
	sum           hash.Hash // of the input that has been read
	isFile        bool      // the input can be read again

	relations map[relationName]bool
	result    *pembav1.WriteBulkResponse
	streamErr error // the cause of errNeedsUnary
}

var errNeedsUnary = errors.New("the import must be repeated without a stream")

// identity is known only at the end of the input, so write chooses the change ID itself.
func (m *fileImport) identity() (string, error) {
	return "", nil
}

func (m *fileImport) plan(ctx context.Context) (*proposal, error) {
	m.bar.Finish()
	var all []engine.Relationship
	for r, err := range m.relationships {
		if err != nil {
			return nil, err
		}
		all = append(all, r)
		if len(all) > maxDryImport {
			return nil, cli.Refusedf("--dry-run, --confirm and --fail-on accept at most %d relationships: import into a restored copy, and run pemba access diff there", maxDryImport)
		}
	}
	if len(all) == 0 {
		return nil, cli.Refusedf("the input is empty: no relationships to import")
	}
	m.relationships = sound(all)
	f := m.options
	op := v1.RelationshipUpdate_OPERATION_CREATE
	if !f.Create {
		op = v1.RelationshipUpdate_OPERATION_TOUCH
		all = engine.NewMemory(all...).All() // the last duplicate counts
	}
	updates, err := updatesOf(op, all)
	if err != nil {
		return nil, err
	}
	options := &pembav1.ProposedImport{BatchSize: uint32(min(f.batch, 1<<30)), SkipIdentical: f.Create && f.resume}
	p, err := planWrite(ctx, m.client, m.flags.storeID, &pembav1.ProposedWrite{Updates: updates, Import: options}, "")
	if err != nil {
		return nil, explainTooLarge(err)
	}
	p.deletes = nil
	p.judge = func(s *pembav1.AccessSummary, err error) error { return explainTooLarge(judgeWrite(s, err)) }
	return p, nil
}

func explainTooLarge(err error) error {
	if cli.TooLarge(err) {
		return fmt.Errorf("--dry-run, --confirm and --fail-on send the whole import in one request: %w", err)
	}
	return err
}

func (m *fileImport) write(ctx context.Context, _ string, w *written) error {
	f := m.options
	f.observe = w.addBulk
	m.relations = map[relationName]bool{}
	f.finalID = func() changeid.ID { return m.identify(ctx, string(m.sum.Sum([]byte("import")))) }
	done, err := Import(withChangeID(ctx, m.change.provisionalID()), m.app, m.client, f, notingRelations(m.relationships, m.relations), m.bar)
	m.result = done
	if err == nil && m.source.lines == 0 {
		return errEmptyInput(m.name)
	}
	rereads := m.isFile && !f.change.reviewed() && f.streamErr == nil && !m.inStore()
	if (cli.TooLarge(err) || cli.StreamReset(err)) && rereads && (!f.Create || done.Transactions == 0) {
		m.streamErr = err
		w.revisions = nil // their undo would revert only the beginning of the import
		return errNeedsUnary
	}
	w.unnumbered = done.Written > 0 && len(w.revisions) == 0 // as without a stream
	if err == nil {
		return nil
	}
	if m.isFile && (cli.OutcomeUnknown(err) || done.Transactions > 0) {
		m.identifyFile(ctx)
	}
	m.noteSuspension(ctx)
	switch {
	case cli.OutcomeUnknown(err), cli.StreamReset(f.streamErr):
		return fmt.Errorf("stopped after at least %s: %w (%s)", humanize.Count(int(done.Written), "relationship"), err, f.continuation())
	case done.Transactions > 0:
		return fmt.Errorf("stopped after %s in %s: %w (%s)",
			humanize.Count(int(done.Written), "relationship"), humanize.Count(int(done.Transactions), "transaction"), err, f.continuation())
	}
	return fmt.Errorf("nothing was written: %w", err)
}

func errEmptyInput(name string) error {
	return cli.Refusedf("%s is empty: no relationships to import", cli.DisplayName(name))
}

// identifyFile is for a run that has stopped, perhaps before the end of its input. If the file takes
// too long to read, the server still links the unfinished import with its repetition.
func (m *fileImport) identifyFile(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookupTimeout)
	defer cancel()
	command, err := cli.UntilDone(ctx, func() (string, error) { return inputIdentity("import", &savedInput{name: m.name}) })
	if err == nil {
		m.identify(ctx, command)
	}
}

func (m *fileImport) finish(ctx context.Context, _ *written) error {
	done := m.result
	err := printImported(m.app, importedJSON{
		Revision:      m.client.Number(ctx, done.WrittenAt.GetToken()),
		Transactions:  int(done.Transactions),
		Relationships: int64(done.Written),
		Unchanged:     int64(done.Unchanged),
		NoEffect:      done.Written == 0 || m.unseen.unchanged || m.onlyRepeats(),
	})
	if err != nil {
		return err
	}
	if m.unseen.unchanged {
		m.app.Note(noEffectNote)
	}
	large := m.options.resume || done.Transactions > 1 || m.source.lines > int64(cmp.Or(m.options.batch, CreateBatch))
	return m.checkChange(ctx, large, func(resourceType, relation string) bool { return m.relations[relationName{resourceType, relation}] })
}

type relationName struct{ resourceType, relation string }

// notingRelations adds the relation of each relationship to seen.
func notingRelations(in iter.Seq2[engine.Relationship, error], seen map[relationName]bool) iter.Seq2[engine.Relationship, error] {
	return func(yield func(engine.Relationship, error) bool) {
		var last relationName
		for r, err := range in {
			if name := (relationName{r.Resource.Type, r.Relation}); name != last {
				seen[name] = true
				last = name
			}
			if !yield(r, err) {
				return
			}
		}
	}
}

// continuation says how to finish an import that has stopped.
func (f *ImportFlags) continuation() string {
	switch {
	case f.Create && f.streamErr != nil: // --resume requires a stream
		return "to continue, repeat the command without --create"
	case f.Create && !f.resume:
		return "to continue, repeat the command with --resume"
	}
	return "to continue, repeat the command"
}

const noEffectNote = "note: this import changed nothing; its relationships were already stored"

// importedJSON is what an import answers with.
type importedJSON struct {
	Revision      string `json:"revision"` // has all that was imported
	Transactions  int    `json:"transactions"`
	Relationships int64  `json:"relationships"`
	Unchanged     int64  `json:"unchanged"` // that --create --resume found stored

	// NoEffect is set if the import is known to have changed nothing. The server does not count touches without effect.
	NoEffect bool `json:"no_effect,omitempty"`

	StoreID string `json:"store_id,omitempty"` // of the store that --schema has created
}

func printImported(a *cli.App, done importedJSON) error {
	text := fmt.Sprintf("revision %s: %s imported", done.Revision, humanize.Count(int(done.Relationships), "relationship"))
	text += " in " + humanize.Count(done.Transactions, "transaction")
	if done.Unchanged > 0 {
		text += fmt.Sprintf(", %d already stored", done.Unchanged)
	}
	if done.StoreID != "" {
		text += "\nstore " + done.StoreID
	}
	return a.One([]string{"revision", "transactions", "relationships", "unchanged"}, cli.Item{
		Text:  text,
		Cells: []string{done.Revision, fmt.Sprint(done.Transactions), fmt.Sprint(done.Relationships), fmt.Sprint(done.Unchanged)},
		Value: done,
	})
}
