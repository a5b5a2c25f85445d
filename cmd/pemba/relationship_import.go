package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"iter"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/backup"
	"github.com/pemba-authz/pemba/server/textfile"
)

// importFlags are what an import may be given.
type importFlags struct {
	create, touch, resume bool
	batch                 int
}

const (
	createBatch = 10_000 // relationships per transaction
	touchBatch  = 1_000  // where some exist: what a write may have
)

func importCommand(a *app) *cobra.Command {
	var f importFlags
	c := &cobra.Command{
		Use:   "import FILE|-",
		Short: "Write many relationships, from an export or a validation file",
		Long: fmt.Sprintf(`Reads relationships in the text form, in any other format of export, or from a validation
file (YAML), and writes them in many transactions. If it stops early, it prints how much was
written. --resume then continues, and accepts relationships that are already stored. A
transaction has %d relationships, or %d where some of them exist and are replaced.
If the server is overloaded or short of memory, each one is retried for two minutes.`, createBatch, touchBatch),
		Example: "  pemba relationship import relationships.txt\n  pemba relationship import big.ndjson --resume",
		Args:    exactly(1, "FILE or -"),
		RunE: func(c *cobra.Command, args []string) error {
			if f.batch < 0 {
				return usagef("--batch %d: it cannot be negative", f.batch)
			}
			return a.withClient(c.Context(), func(cl *client) error {
				return a.importFrom(c.Context(), cl, args[0], f)
			})
		},
	}
	c.Flags().BoolVar(&f.touch, "touch", false, "replace relationships that exist (the default)")
	c.Flags().BoolVar(&f.create, "create", false, "refuse relationships that exist")
	c.MarkFlagsMutuallyExclusive("touch", "create")
	c.Flags().BoolVar(&f.resume, "resume", false, "continue an interrupted import")
	c.Flags().IntVar(&f.batch, "batch", 0, "relationships per transaction")
	return c
}

func (a *app) importFrom(ctx context.Context, cl *client, name string, f importFlags) error {
	in, size, err := a.openInput(name)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // it was only read
	var s *schema.Schema
	err = whileOverloaded(ctx, func() (err error) {
		s, err = cl.schema(ctx)
		return err
	})
	if err != nil {
		return err
	}
	bar := a.byteProgress(size, "importing")
	text := bufio.NewReaderSize(textfile.NewReader(&countedReader{Reader: in, bar: bar}), maxLine)
	source := &source{in: text, schema: s}
	relationships := source.relationships()
	if startsValidation(text) {
		found, err := untilDone(ctx, func() ([]engine.Relationship, error) { return a.relationshipsOf(name, text, s) })
		if err != nil {
			bar.finish()
			return fmt.Errorf("nothing was written: %w", err)
		}
		source.lines, relationships = int64(len(found)), sound(found)
	}
	w := newImporter(cl, f)
	err = w.write(ctx, gated(s, relationships))
	bar.finish()
	switch {
	case err != nil && w.done.Transactions > 0:
		return fmt.Errorf("stopped after %s in %s: %w (go on with --resume)",
			counted(int(w.done.Relationships), "relationship"), counted(w.done.Transactions, "transaction"), err)
	case err != nil:
		return fmt.Errorf("nothing was written: %w", err)
	case source.lines == 0:
		return refusedf("%s is empty: it holds no relationship", displayName(name))
	}
	if w.done.Revision == "" { // bulk imports do not tell theirs
		err := whileOverloaded(ctx, func() error {
			stored, err := cl.schemaText(ctx, "")
			if err == nil {
				w.done.Revision = stored.readAt
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	w.done.Revision = cl.number(ctx, w.done.Revision)
	return a.printImported(w.done)
}

// importedJSON is what an import answers with.
type importedJSON struct {
	Revision      string `json:"revision"` // has all that was imported
	Transactions  int    `json:"transactions"`
	Relationships int64  `json:"relationships"`
	Unchanged     int64  `json:"unchanged"` // that --create --resume found stored
}

func (a *app) printImported(done importedJSON) error {
	text := fmt.Sprintf("revision %s: %s imported in %s", done.Revision,
		counted(int(done.Relationships), "relationship"), counted(done.Transactions, "transaction"))
	if done.Unchanged > 0 {
		text += fmt.Sprintf(", %d stored before", done.Unchanged)
	}
	return a.one([]string{"revision", "transactions", "relationships", "unchanged"}, item{
		text:  text,
		cells: []string{done.Revision, fmt.Sprint(done.Transactions), fmt.Sprint(done.Relationships), fmt.Sprint(done.Unchanged)},
		value: done,
	})
}

// source gives the relationships of an input, each checked, so that a fault
// names its line.
type source struct {
	in     *bufio.Reader
	schema *schema.Schema
	lines  int64 // that held a relationship
}

func (s *source) relationships() iter.Seq2[engine.Relationship, error] {
	return func(yield func(engine.Relationship, error) bool) {
		for l, err := range readRecords(s.in) {
			if err != nil {
				yield(engine.Relationship{}, err)
				return
			}
			s.lines++
			if strings.HasPrefix(l.text, "{") { // which may have been cut out of an array
				l.text = strings.TrimSuffix(l.text, ",")
			}
			r, err := backup.ParseLine(l.text)
			if err == nil {
				err = engine.Validate(s.schema, r)
			}
			if err != nil {
				yield(engine.Relationship{}, refusedf("%w", l.fault(err)))
				return
			}
			if !yield(r, nil) {
				return
			}
		}
	}
}

// sound gives relationships that are checked already.
func sound(found []engine.Relationship) iter.Seq2[engine.Relationship, error] {
	return func(yield func(engine.Relationship, error) bool) {
		for _, r := range found {
			if !yield(r, nil) {
				return
			}
		}
	}
}

// countedReader moves a bar by what is read.
type countedReader struct {
	io.Reader
	bar *progress
}

func (r *countedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.bar.add(int64(n))
	return n, err
}
