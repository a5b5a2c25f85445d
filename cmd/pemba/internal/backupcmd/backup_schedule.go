package backupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
)

// MinBackupInterval is how often backups are made at most.
const MinBackupInterval = time.Second

func backupScheduleCommand(a *cli.App) *cobra.Command {
	var every time.Duration
	var keep int
	var packing backup.Encoding
	var metricsAddr string
	var key func() (backup.Key, error)
	c := &cobra.Command{
		Use:   "schedule DIR",
		Short: "Write backups into a directory on a schedule",
		Long: `Runs until it is interrupted. It writes a backup immediately and then at the interval of
--every, names it after the time, verifies it, and keeps the newest ones (--keep). It logs
a line for each run. A backup that fails verification is kept as NAME.suspect (only the
last one), and a run that fails removes nothing. With only the public
key, a backup is verified before it is encrypted, except for its sealed documents.

Exit codes: 0 the last run succeeded, 1 it failed.`,
		Example: "  pemba backup schedule /var/backups/pemba --every 6h --keep 28",
		Args:    cli.ExactArgs(1, "DIR"),
		RunE: func(c *cobra.Command, args []string) error {
			if every < MinBackupInterval {
				return cli.Usagef("--every %v: must be at least %v", every, MinBackupInterval)
			}
			if keep < 1 {
				return cli.Usagef("--keep %d: must be at least 1", keep)
			}
			if _, err := a.Target(); err != nil {
				return err
			}
			if info, err := os.Stat(args[0]); err != nil || !info.IsDir() {
				return cmp.Or(err, cli.Usagef("%s is not a directory", args[0]))
			}
			k, err := key()
			if err != nil {
				return err
			}
			s := &backupSchedule{app: a, key: k, encoding: packing, dir: args[0], keep: keep, log: cli.NewLogger(a.Stderr, "info", "auto")}
			s.status = backup.ScheduleStatus(s.dir)
			s.status.FullEvery = every
			if metricsAddr != "" {
				registry := prometheus.NewRegistry()
				registry.MustRegister(backup.Collector(s.currentStatus))
				stop, err := a.ServeMetrics(registry, metricsAddr)
				if err != nil {
					return err
				}
				defer stop()
			}
			return s.run(c.Context(), every)
		},
	}
	c.Flags().DurationVar(&every, "every", 24*time.Hour, "interval between the starts of consecutive backups")
	key = encodingFlags(c, &packing)
	c.Flags().StringVar(&metricsAddr, "metrics-addr", "", "address of Prometheus metrics, such as 127.0.0.1:9091 (default: none)")
	c.Flags().IntVar(&keep, "keep", 7, "number of backups to retain")
	return c
}

// backupSchedule makes backups in one directory.
type backupSchedule struct {
	app      *cli.App
	dir      string
	key      backup.Key
	keep     int
	log      *slog.Logger
	encoding backup.Encoding

	mu     sync.Mutex
	status backup.Status
}

func (s *backupSchedule) currentStatus() backup.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// run makes backups until ctx ends, and returns how the last one went.
func (s *backupSchedule) run(ctx context.Context, every time.Duration) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		began := time.Now()
		err := s.once(ctx, began)
		if ctx.Err() != nil && errors.Is(err, context.Canceled) {
			return nil // what was interrupted is not a failure
		}
		s.note(began, every, err)
		select {
		case <-tick.C:
		case <-ctx.Done():
			if err != nil {
				return &cli.CodedError{Code: cli.ExitFailure, Err: fmt.Errorf("the last backup failed: %w", err)}
			}
			return nil
		}
	}
}

// note writes beside the backups how the schedule goes.
func (s *backupSchedule) note(began time.Time, every time.Duration, failed error) {
	said := backup.Schedule{Every: every.String(), Keep: s.keep, LastRun: began.UTC()}
	s.mu.Lock()
	if failed != nil {
		said.LastError = failed.Error()
		s.status.Failures++
	} else {
		s.status.LastFull = said.LastRun
	}
	said.LastSuccess = s.status.LastFull
	said.Failures = s.status.Failures
	s.mu.Unlock()
	if err := backup.WriteSchedule(s.dir, said); err != nil {
		s.log.Warn("cannot save the schedule state", "error", err)
	}
}

// once makes a backup, verifies it and removes what is too old.
func (s *backupSchedule) once(ctx context.Context, now time.Time) error {
	name := backup.NewName(s.dir, now)
	var done backupJSON
	fault, err := s.encoding.Save(name, &backup.Reader{Key: s.key, Closed: s.key.Secret == nil}, func(w io.Writer) error {
		return s.app.WithClient(ctx, func(cl *cli.Client) (err error) {
			done, err = writeBackup(ctx, s.app, cl, w, "", s.key)
			return err
		})
	})
	if err == nil && fault != nil {
		err = errors.Join(fmt.Errorf("verification failed: %w", fault), backup.Suspect(name))
	}
	removed := 0
	if err == nil {
		removed, err = backup.PruneThrough(s.dir, s.keep, name)
	}
	if err != nil {
		if ctx.Err() == nil {
			s.log.Error("the backup failed", "file", name, "took", time.Since(now).Round(time.Millisecond).String(), "error", err)
		}
		return err
	}
	s.log.Info("backup", "file", name, "revision", done.Revision, "relationships", done.Relationships, "documents", done.Documents, "sealed", done.Sealed,
		"took", time.Since(now).Round(time.Millisecond).String(), "removed", removed)
	return nil
}
