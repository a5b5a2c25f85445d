package backupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/relationshipcmd"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// requireEmpty refuses a store that has data of a kind that the backup has too.
func requireEmpty(ctx context.Context, cl *cli.Client, b *backupSource) error {
	switch stored, err := cl.SchemaText(ctx, ""); {
	case cli.IsCode(err, codes.NotFound):
	case err != nil:
		return err
	default:
		return &cli.CodedError{Code: cli.ExitConflict, Err: fmt.Errorf("the store is not empty: it has a schema since revision %s; restore into a new one, started without --portal or --bootstrap", cl.Number(ctx, stored.Written))}
	}
	if b.end.Documents == 0 {
		return nil
	}
	page, err := cl.Documents.ListDocuments(ctx, &pembav1.ListDocumentsRequest{Consistency: cli.ConsistencyAt(""), OptionalLimit: 1})
	if err == nil && len(page.GetDocuments()) > 0 {
		return &cli.CodedError{Code: cli.ExitConflict, Err: errors.New("the store is not empty: it has documents; restore into a new one")}
	}
	return err
}

// asRestore marks the calls of a restore: the history then does not date its relationships to the
// restore, and it may read what is not verified yet.
func asRestore(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, headers.Backup, "true")
}

// load writes a schema, and the relationships and documents of a backup. It returns what the store
// must then contain, and the token of the last write if that is known.
func load(ctx context.Context, a *cli.App, cl *cli.Client, b *backupSource, schema string) (want *contents, at string, err error) {
	if strings.HasSuffix(b.head.Schema, importstate.RestoreMarker) {
		a.Note("warning: the backup was taken during an incomplete restore, so checks and lookups will fail; restore that one's backup instead")
	} else if len(importstate.SuspensionOf(b.head.Schema).Permissions) > 0 {
		a.Note("warning: the backup was taken during a suspension, so checks of some permissions will fail; see `pemba cluster status`")
	}
	ctx = asRestore(ctx)
	since := ""
	if schema != "" || b.head.Format < backup.FormatStores {
		r, err := cl.Schemas.WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: schema})
		if err != nil {
			return nil, "", err
		}
		since = " since revision " + cl.Number(ctx, r.GetWrittenAt().GetToken())
	}
	if err := restoreCounters(ctx, a, cl, b); err != nil {
		return nil, "", err
	}
	bar := a.Progress(b.end.Relationships+b.end.Documents, "restoring")
	defer bar.Finish()
	want = newContents()
	d := &documentLoader{ctx: ctx, client: cl}
	relationships := b.read(want, d.add, bar.Each)
	if b.sorted != nil {
		if err := sortAll(ctx, b.sorted, relationships); err != nil {
			return nil, "", err
		}
		at, err = d.finish()
		return want, at, err
	}
	// The store is not in service yet, so a load that has no safe order may suspend it.
	suspending := metadata.AppendToOutgoingContext(ctx, headers.Suspend, "true")
	done, err := relationshipcmd.Import(suspending, a, cl, relationshipcmd.ImportFlags{Create: true}, relationships, bar)
	if err == nil {
		at, err = d.finish()
	}
	if err != nil {
		return nil, "", fmt.Errorf("stopped after at least %s, and the store contains a partial restore%s: restore it into a new one: %w",
			humanize.Count(int(done.Written), "relationship"), since, err)
	}
	return want, at, nil
}

// read yields the relationships of the backup, passes on the documents that a restore keeps, and
// adds both to seen. It ends with an error if they are not those of the replayed state.
func (b *backupSource) read(seen *contents, document func(*backup.Document) error, progress func() error) iter.Seq2[engine.Relationship, error] {
	return func(yield func(engine.Relationship, error) bool) {
		seen.schema = b.head.Schema
		lines := &backup.Reader{Key: b.key, Each: progress, Documents: func(d *backup.Document) error {
			if d.Sealed && portal.EndsWithRestore(d.Key, d.Value) {
				b.endsSessions = true
				return nil
			}
			if d.Sealed && b.newCluster && portal.IsVisit(d.Key, d.Value) {
				if b.replayed != nil {
					delete(b.replayed.documents, d.Key)
				}
				return nil
			}
			return cmp.Or(document(d), seen.addDocument(d))
		}}
		for r, err := range lines.Relationships(b.file) {
			if err == nil {
				seen.addRelationship(r)
			}
			if !yield(r, err) || err != nil {
				return
			}
		}
		if b.replayed == nil {
			return
		}
		if err := b.replayed.compare(seen, time.Time{}); err != nil {
			yield(engine.Relationship{}, err)
		}
	}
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
	token  string                    // of the last transaction
}

func (d *documentLoader) add(doc *backup.Document) error {
	class := pembav1.DocumentClass_DOCUMENT_CLASS_OPEN
	if doc.Sealed {
		class = pembav1.DocumentClass_DOCUMENT_CLASS_SEALED
	}
	stored := &pembav1.StoredDocument{Key: doc.Key, DocumentClass: class, Value: doc.Value, Chain: doc.Chain}
	if doc.Key == store.ClaimsKey || doc.Key == store.MovesKey || strings.HasPrefix(doc.Key, openfga.StoresPrefix) {
		d.last = append(d.last, stored)
		return nil
	}
	return d.append(stored)
}

func (d *documentLoader) append(doc *pembav1.StoredDocument) error {
	d.batch = append(d.batch, doc)
	d.bytes += len(doc.Key) + len(doc.Value)
	if len(d.batch) < documentBatch && d.bytes < documentBytes {
		return nil
	}
	return d.flush()
}

// finish writes the lists of sources and moves last, because they restrict writes, and the documents
// that make stores answer. It returns the token of its last transaction, or "" if it needed none.
func (d *documentLoader) finish() (string, error) {
	d.token = ""
	for _, doc := range d.last {
		if err := d.append(doc); err != nil {
			return "", err
		}
	}
	err := d.flush()
	return d.token, err
}

func (d *documentLoader) flush() error {
	if len(d.batch) == 0 {
		return nil
	}
	r, err := d.client.Backups.RestoreDocuments(d.ctx, &pembav1.RestoreDocumentsRequest{Documents: d.batch})
	d.token = r.GetWrittenAt().GetToken()
	d.batch = nil
	d.bytes = 0
	return err
}
