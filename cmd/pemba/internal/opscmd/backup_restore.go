package opscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/cmd/pemba/internal/datacmd"
	"github.com/pemba-authz/pemba/cmd/pemba/internal/objects"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/plural"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/backup"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

func backupRestoreCommand(a *cli.App) *cobra.Command {
	var f restoreFlags
	var point pointFlags
	var key func() (backup.Key, error)
	c := &cobra.Command{
		Use:   "restore FILE|LOCATION",
		Short: "Restore a backup into a directory or an empty store",
		Long: `Verifies the entire backup, then writes it into an empty store. FILE may be
compressed or encrypted; - is standard input. LOCATION is the --backup-to of a cluster: it is
restored to its latest revision, or to the revision or time of --at (point-in-time recovery).

` + restoreHistoryHelp,
		Example: "  pemba backup restore monday.backup --data-dir new\n  pemba backup restore s3://backups/pemba --at 2026-03-01T14:30:00Z --data-dir new\n  pemba backup restore monday.backup --data-dir /var/lib/pemba --replace",
		Args:    cli.ExactArgs(1, "FILE|LOCATION"),
		RunE: func(c *cobra.Command, args []string) error {
			t, err := a.Target()
			if err != nil {
				return err
			}
			if err := f.check(t.Dir); err != nil {
				return err
			}
			k, err := key()
			if err != nil {
				return err
			}
			if isLocation(args[0]) && !objects.IsURL(args[0]) && cli.IsInside(args[0], t.Dir) {
				return cli.Usagef("%s is inside the data directory, whose content a restore replaces: move it elsewhere first", args[0])
			}
			open, err := newBackupOpener(a, c, args[0], k, point)
			if err != nil {
				return err
			}
			if t.Dir != "" {
				return restoreDir(c.Context(), a, t.Dir, open, f)
			}
			return restoreServer(c.Context(), a, open)
		},
	}
	key = backupKeyOf(c, "private key file for decrypting backups and sealed documents")
	point.register(c)
	f.register(c)
	return c
}

// restoreServer restores into the empty store of a server.
func restoreServer(ctx context.Context, a *cli.App, open backupOpener) (err error) {
	work := ""
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	b, err := open(func() (_ string, err error) {
		work, err = makeTempDir("", "pemba-restore-")
		return work, err
	})
	if err != nil {
		return err
	}
	defer func() { _ = b.file.Close() }() // it was only read
	return a.WithClient(ctx, func(cl *cli.Client) error {
		done, err := restore(ctx, a, cl, b)
		if err != nil {
			return err
		}
		return printBackup(a, "restored", done)
	})
}

// backupSource is a backup that was checked.
type backupSource struct {
	file io.ReadCloser
	key  backup.Key
	head backup.Head
	end  backup.End

	counters []store.Counter // only a continuous backup has them

	// sorted, if not nil, takes the relationships instead of the client, for replica.Fill.
	sorted *store.Sorted
}

// restore writes a backup into a store that must be empty.
func restore(ctx context.Context, a *cli.App, cl *cli.Client, b *backupSource) (backupJSON, error) {
	switch stored, err := cl.SchemaText(ctx, ""); {
	case cli.IsCode(err, codes.NotFound):
	case err != nil:
		return backupJSON{}, err
	default:
		return backupJSON{}, &cli.CodedError{Code: cli.ExitConflict, Err: fmt.Errorf("the store is not empty: it has a schema since revision %s; restore into a new one", cl.Number(ctx, stored.Written))}
	}
	if b.end.Documents > 0 {
		page, err := cl.Documents.ListDocuments(ctx, &pembav1.ListDocumentsRequest{Consistency: cli.ConsistencyAt(""), OptionalLimit: 1})
		if err != nil {
			return backupJSON{}, err
		}
		if len(page.GetDocuments()) > 0 {
			return backupJSON{}, &cli.CodedError{Code: cli.ExitConflict, Err: errors.New("the store is not empty: it has documents; restore into a new one")}
		}
	}
	return backupJSON{b.head.Name(), b.end.Relationships, b.end.Documents, b.end.Sealed}, load(ctx, a, cl, b)
}

// load writes the schema, the relationships and the documents of a backup.
func load(ctx context.Context, a *cli.App, cl *cli.Client, b *backupSource) error {
	since := ""
	if b.head.Schema != "" || b.head.Format < backup.FormatStores {
		r, err := cl.Schemas.WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: b.head.Schema})
		if err != nil {
			return err
		}
		since = " since revision " + cl.Number(ctx, r.GetWrittenAt().GetToken())
	}
	if err := restoreCounters(ctx, a, cl, b); err != nil {
		return err
	}
	bar := a.Progress(b.end.Relationships+b.end.Documents, "restoring")
	defer bar.Finish()
	d := &documentLoader{ctx: ctx, client: cl}
	lines := &backup.Reader{Key: b.key, Documents: d.add, Each: bar.Each}
	if b.sorted != nil {
		if err := sortAll(ctx, b.sorted, lines.Relationships(b.file)); err != nil {
			return err
		}
		return d.finish()
	}
	done, err := datacmd.Import(ctx, a, cl, datacmd.ImportFlags{Create: true}, lines.Relationships(b.file), bar)
	if err == nil {
		err = d.finish()
	}
	if err != nil {
		return fmt.Errorf("stopped after at least %s, and the store contains a partial restore%s: restore it into a new one: %w",
			plural.Count(int(done.Written), "relationship"), since, err)
	}
	return nil
}

func sortAll(ctx context.Context, to *store.Sorted, all iter.Seq2[engine.Relationship, error]) error {
	for r, err := range all {
		if err == nil {
			err = to.Add(r)
		}
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// Bounds of one transaction of documents.
const (
	documentBatch = 100
	documentBytes = 256 << 10
)

// documentLoader writes documents, several in one transaction.
type documentLoader struct {
	ctx    context.Context
	client *cli.Client
	batch  []*pembav1.StoredDocument
	bytes  int
	last   []*pembav1.StoredDocument // see finish
}

func (d *documentLoader) add(doc *backup.Document) error {
	class := pembav1.DocumentClass_DOCUMENT_CLASS_OPEN
	if doc.Sealed {
		class = pembav1.DocumentClass_DOCUMENT_CLASS_SEALED
	}
	stored := &pembav1.StoredDocument{Key: doc.Key, DocumentClass: class, Value: doc.Value, Chain: doc.Chain}
	if doc.Key == store.ClaimsKey || doc.Key == store.MovesKey {
		d.last = append(d.last, stored)
		return nil
	}
	d.batch = append(d.batch, stored)
	if d.bytes += len(doc.Key) + len(doc.Value); len(d.batch) < documentBatch && d.bytes < documentBytes {
		return nil
	}
	return d.flush()
}

// finish writes the lists of sources and moves last, because they restrict writes.
func (d *documentLoader) finish() error {
	d.batch = append(d.batch, d.last...)
	return d.flush()
}

func (d *documentLoader) flush() error {
	if len(d.batch) == 0 {
		return nil
	}
	_, err := d.client.Backups.RestoreDocuments(d.ctx, &pembav1.RestoreDocumentsRequest{Documents: d.batch})
	d.batch, d.bytes = nil, 0
	return err
}

// restoredJSON is what a restored directory is.
type restoredJSON struct {
	backupJSON
	Cluster string `json:"cluster"`
	Epoch   uint64 `json:"epoch"`
	History string `json:"history"`
}

// restoreDir makes the directory of a stopped node of a backup.
func restoreDir(ctx context.Context, a *cli.App, dir string, open backupOpener, flags restoreFlags) (err error) {
	s, err := openSwap(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if s.resumed {
		a.Note("completed an interrupted restore of %s, whose data was already fully written", dir)
	}
	if s.held && !flags.replace {
		return &cli.CodedError{Code: cli.ExitConflict, Err: fmt.Errorf("the store in %s is not empty: pass --replace to overwrite it, or restore into a new directory", dir)}
	}
	b, err := open(s.work)
	if err != nil {
		return errors.Join(err, s.discard())
	}
	var done backupJSON
	config, err := restoreConfig(a, dir, s, b.head, flags)
	if err == nil {
		done, err = restoreNode(ctx, a, config, b)
	}
	_ = b.file.Close() // it was only read
	if twice, ok := errors.AsType[*store.DuplicateUpdateError](err); ok {
		err = cli.Refusedf("the backup has %s twice; `pemba backup verify` names the line", twice.Relationship.Key())
	}
	if err != nil {
		return errors.Join(err, s.discard())
	}
	if err := s.swap(); err != nil {
		return fmt.Errorf("the backup was restored into %s but could not be moved into place: %w", s.next, err)
	}
	d := restoredJSON{done, fmt.Sprintf("%016x", config.Cluster), config.Epoch, fmt.Sprintf("%016x", config.Lineage.ID)}
	noteRestored(a, config)
	return a.One([]string{"revision", "relationships", "documents", "sealed", "cluster", "epoch"}, cli.Item{
		Text:  done.text("restored"),
		Cells: []string{d.Revision, fmt.Sprint(d.Relationships), fmt.Sprint(d.Documents), fmt.Sprint(d.Sealed), d.Cluster, fmt.Sprint(d.Epoch)},
		Value: d,
	})
}

// restoreNode writes a backup into the new directory of a node. If the relationships need more
// than one transaction, they are written as sorted tables instead, after everything else.
func restoreNode(ctx context.Context, a *cli.App, config replica.Config, b *backupSource) (done backupJSON, err error) {
	if b.end.Relationships > datacmd.CreateBatch {
		s, compileErr := cli.CompileSchema("", b.head.Schema)
		if compileErr != nil {
			return done, compileErr
		}
		b.sorted, config.Store.CacheBytes = store.NewSorted(s, config.Dir), -1 // nothing is read
		defer func() { err = errors.Join(err, b.sorted.Close()) }()
	}
	n, err := a.StartNodeOf(ctx, config)
	if err != nil {
		return done, err
	}
	done, err = restore(ctx, a, cli.NewClient(n.Conn), b)
	if err = errors.Join(err, n.Stop()); err != nil || b.sorted == nil {
		return done, err
	}
	return done, replica.Fill(ctx, replica.Config{Dir: config.Dir, Store: config.Store, Logger: config.Logger}, b.sorted)
}

// isStore reports whether a directory holds anything but what every disk has.
func isStore(dir string) (bool, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	for _, e := range entries {
		if !spared(e.Name()) {
			return true, nil
		}
	}
	return false, err
}
