package inprocess

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"google.golang.org/grpc"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func connect(t *testing.T) (*replica.Replica, *Conn) {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, Logger: log})
	must(t, err)
	t.Cleanup(func() { must(t, r.Close()) })
	conn, err := Connect(r, log)
	must(t, err)
	t.Cleanup(func() { must(t, conn.Close()) })
	return r, conn
}

func TestHasTheServicesOfAServer(t *testing.T) {
	r, conn := connect(t)
	api, err := server.New(server.Config{Replica: r})
	must(t, err)
	defer api.Close()
	g := grpc.NewServer(api.Options()...)
	defer g.Stop()
	api.Register(g)
	want := slices.Sorted(maps.Keys(g.GetServiceInfo()))

	stream, err := reflectionv1.NewServerReflectionClient(conn).ServerReflectionInfo(t.Context())
	must(t, err)
	must(t, stream.Send(&reflectionv1.ServerReflectionRequest{MessageRequest: &reflectionv1.ServerReflectionRequest_ListServices{}}))
	list, err := stream.Recv()
	must(t, err)
	var got []string
	for _, service := range list.GetListServicesResponse().GetService() {
		got = append(got, service.Name)
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("the connection has %q, and a server has %q", got, want)
	}
}

// A restore would make a revoked credential valid again, so a backup must omit it.
func TestBackupHasOnlyValidPortalCredentials(t *testing.T) {
	const valid, revoked = "portal/second/valid", "portal/second/revoked"
	const ticket = `{"company":"acme","user":"ada"}`
	ctx := t.Context()
	r, conn := connect(t)
	for _, doc := range []store.DocumentUpdate{
		{Key: revoked, Value: []byte(ticket), Class: store.ClassSealed},
		{Key: "portal/c/acme/revoked/ada/tickets", Value: []byte("{}"), Class: store.ClassSealed},
		{Key: valid, Value: []byte(ticket), Class: store.ClassSealed},
	} {
		_, err := r.Propose(ctx, replica.Proposal{Tx: store.Transaction{Documents: []store.DocumentUpdate{doc}}})
		must(t, err)
	}

	key, err := age.GenerateX25519Identity()
	must(t, err)
	export, err := pembav1.NewBackupServiceClient(conn).ExportDocuments(ctx, &pembav1.ExportDocumentsRequest{Recipient: key.Recipient().String()})
	must(t, err)
	var sealed bytes.Buffer
	for {
		part, err := export.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		must(t, err)
		sealed.Write(part.Sealed)
	}
	plain, err := age.Decrypt(&sealed, key)
	must(t, err)
	text, err := io.ReadAll(plain)
	must(t, err)
	if !strings.Contains(string(text), valid) || strings.Contains(string(text), revoked) {
		t.Errorf("want %s and not %s:\n%s", valid, revoked, text)
	}
}
