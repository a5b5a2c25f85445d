package pembaapi_test

import (
	"log/slog"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

func TestBackupKeepsWhatOnlyAWrongClockExpires(t *testing.T) {
	h := &servertest.Harness{TB: t}
	h.Clock.Set(servertest.StartOfTime)
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, Store: servertest.SmallStore, Logger: slog.New(slog.DiscardHandler), Now: h.Clock.Now})
	if err != nil {
		t.Fatal(err)
	}
	h.Serve(r, func(c *server.Config) { c.Backups.Dir = t.TempDir() })
	h.WriteSchema("use expiration\ndefinition user {}\ndefinition document {\n\trelation banned: user with expiration\n}")
	h.Write("document:a#banned@user:carl[expiration:2026-01-09T00:00:00Z]")
	h.Clock.Set(servertest.StartOfTime.Add(30 * 24 * time.Hour))
	if made, err := servertest.TakeBackup(t.Context(), t, consolev1.NewBackupServiceClient(h.Conn)); err != nil || made.GetRelationships() != 1 {
		t.Errorf("the server's backup: %v, %v", made, err)
	}
	for header, want := range map[string]int{headers.Backup: 1, "other": 0} {
		stream, err := h.Permissions.ExportBulkRelationships(metadata.AppendToOutgoingContext(t.Context(), header, "true"), &v1.ExportBulkRelationshipsRequest{})
		if err != nil {
			t.Fatal(err)
		}
		if page, err := servertest.LastMessage(stream); err != nil || len(page.GetRelationships()) != want {
			t.Errorf("an export with the header %s: %v, %v", header, page, err)
		}
	}
}

// Outside a restore, the header must not let a writer hide when it granted something.
func TestWriteCannotPassForRestored(t *testing.T) {
	s := servertest.StartScopeServer(t, nil)
	write := s.Method("/WriteRelationships")
	claiming := metadata.AppendToOutgoingContext(servertest.As(s.Ctx, "root"), headers.Backup, "true")
	if _, _, err := s.Invoke(claiming, write, servertest.ParseRequest(s, write.Input(), servertest.TouchMany("first", 1))); err != nil {
		t.Fatal(err)
	}
	snap, err := s.Replica.SnapshotAt(s.Replica.Head())
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()
	if head, ok, err := snap.RecordHead(snap.Revision()); err != nil || !ok || head.Restored() {
		t.Error(head, ok, err)
	}
}
