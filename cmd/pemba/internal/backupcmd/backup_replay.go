package backupcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/backup/archive"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/server"
)

// pointFlags select a point in a continuous backup.
type pointFlags struct {
	at, history string
	lists       bool
}

func (f *pointFlags) register(c *cobra.Command) {
	c.Flags().StringVar(&f.at, "at", "", "restore a location to this revision number, time (RFC 3339) or duration before now (default: its end)")
	c.Flags().StringVar(&f.history, "history", "", "history to restore, if the location has several")
	c.Flags().BoolVar(&f.lists, "list-discarded", true, "with --at, read and save the later changes; false is faster for a copy that only answers questions about the past")
}

// backupOpener returns a checked backup. work creates a directory for temporary files.
type backupOpener func(work func() (string, error)) (*backupSource, error)

// newBackupOpener checks the arguments of a restore before the target is touched.
func newBackupOpener(a *cli.App, c *cobra.Command, name string, key backup.Key, f pointFlags) (backupOpener, error) {
	ctx := c.Context()
	targeted := f.at != ""
	open := func(dir string) (*backupSource, error) { return spoolBackup(ctx, a, name, dir, key) }
	switch {
	case isLocation(name):
		target, err := archive.ParseTarget(f.at, time.Now())
		if err != nil && targeted {
			return nil, cli.Usagef("--at %q: %w", f.at, err)
		}
		catalog, err := chooseTimeline(ctx, name, f.history)
		if err != nil {
			return nil, err
		}
		open = func(dir string) (*backupSource, error) {
			return replayBackup(ctx, a, catalog, target, key, dir, targeted && f.lists)
		}
	case targeted || f.history != "":
		return nil, cli.Usagef("--at and --history need the location of a continuous backup, and %s is neither a directory nor an s3:// URL", name)
	case !cli.IsStream(name):
		b, err := openBackupFile(name, key)
		return func(func() (string, error)) (*backupSource, error) { return b, nil }, err
	}
	return func(work func() (string, error)) (*backupSource, error) {
		dir, err := work()
		if err != nil {
			return nil, err
		}
		return open(dir)
	}, nil
}

// chooseTimeline never guesses: the newest history may be that of a drill.
func chooseTimeline(ctx context.Context, location, history string) (*archive.Catalog, error) {
	catalogs, err := readCatalogs(ctx, location, history)
	if err != nil {
		return nil, err
	}
	if len(catalogs) == 1 {
		return catalogs[0], nil
	}
	var lines []string
	for _, c := range catalogs {
		line := c.Timeline + ": no full backup"
		if ranges := c.Ranges(); len(ranges) > 0 {
			line = restorableItem(c, ranges[len(ranges)-1]).Text
		}
		lines = append(lines, line)
	}
	return nil, cli.Usagef("the location has %d histories; choose one with --history:\n  %s", len(lines), strings.Join(lines, "\n  "))
}

// replayBackup turns a point of a continuous backup into a single backup in work, so that both
// kinds are restored by the same code, with the same checks.
func replayBackup(ctx context.Context, a *cli.App, c *archive.Catalog, target archive.Target, key backup.Key, work string, lists bool) (b *backupSource, err error) {
	epoch, err := c.NewestEpoch(ctx) // the restored history must outrank later ones, too
	if err != nil {
		return nil, err
	}
	err = withScratchStore(work, func(scratch *store.Store) error {
		r, err := c.Restore(ctx, scratch, key, target)
		if cli.Is[*archive.Error](err) {
			return cli.Refusedf("%w", err)
		} else if err != nil {
			return err
		}
		for _, fault := range r.Skipped {
			a.Note("warning: %v; other objects were used instead", fault)
		}
		a.Note("replayed history %s to revision %d, the state as of %s", c.Timeline, r.Revision, timeparse.Format(r.Until))
		// The token of the full backup only identifies the history.
		head := backup.Head{Revision: r.Header.Token, Time: timeparse.Format(r.Until), Cluster: r.Header.Cluster, Epoch: max(epoch, r.Header.Epoch)}
		head.Retention = r.Retention
		b, err = exportScratch(ctx, scratch, head, work)
		if err == nil && lists {
			b.discarded, err = listDiscarded(ctx, c, key, scratch, work)
		}
		return err
	})
	if err != nil && b != nil {
		_ = b.file.Close() // it was only read
	}
	return b, err
}

// exportScratch writes a backup of a scratch store into work, and opens it. It keeps expired
// relationships, so that the result depends on no clock.
func exportScratch(ctx context.Context, scratch *store.Store, head backup.Head, work string) (*backupSource, error) {
	key, err := newTemporaryKey()
	if err != nil {
		return nil, err
	}
	snap, err := scratch.Snapshot(0)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	head.Number = fmt.Sprint(snap.Revision())
	head.BackupKey = key.Public

	var replayed *contents
	var auditErr error
	var auditing sync.WaitGroup
	auditing.Go(func() { replayed, auditErr = scratchContents(ctx, scratch) })
	name := filepath.Join(work, "replayed.backup")
	err = backup.Whole(name, func(f io.Writer) error {
		return backup.Encoding{Compress: true}.Pack(f, backup.Key{}, func(w io.Writer) error {
			return server.WriteBackup(ctx, backup.NewWriter(w), snap, head, time.Time{})
		})
	})
	auditing.Wait()
	if err := cmp.Or(err, auditErr); err != nil {
		return nil, err
	}
	b, err := openBackupFile(name, key)
	if err != nil {
		return nil, err
	}
	b.counters = scratch.RegisteredCounters()
	b.replayed = replayed
	return b, nil
}

// restoreCounters registers the counters of a backup.
func restoreCounters(ctx context.Context, a *cli.App, cl *cli.Client, b *backupSource) error {
	for _, c := range b.counters {
		f := c.Filter
		filter := &v1.RelationshipFilter{ResourceType: f.ResourceType, OptionalResourceId: f.ResourceID, OptionalResourceIdPrefix: f.ResourceIDPrefix, OptionalRelation: f.Relation}
		if s := f.Subject; s != nil {
			filter.OptionalSubjectFilter = &v1.SubjectFilter{SubjectType: s.Type, OptionalSubjectId: s.ID}
			if s.Relation != nil {
				filter.OptionalSubjectFilter.OptionalRelation = &v1.SubjectFilter_RelationFilter{Relation: *s.Relation}
			}
		}
		_, err := v1.NewExperimentalServiceClient(cl.Conn).ExperimentalRegisterRelationshipCounter(ctx,
			&v1.ExperimentalRegisterRelationshipCounterRequest{Name: c.Name, RelationshipFilter: filter})
		switch {
		case cli.IsCode(err, codes.FailedPrecondition), cli.IsCode(err, codes.NotFound): // the schema no longer has what it counts
			a.Note("warning: the counter %q was not restored: %v", c.Name, err)
		case err != nil:
			return fmt.Errorf("counter %q: %w", c.Name, err)
		case b.sorted != nil:
			b.sorted.Count(c.Name, f)
		}
	}
	return nil
}
