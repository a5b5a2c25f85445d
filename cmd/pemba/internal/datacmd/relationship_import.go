package datacmd

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"iter"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/plural"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/textfile"
)

// ImportFlags are what an import may be given.
type ImportFlags struct {
	Create, touch, resume bool
	batch                 int
	dry                   dryRun
	streamErr             error // why an earlier attempt could not send the input as one stream
}

// CreateBatch is the default number of relationships per transaction.
const CreateBatch = 10_000

func importCommand(a *cli.App) *cobra.Command {
	var f ImportFlags
	var replace replaceFlags
	c := &cobra.Command{
		Use:   "import FILE|-",
		Short: "Bulk import relationships from an export or a validation file",
		Long: fmt.Sprintf(`Reads relationships in the text form, in any other format of export, or from a validation
file (YAML), and writes them in transactions of %d. The server orders them so that a partial
import grants nothing that the complete one would not. If it stops early, it prints how much was
written. To continue, repeat the command; with --create, add --resume.
If the server is overloaded or short of memory, the import waits for up to two minutes.

With --replace, the relationships that match a filter become equal to the file, and every line
must match one. Only the difference is written, atomically if it fits one transaction. Deleting
requires a "y" on a terminal, --confirm or --yes. OpenFGA stores are not supported.`, CreateBatch),
		Example: "  pemba relationship import relationships.txt\n  pemba relationship import big.ndjson --create --resume\n" +
			"  pemba relationship import groups.txt --replace group#member",
		Args: cli.ExactArgs(1, "FILE or -"),
		RunE: func(c *cobra.Command, args []string) error {
			if f.batch < 0 {
				return cli.Usagef("--batch %d: must not be negative", f.batch)
			}
			if c.Flags().Changed("store") {
				return cli.Usagef("import and --replace apply only to the main schema, not to an OpenFGA store: see pemba openfga --help")
			}
			if err := replace.validate(c, f.dry.enabled); err != nil {
				return err
			}
			if len(replace.filters) > 0 {
				return replaceFrom(c.Context(), a, args[0], f, replace)
			}
			if f.resume && !f.Create {
				a.Note("--resume has no effect without --create: every relationship is written again")
			}
			return a.WithClient(c.Context(), func(cl *cli.Client) error {
				return importFrom(c.Context(), a, cl, args[0], f)
			})
		},
	}
	c.Flags().BoolVar(&f.touch, "touch", false, "replace relationships that exist (the default)")
	c.Flags().BoolVar(&f.Create, "create", false, "refuse relationships that exist")
	c.MarkFlagsMutuallyExclusive("touch", "create")
	c.Flags().BoolVar(&f.resume, "resume", false, "continue an interrupted import with --create: skip relationships that are stored identically")
	c.Flags().IntVar(&f.batch, "batch", 0, "relationships per transaction")
	replace.declare(c)
	f.dry.declare(c)
	c.Flags().String("store", "", "not supported") // related commands have it, so its refusal needs a reason
	c.Flags().Lookup("store").Hidden = true
	cli.SuspendFlag(c)
	return c
}

func importFrom(ctx context.Context, a *cli.App, cl *cli.Client, name string, f ImportFlags) error {
	in, size, err := a.OpenInput(name)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // it was only read
	var s *schema.Schema
	err = whileOverloaded(ctx, func() (err error) {
		s, err = cl.Schema(ctx)
		return err
	})
	if err != nil {
		return err
	}
	bar := a.ByteProgress(size, "importing")
	text := bufio.NewReaderSize(textfile.NewReader(&countedReader{Reader: in, bar: bar}), cli.MaxLine)
	source := &source{in: text, check: func(r engine.Relationship) error { return engine.Validate(s, r) }}
	relationships := source.relationships()
	if cli.StartsValidation(text) {
		found, err := cli.UntilDone(ctx, func() ([]engine.Relationship, error) { return a.RelationshipsOf(name, text, s) })
		if err != nil {
			bar.Finish()
			return fmt.Errorf("nothing was written: %w", err)
		}
		source.lines = int64(len(found))
		relationships = sound(found)
	}
	if f.dry.enabled {
		bar.Finish()
		return f.dry.load(ctx, a, cl, relationships, f)
	}
	written := map[relationName]bool{}
	done, err := Import(ctx, a, cl, f, notingRelations(relationships, written), bar)
	if (cli.TooLarge(err) || cli.StreamReset(err)) && f.streamErr == nil && name != cli.StdinName && size > 0 && (!f.Create || done.Transactions == 0) {
		f.streamErr = err
		return importFrom(ctx, a, cl, name, f)
	}
	if err != nil {
		a.NoteSuspension(ctx, cl)
	}
	switch {
	case cli.OutcomeUnknown(err), err != nil && cli.StreamReset(f.streamErr):
		return fmt.Errorf("stopped after at least %s: %w (%s)", plural.Count(int(done.Written), "relationship"), err, f.continuation())
	case err != nil && done.Transactions > 0:
		return fmt.Errorf("stopped after %s in %s: %w (%s)",
			plural.Count(int(done.Written), "relationship"), plural.Count(int(done.Transactions), "transaction"), err, f.continuation())
	case err != nil:
		return fmt.Errorf("nothing was written: %w", err)
	case source.lines == 0:
		return cli.Refusedf("%s is empty: no relationships to import", cli.DisplayName(name))
	}
	err = printImported(a, importedJSON{cl.Number(ctx, done.WrittenAt.GetToken()), int(done.Transactions), int64(done.Written), int64(done.Unchanged)})
	if err != nil {
		return err
	}
	return a.CheckChange(ctx, cl, cli.Change{
		Large:  f.resume || done.Transactions > 1 || source.lines > int64(cmp.Or(f.batch, CreateBatch)),
		Writes: func(resourceType, relation string) bool { return written[relationName{resourceType, relation}] },
	})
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

// importedJSON is what an import answers with.
type importedJSON struct {
	Revision      string `json:"revision"` // has all that was imported
	Transactions  int    `json:"transactions"`
	Relationships int64  `json:"relationships"`
	Unchanged     int64  `json:"unchanged"` // that --create --resume found stored
}

func printImported(a *cli.App, done importedJSON) error {
	text := fmt.Sprintf("revision %s: %s imported in %s", done.Revision,
		plural.Count(int(done.Relationships), "relationship"), plural.Count(done.Transactions, "transaction"))
	if done.Unchanged > 0 {
		text += fmt.Sprintf(", %d already stored", done.Unchanged)
	}
	return a.One([]string{"revision", "transactions", "relationships", "unchanged"}, cli.Item{
		Text:  text,
		Cells: []string{done.Revision, fmt.Sprint(done.Transactions), fmt.Sprint(done.Relationships), fmt.Sprint(done.Unchanged)},
		Value: done,
	})
}
