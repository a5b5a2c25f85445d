package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// keptBackupJSON is a backup in the directory of a server, as data.
type keptBackupJSON struct {
	Name     string `json:"name"`
	Time     string `json:"time"`
	Revision string `json:"revision"`
	Bytes    uint64 `json:"bytes"`
	Suspect  bool   `json:"suspect,omitempty"`
	Fault    string `json:"fault,omitempty"`
}

func keptBackup(b *consolev1.Backup) cli.Item {
	d := keptBackupJSON{b.GetName(), b.GetTime().AsTime().Format(time.RFC3339), b.GetRevision(), b.GetBytes(), b.GetSuspect(), b.GetFault()}
	text := cli.Words(d.Name, d.Time, "revision "+d.Revision, humanize.Bytes(d.Bytes), map[bool]string{true: "suspect"}[d.Suspect], d.Fault)
	return cli.Item{Text: text, Cells: []string{d.Name, d.Time, d.Revision, fmt.Sprint(d.Bytes), fmt.Sprint(d.Suspect), d.Fault}, Value: d}
}

var keptColumns = []string{"name", "time", "revision", "bytes", "suspect", "fault"}

func backupListCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list [LOCATION]",
		Short: "List the server's backups, or the restore points of a location",
		Long: `Lists the backups in the --backup-dir of the connected node, and the state of a schedule there.

With the LOCATION of a continuous backup, it lists the restorable revisions and times of each
history. That needs no server and no key, and finds gaps but not corruption. It exits with 3
if a history cannot be restored to its end.`,
		Args: func(c *cobra.Command, args []string) error {
			return cli.ExactArgs(min(len(args), 1), "[LOCATION]")(c, args)
		},
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 1 {
				return listLocation(c.Context(), a, args[0])
			}
			return a.WithClient(c.Context(), func(cl *cli.Client) error {
				r, err := cl.Kept.ListBackups(c.Context(), &consolev1.ListBackupsRequest{})
				if err != nil {
					return err
				}
				if r.GetOff() != "" {
					return cli.Refusedf("%s", r.GetOff())
				}
				out := a.List(keptColumns...)
				for _, b := range r.GetBackups() {
					if err := out.Add(keptBackup(b)); err != nil {
						return err
					}
				}
				if n := r.GetMoreBackups(); n > 0 {
					a.Note("and %d more", n)
				}
				noteSchedule(a, r.GetSchedule())
				return out.Close()
			})
		},
	}
}

// noteSchedule says how a schedule goes.
func noteSchedule(a *cli.App, s *consolev1.BackupSchedule) {
	switch {
	case s == nil:
	case s.GetLastRun() == nil:
		a.Note("the schedule: %s", s.GetLastError())
	case s.GetOverdue():
		a.Note("the schedule is overdue: its last run was at %s, one every %v", s.GetLastRun().AsTime().Format(time.RFC3339), s.GetEvery().AsDuration())
	case s.GetLastError() != "":
		a.Note("the last run of the schedule, at %s, failed: %s", s.GetLastRun().AsTime().Format(time.RFC3339), s.GetLastError())
	default:
		a.Note("the schedule runs next at %s", s.GetNextRun().AsTime().Format(time.RFC3339))
	}
}

func backupTakeCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "take",
		Short: "Write a backup into the server's directory",
		Long:  `Writes a backup of the latest revision into the --backup-dir of the connected node, and verifies it.`,
		Args:  cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			return a.WithClient(c.Context(), func(cl *cli.Client) error {
				made, err := takeBackup(c.Context(), a, cl)
				if err != nil {
					return err
				}
				return a.One(keptColumns, keptBackup(made))
			})
		},
	}
}

func takeBackup(ctx context.Context, a *cli.App, cl *cli.Client) (*consolev1.Backup, error) {
	stream, err := cl.Kept.TakeBackup(ctx, &consolev1.TakeBackupRequest{})
	if err != nil {
		return nil, err
	}
	bar := a.Progress(-1, "writing")
	defer bar.Finish()
	var made *consolev1.Backup
	done := uint64(0)
	for {
		m, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return made, nil
		}
		if err != nil {
			return nil, err
		}
		made = m.GetBackup()
		now := m.GetRelationships() + m.GetDocuments()
		bar.Add(int64(now - min(done, now)))
		done = now
	}
}

// verifyThere has the server verify backups in its directory.
func verifyThere(ctx context.Context, a *cli.App, cl *cli.Client, names []string) error {
	out := a.List("file", "revision", "relationships", "documents", "sealed", "error")
	bad := false
	for _, name := range names {
		last, err := verifyKept(ctx, cl, name)
		if err != nil {
			return errors.Join(err, out.Close())
		}
		d := verifiedBackupJSON{File: name, Relationships: int64(last.GetRelationships()), Documents: int64(last.GetDocuments()), Error: strings.Join(last.GetFaults(), "\n")}
		text := fmt.Sprintf("%s holds %s and %s", name, humanize.Count(int(d.Relationships), "relationship"), humanize.Count(int(d.Documents), "document"))
		switch {
		case d.Error != "":
			bad = true
			text = name + ": " + d.Error
		case last.GetSealedUnopened():
			text += "; sealed documents were not verified, because the server has no key to decrypt them"
		}
		if err := out.Add(cli.Item{Text: text, Cells: []string{name, "", fmt.Sprint(d.Relationships), fmt.Sprint(d.Documents), "", d.Error}, Value: d}); err != nil {
			return err
		}
	}
	if err := out.Close(); err != nil {
		return err
	}
	if bad {
		return cli.ErrNegative
	}
	return nil
}

func verifyKept(ctx context.Context, cl *cli.Client, name string) (*consolev1.VerifyBackupResponse, error) {
	stream, err := cl.Kept.VerifyBackup(ctx, &consolev1.VerifyBackupRequest{Name: name})
	if err != nil {
		return nil, err
	}
	var last *consolev1.VerifyBackupResponse
	for {
		m, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return last, nil
		}
		if err != nil {
			return nil, err
		}
		last = m
	}
}
