package backupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/relationshipcmd"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/backup/objstore"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func BackupCommands(a *cli.App) *cobra.Command {
	return cli.Group("backup", "Create, verify and restore backups", `A backup is the schema, all relationships that have not expired and all documents of one
revision. It is text: a line with the schema and its origin, a line for each
document and each relationship as NDJSON, and a line with their counts and the SHA-256
of all preceding lines. --backup-key encrypts all of it to a key (`+"`pemba backup key`"+`). A store
with sealed documents can be backed up only with a key, because they never leave the server
unencrypted.

A server with --backup-to LOCATION backs up continuously. list, verify and restore take that location.`,
		backupCreateCommand(a), backupVerifyCommand(a), backupRestoreCommand(a), backupScheduleCommand(a), backupKeyCommand(a),
		backupListCommand(a), backupTakeCommand(a), relationshipcmd.RepeatRevocationsCommand(a))
}

// backupJSON is what the commands answer with.
type backupJSON struct {
	Revision      string `json:"revision"`
	Relationships int64  `json:"relationships"`
	Documents     int64  `json:"documents"`
	Sealed        int64  `json:"sealed"`
}

// text mentions tuples only if some were counted.
func (b backupJSON) text(did string, tuples int64) string {
	what := []string{humanize.Count(int(b.Relationships), "relationship")}
	if tuples > 0 {
		what = append(what, humanize.Count(int(tuples), "tuple"))
	}
	if b.Documents > 0 {
		what = append(what, humanize.Count(int(b.Documents), "document"))
	}
	if b.Sealed > 0 {
		what = append(what, humanize.Count(int(b.Sealed), "sealed document"))
	}
	last := len(what) - 1
	if last > 0 {
		what = []string{strings.Join(what[:last], ", "), what[last]}
	}
	return fmt.Sprintf("%s %s of revision %s", did, strings.Join(what, " and "), b.Revision)
}

func printBackup(a *cli.App, did string, b backupJSON) error {
	return a.One([]string{"revision", "relationships", "documents", "sealed"}, cli.Item{
		Text:  b.text(did, 0),
		Cells: []string{b.Revision, fmt.Sprint(b.Relationships), fmt.Sprint(b.Documents), fmt.Sprint(b.Sealed)},
		Value: b,
	})
}

func backupCreateCommand(a *cli.App) *cobra.Command {
	var at string
	var packing backup.Encoding
	var key func() (backup.Key, error)
	c := &cobra.Command{
		Use:   "create FILE",
		Short: "Write a backup of one revision into a file",
		Long: `Writes a backup. The file appears under its name when it is complete, and only its owner can
read it. FILE may be a named pipe, or - for standard output.

--backup-key encrypts the whole file; the public key is sufficient. The flag is required if the
store has sealed documents, in which the Customer Portal keeps accounts and sessions.`,
		Example: "  pemba backup create monday.backup\n  pemba backup create monday.backup --backup-key backup.key",
		Args:    cli.ExactArgs(1, "FILE"),
		RunE: func(c *cobra.Command, args []string) error {
			if objstore.IsURL(args[0]) {
				return cli.Usagef("backup create writes a file, or to standard output with -; `pemba serve --backup-to` writes to a bucket")
			}
			k, err := key()
			if err != nil {
				return err
			}
			return a.WithClientAt(c.Context(), at, func(cl *cli.Client, at string) error {
				return saveBackup(c.Context(), a, cl, args[0], at, k, packing)
			})
		},
	}
	key = encodingFlags(c, &packing)
	cli.AtFlag(c, &at)
	return c
}

// writeBackup writes a backup of a revision, "" meaning the newest.
func writeBackup(ctx context.Context, a *cli.App, cl *cli.Client, f io.Writer, at string, key backup.Key) (backupJSON, error) {
	page, err := cl.Documents.ListDocuments(ctx, &pembav1.ListDocumentsRequest{Consistency: cli.ConsistencyAt(at), Prefix: openfga.StoresPrefix, OptionalLimit: 1})
	if err != nil {
		return backupJSON{}, err
	}
	at = cmp.Or(at, page.GetReadAt().GetToken())
	stores := len(page.GetDocuments()) > 0
	stored, err := cl.SchemaText(ctx, at)
	if stores && cli.IsCode(err, codes.NotFound) { // stores need no schema
		stored = cli.StoredSchema{ReadAt: at}
		err = nil
	}
	if err != nil {
		return backupJSON{}, err
	}
	format, err := backupFormat(ctx, cl, stored.ReadAt, stores)
	if err != nil {
		return backupJSON{}, err
	}
	head := backup.Head{
		Format: format, Revision: stored.ReadAt, Number: cl.Number(ctx, stored.ReadAt),
		Time: time.Now().UTC().Format(time.RFC3339), Schema: stored.Text,
		BackupKey: key.Public,
	}
	status, err := cl.Clusters.Status(ctx, &pembav1.StatusRequest{})
	if err != nil {
		return backupJSON{}, err
	}
	head.Cluster = status.GetCluster()
	head.Epoch = status.GetEpoch()
	head.Retention = backup.Retention{Age: status.GetRetention().AsDuration(), Revisions: status.GetRetentionRevisions()}
	bar := a.Progress(-1, "exporting")
	defer bar.Finish()
	w := backup.NewWriter(f)
	w.Each = bar.Each
	if err := w.Begin(head); err != nil {
		return backupJSON{}, err
	}
	for l, err := range documentsAt(ctx, cl, stored.ReadAt, key) { // first, as they may be refused
		if err == nil {
			err = w.Document(l)
		}
		if err != nil {
			return backupJSON{}, err
		}
	}
	err = w.Finish(cl.Exported(metadata.AppendToOutgoingContext(ctx, headers.Backup, "true"), stored.ReadAt))
	return backupJSON{head.Name(), w.End.Relationships, w.End.Documents, w.End.Sealed}, err
}

// backupFormat returns the oldest format that can hold a revision.
func backupFormat(ctx context.Context, c *cli.Client, at string, stores bool) (int, error) {
	page, err := c.Documents.ListDocuments(ctx, &pembav1.ListDocumentsRequest{Consistency: cli.ConsistencyAt(at), Prefix: portal.ErasedPrefix, OptionalLimit: 1})
	switch {
	case err != nil:
		return 0, err
	case len(page.GetDocuments()) > 0:
		return backup.FormatRedactions, nil
	}
	return backup.FormatFor(stores), nil
}

// documentsAt gives all documents of a revision: the parts of the sealed ones,
// encrypted to a key, then the open ones.
func documentsAt(ctx context.Context, c *cli.Client, at string, key backup.Key) iter.Seq2[*backup.Line, error] {
	return func(yield func(*backup.Line, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := c.Backups.ExportDocuments(ctx, &pembav1.ExportDocumentsRequest{Consistency: cli.ConsistencyAt(at), Recipient: key.Public})
		for err == nil {
			var page *pembav1.ExportDocumentsResponse
			if page, err = stream.Recv(); err != nil {
				break
			}
			if part := (&backup.Line{Sealed: page.GetSealed(), Count: int64(page.GetSealedDocuments())}); (len(part.Sealed) > 0 || part.Count > 0) && !yield(part, nil) {
				return
			}
			for _, d := range page.GetDocuments() {
				if !yield(&backup.Line{Document: &backup.Document{Key: d.GetKey(), Chain: d.GetChain(), Value: d.GetValue()}}, nil) {
					return
				}
			}
		}
		if !errors.Is(err, io.EOF) {
			yield(nil, err)
		}
	}
}
