package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/backup/dirswap"
	"github.com/pemba-authz/pemba/internal/backup/objstore"
	"github.com/pemba-authz/pemba/internal/change/discarded"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

func backupRestoreCommand(a *cli.App) *cobra.Command {
	var f restoreFlags
	var point pointFlags
	var key func() (backup.Key, error)
	c := &cobra.Command{
		Use:   "restore FILE|LOCATION",
		Short: "Restore a backup into a directory or an empty store",
		Long: `Verifies the entire backup, writes it into an empty store, and compares the result
with the backup. The store answers no check before that has succeeded. FILE may be
compressed or encrypted; - is standard input. LOCATION is the --backup-to of a cluster: it is
restored to its latest revision, or to the revision or time of --at (point-in-time recovery).

With --at, it counts the revocations that follow the target, and saves all later changes for
"pemba backup repeat-revocations": as ` + discardedFile + ` in the data directory, or in the
working directory if it restores into a server.

` + restoreHistoryHelp,
		Example: "  pemba backup restore monday.backup --data-dir new\n  pemba backup restore s3://backups/pemba --at 2026-03-01T14:30:00Z --data-dir new --new-cluster\n  pemba backup restore monday.backup --data-dir /var/lib/pemba/data --replace",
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
			if isLocation(args[0]) && !objstore.IsURL(args[0]) && cli.IsInside(args[0], t.Dir) {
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
		if err := restoreOnline(ctx, a, cl, b); err != nil {
			return err
		}
		b.noteEndedSessions(a)
		b.discarded.saveInWorkingDirectory(a)
		return printBackup(a, "restored", b.summary())
	})
}

// restoreOnline keeps a marker in the schema until the data has been verified, so that a partial or
// wrong restore answers nothing.
func restoreOnline(ctx context.Context, a *cli.App, cl *cli.Client, b *backupSource) error {
	if err := requireEmpty(ctx, cl, b); err != nil {
		return err
	}
	suspend := needsRestoreMarker(b.head.Schema)
	text := b.head.Schema
	if suspend {
		text += importstate.RestoreMarker
	}
	want, at, err := load(ctx, a, cl, b, text)
	if err != nil {
		return err
	}
	err = compareServer(ctx, a, cl, want, at)
	if cli.Is[*mismatchError](err) {
		err = errors.Join(err, deleteStores(ctx, cl, want))
	}
	if err == nil && suspend {
		ending := metadata.AppendToOutgoingContext(ctx, headers.Suspend, "end")
		_, err = cl.Schemas.WriteSchema(ending, &v1.WriteSchemaRequest{Schema: b.head.Schema})
	}
	if err != nil {
		return fmt.Errorf("the store contains an unverified restore: restore into a new one that no other client writes to: %w", err)
	}
	return nil
}

// needsRestoreMarker is false for a schema that defines nothing, or was backed up during a suspension.
func needsRestoreMarker(text string) bool {
	s, err := cli.CompileSchema("", text)
	if text == "" || err != nil {
		return false // the server reports an invalid schema
	}
	return s.Type(importstate.CopyInProgress) == nil && s.Type(importstate.WriteInProgress) == nil
}

// backupSource is a backup that was checked.
type backupSource struct {
	file io.ReadCloser
	key  backup.Key
	head backup.Head
	end  backup.End

	// Only a continuous backup has these.
	counters  []store.Counter
	replayed  *contents      // of the state from which file was exported
	discarded *discardedList // nil if no change follows the target

	// sorted, if not nil, takes the relationships instead of the client, for replica.Fill.
	sorted *store.Sorted

	newCluster   bool // the result runs beside the original, so read leaves out the portal's visits
	endsSessions bool // read has left out a session or a one-time link
}

// noteEndedSessions says what users and administrators must do after the restore.
func (b *backupSource) noteEndedSessions(a *cli.App) {
	if b.endsSessions {
		a.Note("sessions and one-time links were not restored: users sign in again, and open invitations must be sent again")
	}
}

func (b *backupSource) summary() backupJSON {
	return backupJSON{b.head.Name(), b.end.Relationships, b.end.Documents, b.end.Sealed}
}

// restoredJSON is what a restored directory is.
type restoredJSON struct {
	backupJSON
	Cluster  string `json:"cluster"`
	Epoch    uint64 `json:"epoch"`
	Timeline string `json:"history"`

	Discarded map[discarded.Kind]int `json:"discarded,omitempty"`
}

// restoreDir makes the directory of a stopped node of a backup.
func restoreDir(ctx context.Context, a *cli.App, dir string, open backupOpener, flags restoreFlags) (err error) {
	if flags.maxVersion, err = maxVersionFromEnv(); err != nil {
		return err
	}
	s, err := dirswap.Open(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if s.Resumed {
		a.Note("completed an interrupted restore of %s, whose data was already fully written", dir)
	}
	if s.Held && !flags.replace {
		return &cli.CodedError{Code: cli.ExitConflict, Err: fmt.Errorf("the store in %s is not empty: pass --replace to overwrite it, or restore into a new directory", dir)}
	}
	b, err := open(s.Work)
	if err != nil {
		return errors.Join(err, s.Discard())
	}
	b.newCluster = flags.newCluster
	config, err := restoreConfig(a, dir, s, b.head, flags)
	if err == nil {
		err = restoreNode(ctx, a, config, b)
	}
	_ = b.file.Close() // it was only read
	if twice, ok := errors.AsType[*store.DuplicateUpdateError](err); ok {
		err = cli.Refusedf("the backup has %s twice; `pemba backup verify` names the line", twice.Relationship.Key())
	}
	if err == nil {
		err = b.discarded.moveInto(s.Next)
	}
	if err != nil {
		return errors.Join(err, s.Discard())
	}
	if err := s.Swap(); err != nil {
		return fmt.Errorf("the backup was restored into %s but could not be moved into place: %w", s.Next, err)
	}
	done := b.summary()
	d := restoredJSON{done, fmt.Sprintf("%016x", config.Cluster), config.Epoch, fmt.Sprintf("%016x", config.Ancestry.ID), b.discarded.counts()}
	noteRestored(a, config)
	b.noteEndedSessions(a)
	b.discarded.note(a, filepath.Join(dir, discardedFile))
	return a.One([]string{"revision", "relationships", "documents", "sealed", "cluster", "epoch"}, cli.Item{
		Text:  done.text("restored", 0),
		Cells: []string{d.Revision, fmt.Sprint(d.Relationships), fmt.Sprint(d.Documents), fmt.Sprint(d.Sealed), d.Cluster, fmt.Sprint(d.Epoch)},
		Value: d,
	})
}

// restoreNode writes a backup into the new directory of a node, and verifies the result. If the
// relationships need more than one transaction, they are written as sorted tables instead, after
// everything else.
func restoreNode(ctx context.Context, a *cli.App, config replica.Config, b *backupSource) (err error) {
	if b.end.Relationships > config.Store.Thresholds.FillRelationships {
		s, compileErr := cli.CompileSchema("", b.head.Schema)
		if compileErr != nil {
			return compileErr
		}
		b.sorted = store.NewSorted(s, config.Dir)
		config.Store.CacheBytes = -1 // nothing is read
		defer func() { err = errors.Join(err, b.sorted.Close()) }()
	}
	n, err := a.StartNodeForRestore(ctx, config)
	if err != nil {
		return err
	}
	want, _, err := load(ctx, a, cli.NewClient(n.Conn), b, b.head.Schema)
	if err := errors.Join(err, n.Stop()); err != nil {
		return err
	}
	existing := replica.Config{Dir: config.Dir, Store: config.Store, Logger: config.Logger}
	if b.sorted != nil {
		if err := replica.Fill(ctx, existing, func(s *store.Store) error { return s.Fill(ctx, b.sorted) }); err != nil {
			return err
		}
	}
	return compareDirectory(ctx, a, config, want)
}
