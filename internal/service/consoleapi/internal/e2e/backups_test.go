package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// backupServer returns a server with a schema, relationships and a document of each
// class.
func backupServer(t *testing.T, b server.Backups) (*servertest.Harness, consolev1.BackupServiceClient) {
	t.Helper()
	h := servertest.Start(t, func(c *server.Config) { c.Backups = b })
	h.WriteSchema("use expiration\ndefinition user {}\ndefinition document {\n\trelation viewer: user | user with expiration\n}")
	h.Write("document:a#viewer@user:anne", "document:a#viewer@user:bob", "document:a#viewer@user:carl[expiration:2026-01-02T03:04:06Z]")
	h.PortalWrites(store.Transaction{
		Documents: []store.DocumentUpdate{{Key: "open/1", Class: store.ClassOpen, Value: []byte(`{"a":1}`)}},
		Records:   []store.ChainRecord{{Chain: "audit", Value: []byte(`1`)}, {Chain: "audit", Value: []byte(`2`)}},
	})
	return h, consolev1.NewBackupServiceClient(h.Conn)
}

func verifyKept(t *testing.T, c consolev1.BackupServiceClient, name string) (*consolev1.VerifyBackupResponse, error) {
	t.Helper()
	stream, err := c.VerifyBackup(t.Context(), &consolev1.VerifyBackupRequest{Name: name})
	if err != nil {
		t.Fatal(err)
	}
	return servertest.LastMessage(stream)
}

// TestTakeBackup makes backups, lists and verifies them, and checks that a damaged
// one is reported.
func TestTakeBackup(t *testing.T) {
	dir := t.TempDir()
	h, c := backupServer(t, server.Backups{Dir: dir})
	h.Clock.Set(servertest.StartOfTime.Add(time.Minute)) // carl's relationship has expired
	first, err := servertest.TakeBackup(t.Context(), t, c)
	if err != nil || first.GetRelationships() != 2 || first.GetDocuments() != 3 || first.GetBackup().GetRevision() == "" {
		t.Fatal(first, err)
	}
	h.Clock.Set(servertest.StartOfTime.Add(2 * time.Minute))
	second, err := servertest.TakeBackup(t.Context(), t, c)
	if err != nil {
		t.Fatal(err)
	}
	name := second.GetBackup().GetName()
	head, end, err := backup.Verify(filepath.Join(dir, name), &backup.Reader{})
	if err != nil || end.Relationships != 2 || end.Documents != 3 || head.Revision != second.GetReadAt().GetToken() {
		t.Errorf("%+v, %+v, %v", head, end, err)
	}
	if got, err := verifyKept(t, c, name); err != nil || !got.GetDone() || len(got.GetFaults()) > 0 || got.GetRelationships() != 2 || got.GetDocuments() != 3 {
		t.Error(got, err)
	}
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	for file, content := range map[string]string{
		"damaged.backup":         strings.Replace(string(text), "anne", "ANNE", 1),
		"short.backup":           string(text[:strings.LastIndex(string(text), `{"relationships"`)]),
		"strange.backup":         strings.Replace(string(text), "pembaBackup\":3", "pembaBackup\":9", 1),
		"other.txt":              "other",
		"damaged.backup.suspect": "{}",
	} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for file, says := range map[string]string{
		"damaged.backup": "checksum", "short.backup": "truncated", "strange.backup": "has format 9",
	} {
		got, err := verifyKept(t, c, file)
		if err != nil || !strings.Contains(strings.Join(got.GetFaults(), "\n"), says) {
			t.Errorf("%s: %v, %v", file, got, err)
		}
	}
	list, err := c.ListBackups(t.Context(), &consolev1.ListBackupsRequest{})
	if err != nil || len(list.GetBackups()) != 6 || list.GetDirectory() != dir || list.GetEncrypted() || list.GetOff() != "" {
		t.Fatal(list, err)
	}
	got := map[string]string{}
	for _, b := range list.GetBackups() {
		got[b.GetName()] = fmt.Sprint(b.GetSuspect(), b.GetFault())
	}
	if got[name] != "false" || got["damaged.backup.suspect"] != "truethe first line is not a backup header" || got["other.txt"] != "" {
		t.Error(got)
	}
}

// TestTakeBackup_OneAtATime asks for a backup while another is being made.
func TestTakeBackup_OneAtATime(t *testing.T) {
	first, ready, goOn := true, make(chan struct{}), make(chan struct{})
	hold := grpc.ChainStreamInterceptor(func(srv any, ss grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
		if !first {
			return next(srv, ss)
		}
		first = false // make the other calls while this backup is being written
		return next(srv, &heldStream{ss, ready, goOn})
	})
	dir := t.TempDir()
	h := servertest.Start(t, func(c *server.Config) { c.Backups = server.Backups{Dir: dir} }, hold)
	h.WriteSchema("definition user {}")
	c := consolev1.NewBackupServiceClient(h.Conn)
	done := make(chan error)
	go func() {
		_, err := servertest.TakeBackup(t.Context(), t, c)
		done <- err
	}()
	<-ready
	if _, err := servertest.TakeBackup(t.Context(), t, c); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "another backup is running") {
		t.Errorf("a second at the same time: %v", err)
	}
	close(goOn)
	if err := <-done; err != nil {
		t.Errorf("the first: %v", err)
	}
	h.Clock.Set(servertest.StartOfTime.Add(time.Minute))
	if _, err := servertest.TakeBackup(t.Context(), t, c); err != nil {
		t.Errorf("one after the other: %v", err)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 2 {
		t.Errorf("%v, %v", files, err)
	}
}

// heldStream waits before its first message.
type heldStream struct {
	grpc.ServerStream
	ready, goOn chan struct{}
}

func (s *heldStream) SendMsg(m any) error {
	close(s.ready)
	<-s.goOn
	return s.ServerStream.SendMsg(m)
}

// TestTakeSealed checks that sealed documents need a key, and can be decrypted with
// it.
func TestTakeSealed(t *testing.T) {
	key, err := backup.GenerateSecret()
	if err != nil {
		t.Fatal(err)
	}
	sealed := store.Transaction{Documents: []store.DocumentUpdate{{Key: "secret/1", Class: store.ClassSealed, Value: []byte(`{"of":"anne"}`)}}}
	dir := t.TempDir()
	h, c := backupServer(t, server.Backups{Dir: dir})
	h.PortalWrites(sealed)
	if _, err := servertest.TakeBackup(t.Context(), t, c); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "--backup-key") {
		t.Errorf("without a key: %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("something is left: %v, %v", left, err)
	}
	whole := backup.Key{Secret: key, Public: key.Recipient().String()}
	for _, k := range []backup.Key{{Public: whole.Public}, whole} {
		dir := t.TempDir()
		h, c := backupServer(t, server.Backups{Dir: dir, Key: k})
		h.PortalWrites(sealed)
		made, err := servertest.TakeBackup(t.Context(), t, c)
		if err != nil || made.GetDocuments() != 4 {
			t.Fatal(made, err)
		}
		name := made.GetBackup().GetName()
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil || strings.Contains(string(text), "pembaBackup") {
			t.Error("the file is not encrypted", err)
		}
		got, err := verifyKept(t, c, name)
		if k.Secret == nil {
			if status.Code(err) != codes.FailedPrecondition {
				t.Error("verified with the public key:", got, err)
			}
		} else if err != nil || len(got.GetFaults()) > 0 || got.GetSealedUnopened() || got.GetDocuments() != 4 {
			t.Error(got, err)
		}
		if _, end, err := backup.Verify(filepath.Join(dir, name), &backup.Reader{Key: whole}); err != nil || end.Sealed != 1 {
			t.Error(end, err)
		}
		list, err := c.ListBackups(t.Context(), &consolev1.ListBackupsRequest{})
		if err != nil || !list.GetEncrypted() || len(list.Backups) != 1 {
			t.Fatal(list, err)
		}
		if listed := list.Backups[0]; listed.Fault != "" || (listed.Revision == made.Backup.Revision) != (k.Secret != nil) {
			t.Error(listed, made)
		}
	}
}

// TestBackupsElsewhere checks that files outside of the directory cannot be read.
func TestBackupsElsewhere(t *testing.T) {
	dir := t.TempDir()
	_, c := backupServer(t, server.Backups{Dir: dir})
	if err := os.Symlink("/etc/passwd", filepath.Join(dir, "link.backup")); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "dir.backup"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, code := range map[string]codes.Code{
		"link.backup": codes.InvalidArgument, "dir.backup": codes.InvalidArgument, "none.backup": codes.NotFound, "a/b.backup": codes.InvalidArgument,
	} {
		if _, err := verifyKept(t, c, name); status.Code(err) != code {
			t.Errorf("%s: %v", name, err)
		}
	}
	list, err := c.ListBackups(t.Context(), &consolev1.ListBackupsRequest{})
	if err != nil || len(list.GetBackups()) != 0 {
		t.Error(list, err)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if _, err := c.ListBackups(t.Context(), &consolev1.ListBackupsRequest{}); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("a directory that is gone: %v", err)
	}
	if _, err := servertest.TakeBackup(t.Context(), t, c); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("a directory that is gone: %v", err)
	}
}

// TestSchedule checks the reported state of the schedule.
func TestSchedule(t *testing.T) {
	dir := t.TempDir()
	h, c := backupServer(t, server.Backups{Dir: dir})
	schedule := func() *consolev1.BackupSchedule {
		list, err := c.ListBackups(t.Context(), &consolev1.ListBackupsRequest{})
		if err != nil {
			t.Fatal(err)
		}
		return list.GetSchedule()
	}
	if s := schedule(); s != nil {
		t.Error(s)
	}
	if err := backup.WriteSchedule(dir, backup.Schedule{Every: "6h", Keep: 28, LastRun: servertest.StartOfTime, LastError: "the server was away"}); err != nil {
		t.Fatal(err)
	}
	s := schedule()
	if s.GetKeep() != 28 || s.GetOverdue() || !s.GetNextRun().AsTime().Equal(servertest.StartOfTime.Add(6*time.Hour)) || s.GetLastError() != "the server was away" {
		t.Error(s)
	}
	h.Clock.Set(servertest.StartOfTime.Add(7 * time.Hour))
	if s := schedule(); !s.GetOverdue() {
		t.Error(s)
	}
	if err := os.WriteFile(filepath.Join(dir, "pemba-schedule.json"), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if s := schedule(); s.GetLastError() == "" || s.GetOverdue() {
		t.Error(s)
	}
}
