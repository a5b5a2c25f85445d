package servecmd

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/backupcmd"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/backup/archive"
	"github.com/pemba-authz/pemba/internal/backup/objstore"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/server"
)

const minBackupInterval = 100 * time.Millisecond

// backupFlags configure the backups that a node makes.
type backupFlags struct {
	dir, key, to                   string
	encoding                       backup.Encoding
	interval, fullEvery, retention time.Duration
	newCluster, needsKey           bool
}

func (f *backupFlags) declare(flags *pflag.FlagSet) {
	flags.StringVar(&f.to, "backup-to", "", "directory or s3://BUCKET/PREFIX for continuous backup")
	flags.BoolVar(&f.newCluster, "bootstrap-new-cluster", false, "let empty nodes bootstrap a cluster although --backup-to has their backup or cannot be read; set it for one start only")
	flags.DurationVar(&f.interval, "backup-interval", 2*time.Second, "how often changes are shipped to --backup-to")
	flags.DurationVar(&f.fullEvery, "backup-full-every", 24*time.Hour, "time between full backups in --backup-to")
	flags.DurationVar(&f.retention, "backup-retention", 7*24*time.Hour, "point-in-time recovery window of --backup-to")
	flags.StringVar(&f.key, "backup-key", "", "public or private key file that encrypts everything in --backup-to and --backup-dir")
	flags.StringVar(&f.dir, "backup-dir", "", "directory for backups that are made through the API or by its schedule")
	flags.BoolVar(&f.encoding.Compress, "backup-dir-compress", false, "compress the backups that this node writes into --backup-dir")
	flags.BoolVar(&f.needsKey, "backup-dir-encrypt", false, "refuse to start without --backup-key, which always encrypts")
}

// backups checks the backup flags, and names every fault. The configuration of continuous backup
// is nil if that is off.
func (f *serveFlags) backups(log *slog.Logger) (server.Backups, *archive.Config, error) {
	b := server.Backups{Dir: f.backup.dir, Encoding: f.backup.encoding}
	var faults []error
	var err error
	if b.Dir != "" {
		if info, err := os.Stat(b.Dir); err != nil {
			faults = append(faults, fmt.Errorf("--backup-dir: %w", err))
		} else if !info.IsDir() {
			faults = append(faults, fmt.Errorf("--backup-dir: %s is not a directory", b.Dir))
		}
	}
	if f.backup.key != "" {
		b.Key, err = backupcmd.ReadBackupKey(f.backup.key)
		faults = append(faults, err)
	} else if f.backup.needsKey {
		faults = append(faults, errors.New("--backup-dir-encrypt needs --backup-key FILE, with a key from `pemba backup key`"))
	}
	if f.backup.to == "" {
		return b, nil, errors.Join(faults...)
	}
	c := &archive.Config{Key: b.Key, Interval: f.backup.interval, FullEvery: f.backup.fullEvery, Retention: f.backup.retention, Logger: log, Now: time.Now}
	if c.To, err = f.backupLocation(); err != nil {
		faults = append(faults, fmt.Errorf("--backup-to: %w", err))
	}
	atLeast := func(flag string, value, least time.Duration) {
		if value < least {
			faults = append(faults, fmt.Errorf("--%s %v: must be at least %v", flag, value, least))
		}
	}
	atLeast("backup-interval", c.Interval, minBackupInterval)
	atLeast("backup-full-every", c.FullEvery, backupcmd.MinBackupInterval)
	atLeast("backup-retention", c.Retention, backupcmd.MinBackupInterval)
	if f.portal.on && f.backup.key == "" {
		faults = append(faults, errors.New("--backup-to with --portal needs --backup-key FILE, because accounts and signing keys leave the server only encrypted; `pemba backup key` creates one"))
	}
	return b, c, errors.Join(faults...)
}

// backupLocation does not require the location to be reachable: its outage must not keep a node
// that has data from starting.
func (f *serveFlags) backupLocation() (objstore.Store, error) {
	to := f.backup.to
	if objstore.IsURL(to) {
		return objstore.Open(to)
	}
	if info, err := os.Stat(to); err == nil && !info.IsDir() {
		return nil, fmt.Errorf("%s is not a directory", to)
	}
	if !f.inMemory && cli.IsInside(to, f.dataDir) {
		return nil, fmt.Errorf("%s is inside the data directory, and would be lost with it; choose another disk", to)
	}
	return objstore.Open(to)
}
