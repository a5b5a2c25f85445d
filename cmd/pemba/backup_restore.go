package main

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

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/objects"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/backup"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

func backupRestoreCommand(a *app) *cobra.Command {
	var f restoreFlags
	var point pointFlags
	var key func() (backup.Key, error)
	c := &cobra.Command{
		Use:   "restore FILE|LOCATION",
		Short: "Restore a backup into a directory or an empty store",
		Long: `Checks a backup to its last line, then writes it into an empty store. FILE may be
compressed or encrypted; - is standard input. LOCATION is the --backup-to of a cluster: it is
restored to its end, or to the revision or time of --at.

` + restoreHistoryHelp,
		Example: "  pemba backup restore monday.backup --data-dir new\n  pemba backup restore s3://backups/pemba --at 2026-03-01T14:30:00Z --data-dir new\n  pemba backup restore monday.backup --data-dir /var/lib/pemba --replace",
		Args:    exactly(1, "FILE|LOCATION"),
		RunE: func(c *cobra.Command, args []string) error {
			t, err := a.target()
			if err != nil {
				return err
			}
			if err := f.check(t.dir); err != nil {
				return err
			}
			k, err := key()
			if err != nil {
				return err
			}
			if isLocation(args[0]) && !objects.IsURL(args[0]) && isInside(args[0], t.dir) {
				return usagef("%s is inside the data directory, whose content a restore replaces: move it elsewhere first", args[0])
			}
			open, err := a.backupOpener(c, args[0], k, point)
			if err != nil {
				return err
			}
			if t.dir != "" {
				return a.restoreDir(c.Context(), t.dir, open, f)
			}
			return a.restoreServer(c.Context(), open)
		},
	}
	key = backupKeyOf(c, "file with the key that opens encrypted backups and sealed documents")
	point.register(c)
	f.register(c)
	return c
}

// restoreServer restores into the empty store of a server.
func (a *app) restoreServer(ctx context.Context, open backupOpener) (err error) {
	work := ""
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	b, err := open(func() (_ string, err error) {
		work, err = os.MkdirTemp("", "pemba-restore-")
		return work, err
	})
	if err != nil {
		return err
	}
	defer func() { _ = b.file.Close() }() // it was only read
	return a.withClient(ctx, func(cl *client) error {
		done, err := a.restore(ctx, cl, b)
		if err != nil {
			return err
		}
		return a.printBackup("restored", done)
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
func (a *app) restore(ctx context.Context, cl *client, b *backupSource) (backupJSON, error) {
	switch stored, err := cl.schemaText(ctx, ""); {
	case isCode(err, codes.NotFound):
	case err != nil:
		return backupJSON{}, err
	default:
		return backupJSON{}, &coded{exitConflict, fmt.Errorf("the store is not empty: it has a schema since revision %s; restore into a new one", cl.number(ctx, stored.written))}
	}
	if b.end.Documents > 0 {
		page, err := cl.documents.ListDocuments(ctx, &pembav1.ListDocumentsRequest{Consistency: consistencyAt(""), OptionalLimit: 1})
		if err != nil {
			return backupJSON{}, err
		}
		if len(page.GetDocuments()) > 0 {
			return backupJSON{}, &coded{exitConflict, errors.New("the store is not empty: it has documents; restore into a new one")}
		}
	}
	return backupJSON{b.head.Name(), b.end.Relationships, b.end.Documents, b.end.Sealed}, a.load(ctx, cl, b)
}

// load writes the schema, the relationships and the documents of a backup.
func (a *app) load(ctx context.Context, cl *client, b *backupSource) error {
	since := ""
	if b.head.Schema != "" || b.head.Format < backup.FormatStores {
		r, err := cl.schemas.WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: b.head.Schema})
		if err != nil {
			return err
		}
		since = " since revision " + cl.number(ctx, r.GetWrittenAt().GetToken())
	}
	if err := a.restoreCounters(ctx, cl, b); err != nil {
		return err
	}
	bar := a.progress(b.end.Relationships+b.end.Documents, "restoring")
	defer bar.finish()
	d := &documentLoader{ctx: ctx, client: cl}
	lines := &backup.Reader{Key: b.key, Documents: d.add, Each: bar.each}
	if b.sorted != nil {
		if err := sortAll(ctx, b.sorted, lines.Relationships(b.file)); err != nil {
			return err
		}
		return d.flush()
	}
	s, err := compileSchema("", b.head.Schema)
	if err != nil {
		return err
	}
	w := newImporter(cl, importFlags{create: true})
	err = w.write(ctx, gated(s, lines.Relationships(b.file)))
	if err == nil {
		err = d.flush()
	}
	if err != nil {
		return fmt.Errorf("stopped after %s, and the store holds a part of the backup%s: restore it into a new one: %w",
			counted(int(w.done.Relationships), "relationship"), since, err)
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
	client *client
	batch  []*pembav1.StoredDocument
	bytes  int
}

func (d *documentLoader) add(doc *backup.Document) error {
	class := pembav1.DocumentClass_DOCUMENT_CLASS_OPEN
	if doc.Sealed {
		class = pembav1.DocumentClass_DOCUMENT_CLASS_SEALED
	}
	d.batch = append(d.batch, &pembav1.StoredDocument{Key: doc.Key, DocumentClass: class, Value: doc.Value, Chain: doc.Chain})
	if d.bytes += len(doc.Key) + len(doc.Value); len(d.batch) < documentBatch && d.bytes < documentBytes {
		return nil
	}
	return d.flush()
}

func (d *documentLoader) flush() error {
	if len(d.batch) == 0 {
		return nil
	}
	_, err := d.client.backups.RestoreDocuments(d.ctx, &pembav1.RestoreDocumentsRequest{Documents: d.batch})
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
func (a *app) restoreDir(ctx context.Context, dir string, open backupOpener, flags restoreFlags) (err error) {
	s, err := openSwap(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if s.resumed {
		a.note("a restore of %s that was interrupted when its data was whole has been completed", dir)
	}
	if s.held && !flags.replace {
		return &coded{exitConflict, fmt.Errorf("the store in %s is not empty: --replace puts the backup in its place, or restore into a new directory", dir)}
	}
	b, err := open(s.work)
	if err != nil {
		return errors.Join(err, s.discard())
	}
	var done backupJSON
	config, err := a.restoreConfig(dir, s, b.head, flags)
	if err == nil {
		done, err = a.restoreNode(ctx, config, b)
	}
	_ = b.file.Close() // it was only read
	if twice, ok := errors.AsType[*store.DuplicateUpdateError](err); ok {
		err = refusedf("the backup has %s twice; `pemba backup verify` names the line", twice.Relationship.Key())
	}
	if err != nil {
		return errors.Join(err, s.discard())
	}
	if err := s.swap(); err != nil {
		return fmt.Errorf("the backup is restored into %s and could not be put in its place: %w", s.next, err)
	}
	d := restoredJSON{done, fmt.Sprintf("%016x", config.Cluster), config.Epoch, fmt.Sprintf("%016x", config.Lineage.ID)}
	a.noteRestored(config)
	return a.one([]string{"revision", "relationships", "documents", "sealed", "cluster", "epoch"}, item{
		text:  done.text("restored"),
		cells: []string{d.Revision, fmt.Sprint(d.Relationships), fmt.Sprint(d.Documents), fmt.Sprint(d.Sealed), d.Cluster, fmt.Sprint(d.Epoch)},
		value: d,
	})
}

// restoreNode writes a backup into the new directory of a node. If the relationships need more
// than one transaction, they are written as sorted tables instead, after everything else.
func (a *app) restoreNode(ctx context.Context, config replica.Config, b *backupSource) (done backupJSON, err error) {
	if b.end.Relationships > createBatch {
		s, compileErr := compileSchema("", b.head.Schema)
		if compileErr != nil {
			return done, compileErr
		}
		b.sorted, config.Store.CacheBytes = store.NewSorted(s, config.Dir), -1 // nothing is read
		defer func() { err = errors.Join(err, b.sorted.Close()) }()
	}
	n, err := a.startNodeOf(ctx, config)
	if err != nil {
		return done, err
	}
	done, err = a.restore(ctx, newClient(n.conn), b)
	if err = errors.Join(err, n.stop()); err != nil || b.sorted == nil {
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
