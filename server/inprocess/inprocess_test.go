package inprocess

import (
	"log/slog"
	"testing"

	"filippo.io/age"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestBackupRefusesPortalCredentials(t *testing.T) {
	ctx, log := t.Context(), slog.New(slog.DiscardHandler)
	r, err := replica.Open(ctx, replica.Config{InMemory: true, Logger: log})
	must(t, err)
	defer func() { must(t, r.Close()) }()
	conn, err := Connect(r, log)
	must(t, err)
	defer func() { must(t, conn.Close()) }()
	if h, err := healthv1.NewHealthClient(conn).Check(ctx, &healthv1.HealthCheckRequest{}); h.GetStatus() != healthv1.HealthCheckResponse_SERVING {
		t.Errorf("health: %v, %v", h, err)
	}
	key, err := age.GenerateX25519Identity()
	must(t, err)
	for value, want := range map[string]codes.Code{`{"operator":"root"}`: codes.OK, `{"company":"acme"}`: codes.FailedPrecondition} {
		tx := store.Transaction{Documents: []store.DocumentUpdate{{Key: "portal/session/1", Value: []byte(value), Class: store.ClassSealed}}}
		_, err = r.Propose(ctx, replica.Proposal{Tx: tx})
		must(t, err)
		export, err := pembav1.NewBackupServiceClient(conn).ExportDocuments(ctx, &pembav1.ExportDocumentsRequest{Recipient: key.Recipient().String()})
		must(t, err)
		if _, err := export.Recv(); status.Code(err) != want {
			t.Errorf("%s: got %v, want %v", value, err, want)
		}
	}
}
