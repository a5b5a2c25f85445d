package relationshipcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backup/dirswap"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// SchemaReader reads the file of import --schema: a schema, or a model for a store. The schema
// commands provide it, because they import this package.
type SchemaReader func(ctx context.Context, a *cli.App, name string, inStore bool) (SchemaWriter, error)

// SchemaWriter writes what a SchemaReader has read. storeID is "" for the main schema.
type SchemaWriter func(cl *cli.Client, storeID string) error

// firstLoad is import --schema. As a restore does, it builds a node inside the data directory, and
// moves it into place only when it is complete. It reads its input once, so a pipe needs no copy.
type firstLoad struct {
	app     *cli.App
	options *ImportFlags
	name    string // of the input
	store   storeFlag

	load  *store.FirstLoad // nil until the node has its schema
	lines int64
}

// transactionFlags make no sense where nothing is stored, and no transaction is written.
var transactionFlags = []string{"replace", "resume", "batch", "dry-run", "confirm", "fail-on", "reason", "on-behalf-of"}

func (l *firstLoad) run(c *cobra.Command, schemaFile string, readSchema SchemaReader) (err error) {
	for _, flag := range transactionFlags {
		if c.Flags().Changed(flag) {
			return cli.Usagef("--schema creates a new directory in one step, so --%s does not apply: nothing was written", flag)
		}
	}
	if schemaFile == cli.StdinName && l.name == cli.StdinName {
		return cli.Usagef("standard input cannot have both the schema and the relationships: name a file for --schema")
	}
	dir, err := l.app.Directory("--schema creates a new data directory")
	if err != nil {
		return err
	}
	writeSchema, err := readSchema(c.Context(), l.app, schemaFile, l.store != "")
	if err != nil {
		return err
	}
	swap, err := dirswap.Open(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, swap.Close()) }()
	if swap.Resumed {
		l.app.Note("completed an interrupted import or restore of %s, whose data was already fully written", dir)
	}
	if swap.Held {
		return &cli.CodedError{Code: cli.ExitConflict, Err: fmt.Errorf("%s is not empty: name a new directory, or omit --schema to import into its store", dir)}
	}
	revision, err := l.build(c.Context(), swap.Next, writeSchema)
	if err != nil {
		return errors.Join(fmt.Errorf("nothing was written: %w", explainLoadError(dir, err)), swap.Discard())
	}
	if err := swap.Swap(); err != nil {
		return fmt.Errorf("the import was written to %s, but could not be moved into place; repeat the command: %w", swap.Next, err)
	}
	return printImported(l.app, importedJSON{Revision: fmt.Sprint(revision), Transactions: 1, Relationships: l.load.Distinct(), StoreID: l.options.change.storeID})
}

// build creates the node in dir, and returns its revision.
func (l *firstLoad) build(ctx context.Context, dir string, writeSchema SchemaWriter) (revision store.Revision, err error) {
	config, err := l.app.StoreConfig()
	if err != nil {
		return 0, err
	}
	config.CacheBytes = -1 // nothing is read
	n, err := l.app.StartNode(ctx, dir, config)
	if err != nil {
		return 0, err
	}
	rules, err := l.prepare(ctx, n, dir, writeSchema)
	if err := errors.Join(err, n.Stop()); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, l.load.Close()) }()
	if err := l.read(ctx, rules); err != nil {
		return 0, err
	}
	bar := l.app.Progress(l.lines, "sorting")
	err = l.load.Index(ctx, bar.Set)
	bar.Finish()
	if err != nil {
		return 0, err
	}
	bar = l.app.Progress(2*l.load.Distinct(), "writing both indexes")
	defer bar.Finish()
	err = replica.Fill(ctx, replica.Config{Dir: dir, Store: config, Logger: l.app.QuietLog()}, func(s *store.Store) error {
		revision = s.Head()
		return l.load.Fill(ctx, s, bar.Set)
	})
	return revision, err
}

// prepare gives the node its schema or its store, and sets l.load.
func (l *firstLoad) prepare(ctx context.Context, n *cli.Node, dir string, writeSchema SchemaWriter) (*inputRules, error) {
	cl := cli.NewClient(n.Conn)
	storeID, err := createStore(ctx, cl, string(l.store))
	if err != nil {
		return nil, err
	}
	l.options.change.storeID = storeID
	if err := writeSchema(cl, storeID); err != nil {
		return nil, err
	}
	config, err := n.Server.FirstLoad(ctx, storeID)
	if err != nil {
		return nil, err
	}
	config.Dir = dir
	config.Time = time.Now()
	config.Create = l.options.Create
	convert := config.Convert
	config.Convert = func(r engine.Relationship) (engine.Relationship, error) {
		stored, err := convert(r)
		if err != nil {
			return r, cli.Refusedf("%s: %s", r.Key(), status.Convert(err).Message())
		}
		return stored, nil
	}
	l.load = store.NewFirstLoad(config)
	return readRules(ctx, cl, storeID)
}

// createStore takes a name, or the id that applications already use. It returns the id, or "" for "".
func createStore(ctx context.Context, cl *cli.Client, named string) (string, error) {
	switch {
	case named == "":
		return "", nil
	case openfga.IsID(named):
		_, err := cl.Stores.ImportStore(ctx, &pembav1.ImportStoreRequest{StoreId: named, Name: named})
		return named, err
	}
	created, err := cl.OpenFGA.CreateStore(ctx, &fga.CreateStoreRequest{Name: named})
	return created.GetId(), err
}

// read passes the input to l.load, with the checks of any import.
func (l *firstLoad) read(ctx context.Context, rules *inputRules) error {
	file, size, err := l.app.OpenInput(l.name)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it was only read
	if err := l.noteSpace(size); err != nil {
		return err
	}
	in := interruptible(ctx, file)
	defer func() { _ = in.Close() }() // it never fails
	bar := l.app.ByteProgress(size, "reading")
	defer bar.Finish()
	text := bufio.NewReaderSize(textfile.NewReader(&countedReader{Reader: in, bar: bar}), cli.MaxLine)
	lines := &source{in: text, check: rules.check, tuples: rules.inStore, bar: bar}
	if l.options.asIs || cli.StartsValidation(text) {
		err = l.addAll(ctx, lines, rules)
	} else if err = lines.inspect(ctx, rules.schema, l.load.Dir, l.load.Add); err == nil {
		l.options.warnings.print(&lines.found, bar)
	}
	l.lines = lines.lines
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err == nil && l.lines == 0 {
		return errEmptyInput(l.name)
	}
	return err
}

func (l *firstLoad) addAll(ctx context.Context, lines *source, rules *inputRules) error {
	lines.warnings = l.options.warnings
	relationships, err := l.options.relationshipsOf(ctx, l.app, l.name, lines, rules)
	if err != nil {
		return err
	}
	for r, err := range relationships {
		if err == nil {
			err = l.load.Add(r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// interruptible returns a reader that fails when ctx ends, even while it waits for a pipe.
func interruptible(ctx context.Context, in io.Reader) io.ReadCloser {
	r, w := io.Pipe()
	go func() {
		stop := context.AfterFunc(ctx, func() { _ = w.CloseWithError(ctx.Err()) }) // it never fails
		defer stop()
		_, err := io.Copy(w, in)
		_ = w.CloseWithError(err) // it never fails
	}()
	return r
}

// The disk space that a first load takes at its peak, for each byte of the text form: both indexes
// as tables, and one as sorted runs. Tuples also have longer keys, a time and a log of changes.
const (
	spacePerByte        = 4
	spacePerByteInStore = 7
)

// noteSpace refuses nothing, because JSON and repeated lines take much less. size is -1 if unknown.
func (l *firstLoad) noteSpace(size int64) error {
	free, total, err := l.load.Space()
	if err != nil || total == 0 {
		return err
	}
	factor := uint64(spacePerByte)
	if l.store != "" {
		factor = spacePerByteInStore
	}
	if size < 0 {
		l.app.Note("this needs about %d times the size of its input in disk space; %s are free", factor, humanize.Bytes(free))
		return nil
	}
	need := factor * uint64(size)
	if need > free {
		l.app.Note("warning: this needs about %s of disk space, but only %s are free; if the disk fills, nothing is written", humanize.Bytes(need), humanize.Bytes(free))
	} else {
		l.app.Note("this needs about %s of disk space; %s are free", humanize.Bytes(need), humanize.Bytes(free))
	}
	return nil
}

// explainLoadError gives the errors of the store the exit codes that a server's answers have.
func explainLoadError(dir string, err error) error {
	if full, ok := errors.AsType[*store.DiskFullError](err); ok {
		return cli.Refusedf("the disk of %s is full, with %s free: enlarge it, or name a directory on another disk", dir, humanize.Bytes(full.Free))
	}
	if twice, ok := errors.AsType[*store.AlreadyExistsError](err); ok {
		return &cli.CodedError{Code: cli.ExitConflict, Err: fmt.Errorf("the input has %s twice: keep one line, or omit --create", withoutNamespace(twice.Relationship))}
	}
	if refused, ok := errors.AsType[*store.TupleError](err); ok {
		return cli.Refusedf("the tuple %s %s", withoutNamespace(refused.Relationship), refused.Fault)
	}
	return err
}

func withoutNamespace(r engine.Relationship) engine.Relationship {
	if namespace, _, inStore := strings.Cut(r.Resource.Type, ":"); inStore {
		return fgamodel.Prefix(namespace + ":").Plain(r)
	}
	return r
}

// hintedSize is that of about a million short lines.
const hintedSize = 32 << 20

// hintFirstLoad mentions --schema if a large input is about to go into an empty store.
func hintFirstLoad(ctx context.Context, a *cli.App, cl *cli.Client, storeID string, size int64) {
	if size >= hintedSize && storesNothing(ctx, cl, storeID) {
		a.Note("note: nothing is stored yet, and a new data directory loads several times as fast: see --schema in `pemba relationship import --help`")
	}
}

// storesNothing is false if the server does not tell.
func storesNothing(ctx context.Context, cl *cli.Client, storeID string) bool {
	if storeID != "" {
		d, err := cl.Stores.DescribeStore(ctx, &pembav1.DescribeStoreRequest{StoreId: storeID})
		return err == nil && d.GetTuples() == 0
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := cl.Permissions.ExportBulkRelationships(ctx, &v1.ExportBulkRelationshipsRequest{Consistency: cli.ConsistencyAt(""), OptionalLimit: 1})
	if err != nil {
		return false
	}
	page, err := stream.Recv()
	return errors.Is(err, io.EOF) || (err == nil && len(page.GetRelationships()) == 0)
}
