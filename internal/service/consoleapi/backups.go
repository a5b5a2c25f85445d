package consoleapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/service/pembaapi"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// backupDirectory is pemba.console.v1.BackupService, which keeps backups on this
// node. Package pembaapi has pemba.v1.BackupService, with which clients make backups.
type backupDirectory struct {
	consolev1.UnimplementedBackupServiceServer
	*API
}

const (
	maxBackups     = 1_000
	backupProgress = 50_000 // relationships and documents between two progress messages
)

const noBackups = "this node has no backup directory: start it with --backup-dir DIR"

// directory returns the directory with the backups.
func (s *API) directory() (string, error) {
	if s.config.Backups.Dir == "" {
		return "", status.Error(codes.FailedPrecondition, noBackups)
	}
	return s.config.Backups.Dir, nil
}

// ListBackups lists the backups in the directory.
func (b *backupDirectory) ListBackups(context.Context, *consolev1.ListBackupsRequest) (*consolev1.ListBackupsResponse, error) {
	resp := &consolev1.ListBackupsResponse{
		Node: b.Replica.Status().ID, Directory: b.config.Backups.Dir, Encrypted: b.config.Backups.Key.Public != "",
	}
	if resp.Directory == "" {
		resp.Off = noBackups
		return resp, nil
	}
	all, more, err := backup.List(resp.Directory, maxBackups, b.config.Backups.Key)
	if err != nil {
		return nil, fileError(err)
	}
	resp.MoreBackups = uint32(more)
	for i := range all {
		resp.Backups = append(resp.Backups, backupMessage(&all[i]))
	}
	resp.Schedule, err = scheduleMessage(resp.Directory, b.Now())
	return resp, err
}

func backupMessage(e *backup.Entry) *consolev1.Backup {
	return &consolev1.Backup{
		Name: e.Name, Bytes: uint64(e.Bytes), Time: apiconv.FromTime(e.Time), Revision: e.Head.Name(), Cluster: e.Head.Cluster, Epoch: e.Head.Epoch,
		Suspect: e.Suspect, Fault: e.Fault,
	}
}

// scheduleMessage returns the state of the schedule, or nil if there is none. A
// backup is overdue when it is late by a tenth of the interval plus one minute.
func scheduleMessage(dir string, now time.Time) (*consolev1.BackupSchedule, error) {
	s, every, ok, err := backup.ReadSchedule(dir)
	if err != nil {
		return &consolev1.BackupSchedule{LastError: err.Error()}, nil // the backups can still be listed
	}
	if !ok {
		return nil, nil
	}
	next := s.LastRun.Add(every)
	return &consolev1.BackupSchedule{
		Every: durationpb.New(every), Keep: uint32(max(s.Keep, 0)), LastRun: apiconv.FromTime(s.LastRun), NextRun: apiconv.FromTime(next),
		LastError: s.LastError, Overdue: now.After(next.Add(every/10 + time.Minute)),
	}, nil
}

// TakeBackup writes a backup into the directory.
func (b *backupDirectory) TakeBackup(_ *consolev1.TakeBackupRequest, out grpc.ServerStreamingServer[consolev1.TakeBackupResponse]) error {
	dir, err := b.directory()
	if err != nil {
		return err
	}
	if !b.taking.TryLock() {
		return status.Error(codes.FailedPrecondition, "another backup is running: wait until it has finished")
	}
	defer b.taking.Unlock()
	snap, err := b.Replica.AnyClock().Snapshot(out.Context(), replica.Consistency{Mode: replica.FullyConsistent})
	if err != nil {
		return err
	}
	defer snap.Close()
	if err := b.CheckRestored(out.Context(), snap); err != nil {
		return err
	}
	t := &backupTake{API: b.API, snap: snap, out: out}
	name := backup.NewName(dir, b.Clock())
	key := b.config.Backups.Key
	fault, err := b.config.Backups.Encoding.Save(name, &backup.Reader{Key: key, Closed: key.Secret == nil, Each: out.Context().Err}, t.write)
	if err != nil {
		return fileError(err)
	}
	if fault != nil {
		if out.Context().Err() != nil {
			return out.Context().Err()
		}
		return errors.Join(status.Errorf(codes.DataLoss, "the backup was written, but it failed verification, so it is marked as suspect: %v", fault), backup.Suspect(name))
	}
	made, err := backup.Look(name, t.head)
	if err != nil {
		return fileError(err)
	}
	last := t.progress()
	last.Backup = backupMessage(&made)
	return out.Send(last)
}

// backupTake is a backup that is being written.
type backupTake struct {
	*API
	snap *replica.Snapshot
	out  grpc.ServerStreamingServer[consolev1.TakeBackupResponse]
	w    *backup.Writer
	head backup.Head
}

func (t *backupTake) progress() *consolev1.TakeBackupResponse {
	return &consolev1.TakeBackupResponse{
		Relationships: uint64(t.w.End.Relationships), Documents: uint64(t.w.End.Documents + t.w.End.Sealed), ReadAt: apiconv.FromToken(t.snap.Token()),
	}
}

// each reports the progress from time to time.
func (t *backupTake) each() error {
	if n := t.w.End.Relationships + t.w.End.Documents; n%backupProgress == 0 {
		return t.out.Send(t.progress())
	}
	return t.out.Context().Err()
}

// write writes the whole state of the snapshot.
func (t *backupTake) write(f io.Writer) error {
	t.w = backup.NewWriter(f)
	t.w.Each = t.each
	stores, err := openfga.HasStores(t.out.Context(), t.snap.Snapshot)
	if err != nil {
		return err
	}
	if _, err := t.snap.Schema(); err != nil && !stores {
		return err
	}
	st := t.Replica.Status()
	t.head = backup.Head{
		Revision: t.snap.Token(), Number: fmt.Sprint(t.snap.Revision()), Cluster: apiconv.ClusterName(st.Cluster), Epoch: st.Epoch,
		Time: t.Clock().UTC().Format(time.RFC3339), BackupKey: t.config.Backups.Key.Public,
		Retention: backup.RetentionOf(t.Replica.Retention()),
	}
	return pembaapi.WriteBackup(t.out.Context(), t.w, t.snap.Snapshot, t.head, t.Replica.ConfirmedTime(t.Now()), t.Revoked)
}

// VerifyBackup reads a backup to its end and reports its faults.
func (b *backupDirectory) VerifyBackup(r *consolev1.VerifyBackupRequest, out grpc.ServerStreamingServer[consolev1.VerifyBackupResponse]) error {
	if !backup.IsBackup(r.Name) {
		return apiconv.Invalid("%.200q is not the name of a backup: ListBackups lists them", r.Name)
	}
	dir, err := b.directory()
	if err != nil {
		return err
	}
	path := filepath.Join(dir, r.Name)
	switch info, err := os.Lstat(path); {
	case errors.Is(err, fs.ErrNotExist):
		return status.Errorf(codes.NotFound, "there is no backup %q", r.Name)
	case err != nil:
		return fileError(err)
	case !info.Mode().IsRegular():
		return apiconv.Invalid("%q is not a file", r.Name)
	}
	key := b.config.Backups.Key
	lines := &backup.Reader{Key: key, Closed: key.Secret == nil}
	lines.Each = func() error {
		if n := lines.Read.Relationships + lines.Read.Documents; n%backupProgress == 0 {
			return out.Send(&consolev1.VerifyBackupResponse{Relationships: uint64(lines.Read.Relationships), Documents: uint64(lines.Read.Documents)})
		}
		return out.Context().Err()
	}
	_, end, err := backup.Verify(path, lines)
	switch {
	case out.Context().Err() != nil:
		return out.Context().Err()
	case errors.Is(err, fs.ErrPermission), errors.Is(err, fs.ErrNotExist):
		return fileError(err)
	}
	if _, locked := errors.AsType[*backup.KeyError](err); locked { // that says nothing about the backup
		return status.Errorf(codes.FailedPrecondition, "this node lacks the private key of the backup: run `pemba backup verify %s --backup-key FILE` with that key", path)
	}
	last := &consolev1.VerifyBackupResponse{
		Relationships: uint64(max(end.Relationships, lines.Read.Relationships)), Documents: uint64(max(end.Documents, lines.Read.Documents) + end.Sealed),
		Done: true, SealedUnopened: end.Sealed > 0 && lines.Closed,
	}
	if err != nil {
		last.Faults = strings.Split(err.Error(), "\n")
	}
	return out.Send(last)
}

// fileError converts an error of the directory to one for the caller.
func fileError(err error) error {
	var path *fs.PathError
	switch {
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return status.Errorf(codes.ResourceExhausted, "there is not enough space for the backup: %v", err)
	case errors.As(err, &path):
		return status.Errorf(codes.FailedPrecondition, "backup directory: %v", err)
	}
	return err
}
