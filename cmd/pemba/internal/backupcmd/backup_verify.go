package backupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

func backupVerifyCommand(a *cli.App) *cobra.Command {
	var key func() (backup.Key, error)
	var there bool
	var history string
	c := &cobra.Command{
		Use:   "verify FILE…",
		Short: "Check that backups are complete and can be restored",
		Long: `Reads backups in full: compares counts and checksum, compiles the schema, and
checks every relationship, constraint and hash chain record against it, as a store does. It
needs no store, but it needs the private key of an encrypted backup. With --on-server the
server reads them from its directory (pemba backup list), with its own key. - is standard input.

Given the location of a continuous backup, it loads every full backup and replays all changes
in a temporary directory (TMPDIR), and compares the state hash of each revision. It then restores
the newest revision there, and compares the result as pemba backup restore does. Revisions from
before a key rotation are skipped with a warning, unless the key file also has the old key.
It prints the time at which the backup ends, because a valid backup can still be stale.

Exit codes: 0 all backups are valid, 3 at least one is invalid, 1 a backup could not be read,
4 the end of a continuous backup needs another key.`,
		Example: "  pemba backup verify backups/*.backup",
		Args:    cli.MinArgs(1, "FILE…"),
		RunE: func(c *cobra.Command, args []string) error {
			if there {
				return a.WithClient(c.Context(), func(cl *cli.Client) error { return verifyThere(c.Context(), a, cl, args) })
			}
			k, err := key()
			if err != nil {
				return err
			}
			return verifyBackups(c.Context(), a, cli.Matched(args), history, k)
		},
	}
	key = backupKeyOf(c, "private key file for decrypting backups and sealed documents")
	c.Flags().StringVar(&history, "history", "", "verify only this history of a location")
	c.Flags().BoolVar(&there, "on-server", false, "have the server verify backups in its directory")
	return c
}

func verifyBackups(ctx context.Context, a *cli.App, names []string, history string, key backup.Key) error {
	out := a.List("file", "revision", "relationships", "documents", "sealed", "error", "tuples")
	var verdict error
	for _, name := range names {
		results, err := verifyBackup(ctx, a, name, history, key)
		if err != nil {
			return errors.Join(err, out.Close())
		}
		for _, d := range results {
			label := cli.Words(name, d.Timeline)
			text := backupJSON{d.Revision, d.Relationships, d.Documents, d.Sealed}.text(label+" holds", d.Tuples)
			if d.Until != "" {
				text += ", the state as of " + d.Until
			}
			if d.Error != "" {
				text = label + ": " + d.Error
			}
			if d.needsKey {
				verdict = cmp.Or[error](verdict, cli.Refusedf("%s was not verified: add its private key to the file of --backup-key", label))
			} else if d.Error != "" {
				verdict = cli.ErrNegative
			}
			for _, skipped := range d.Unverified {
				a.Note("warning: %s", skipped)
			}
			cells := []string{label, d.Revision, fmt.Sprint(d.Relationships), fmt.Sprint(d.Documents), fmt.Sprint(d.Sealed), d.Error, fmt.Sprint(d.Tuples)}
			if err := out.Add(cli.Item{Text: text, Cells: cells, Value: d}); err != nil {
				return err
			}
		}
	}
	return cmp.Or(out.Close(), verdict)
}

func verifyBackup(ctx context.Context, a *cli.App, name, history string, key backup.Key) ([]verifiedBackupJSON, error) {
	if isLocation(name) {
		return verifyLocation(ctx, a, name, history, key)
	}
	if history != "" {
		return nil, cli.Usagef("--history needs the location of a continuous backup, and %s is neither a directory nor an s3:// URL", name)
	}
	d := verifiedBackupJSON{File: name}
	count := func(doc *backup.Document) error {
		n, err := openfga.CountTuples(doc.Key, doc.Value)
		d.Tuples += n
		return err
	}
	err := readStream(ctx, a, name, func(r io.Reader) error {
		head, end, err := backup.VerifyStream(r, &backup.Reader{Key: key, Documents: count})
		d.Revision = head.Name()
		d.Relationships = end.Relationships
		d.Documents = end.Documents
		d.Sealed = end.Sealed
		return err
	})
	if cli.Is[*os.PathError](err) || errors.Is(err, os.ErrNotExist) || errors.Is(err, os.ErrPermission) || errors.Is(err, context.Canceled) {
		return nil, err
	}
	if err != nil {
		d.Error = err.Error()
	}
	return []verifiedBackupJSON{d}, nil
}

// rehearse restores a replayed store into a temporary directory, exactly as `backup restore` would,
// and records the result.
func (d *verifiedBackupJSON) rehearse(ctx context.Context, a *cli.App, scratch *store.Store) (err error) {
	work, err := makeTempDir("", "pemba-verify-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	b, err := exportScratch(ctx, scratch, backup.Head{}, work)
	if err != nil {
		return err
	}
	defer func() { _ = b.file.Close() }() // it was only read
	config, err := a.StoreConfig()
	if err != nil {
		return err
	}
	err = restoreNode(ctx, a, replica.Config{Dir: filepath.Join(work, "data"), Store: config, Logger: a.QuietLog()}, b)
	if mismatch, ok := errors.AsType[*mismatchError](err); ok {
		d.Error = mismatch.Error()
		return nil
	}
	d.Revision = b.head.Name()
	d.Relationships = b.end.Relationships
	d.Tuples = b.replayed.tuples.count
	d.Documents = b.end.Documents
	d.Sealed = b.end.Sealed
	return err
}

// verifiedBackupJSON is what was found out about a backup.
type verifiedBackupJSON struct {
	File          string `json:"file"`
	Timeline      string `json:"history,omitempty"`
	Revision      string `json:"revision"`
	Relationships int64  `json:"relationships"`
	Tuples        int64  `json:"tuples,omitempty"` // of all stores
	Documents     int64  `json:"documents"`
	Sealed        int64  `json:"sealed"`
	Error         string `json:"error,omitempty"`
	Until         string `json:"until,omitempty"` // the end of a continuous backup

	Unverified []string `json:"unverified,omitempty"` // revisions that need an earlier key
	needsKey   bool     // Error reports no damage
}
