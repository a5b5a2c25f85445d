package server_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/authzed/authzed-go/pkg/requestmeta"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

const recheckSchema = "definition user {}\ndefinition team {\nrelation member: user\n}\n" +
	"caveat open(yes bool) { yes }\ndefinition document {\nrelation viewer: user | team#member with open\npermission view = viewer\n}"

// keyedServer is a server with one key in its key file.
type keyedServer struct {
	*servertest.Port
	conn            *grpc.ClientConn
	clock           *servertest.ManualClock
	file, key, line string
	ctx, admin      context.Context
}

func startKeyedServer(t *testing.T, role server.Role) *keyedServer {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	k := &keyedServer{clock: &servertest.ManualClock{At: time.Now()}, file: filepath.Join(t.TempDir(), "keys"), admin: servertest.As(ctx, "admin-key")}
	var err error
	if k.key, k.line, err = server.NewKey("app", role); err != nil {
		t.Fatal(err)
	}
	k.replace(t, k.line+" until="+time.Now().Add(time.Hour).Format(time.RFC3339))
	k.Port = servertest.Listen(t, func(c *server.Config) {
		c.Auth = servertest.MustAuth(t, server.AuthConfig{Keys: []server.Key{servertest.MustKey(t, "admin-key")}, KeyFile: k.file, Now: k.clock.Now, Logger: c.Logger})
	})
	k.conn, k.ctx = k.Dial(t), servertest.As(ctx, k.key)
	if _, err := v1.NewSchemaServiceClient(k.conn).WriteSchema(k.admin, &v1.WriteSchemaRequest{Schema: recheckSchema}); err != nil {
		t.Fatal(err)
	}
	return k
}

func (k *keyedServer) replace(t *testing.T, text string) {
	t.Helper()
	if err := os.WriteFile(k.file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	k.clock.Move(2 * time.Second)
}

func acceptedWatch(ctx context.Context, t *testing.T, conn *grpc.ClientConn) v1.WatchService_WatchClient {
	t.Helper()
	stream, err := v1.NewWatchServiceClient(conn).Watch(ctx, &v1.WatchRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if md, err := stream.Header(); err != nil || md == nil {
		t.Fatalf("the watch was refused: %v", err)
	}
	return stream
}

// TestRecheckKey ends a key while a watch, an import and a unary call are open.
func TestRecheckKey(t *testing.T) {
	for event, end := range map[string]func(*testing.T, *keyedServer){
		"last key removed": func(t *testing.T, k *keyedServer) { k.replace(t, "") },
		"line invalid":     func(t *testing.T, k *keyedServer) { k.replace(t, k.line+" rate=fast\n") },
		"role lowered":     func(t *testing.T, k *keyedServer) { k.replace(t, strings.Replace(k.line, " write ", " check ", 1)) },
		"expired":          func(_ *testing.T, k *keyedServer) { k.clock.Move(time.Hour) },
	} {
		t.Run(event, func(t *testing.T) {
			k := startKeyedServer(t, server.RoleWrite)
			client := v1.NewPermissionsServiceClient(k.conn)
			write := func(text string) *v1.WriteRelationshipsRequest {
				return &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.Relationship(t, text)}}}
			}
			late, err := k.conn.NewStream(k.ctx, &grpc.StreamDesc{}, v1.PermissionsService_WriteRelationships_FullMethodName)
			if err != nil {
				t.Fatal(err)
			}
			importing, err := client.ImportBulkRelationships(k.ctx)
			if err == nil {
				err = importing.Send(&v1.ImportBulkRelationshipsRequest{Relationships: []*v1.Relationship{servertest.Relationship(t, "document:imported#viewer@user:eve")}})
			}
			if err != nil {
				t.Fatal(err)
			}
			testenv.Eventually(t, "both calls are authenticated", func() bool {
				return servertest.Series(servertest.Scrape(t, k.Port))[`pemba_key_calls_total{app allowed}`] == 2
			})
			other, first, second := acceptedWatch(k.admin, t, k.conn), acceptedWatch(k.ctx, t, k.conn), acceptedWatch(k.ctx, t, k.conn)
			end(t, k)
			testenv.Eventually(t, "new calls are refused", func() bool {
				_, err := v1.NewSchemaServiceClient(k.conn).ReadSchema(k.ctx, &v1.ReadSchemaRequest{})
				return err != nil
			})
			ended := map[string]error{}
			_, ended["import"] = importing.CloseAndRecv()
			_, ended["first watch"] = first.Recv()
			_, ended["second watch"] = second.Recv()
			if err := late.SendMsg(write("document:late#viewer@user:eve")); err != nil {
				t.Fatal(err)
			}
			ended["write"] = late.RecvMsg(&v1.WriteRelationshipsResponse{})
			for call, err := range ended {
				if status.Code(err) != codes.PermissionDenied {
					t.Errorf("%s: %v", call, err)
				}
			}
			if _, err := client.WriteRelationships(k.admin, write("document:only#viewer@user:ana")); err != nil {
				t.Fatal(err)
			}
			if got, err := other.Recv(); err != nil || got.Updates[0].Relationship.Resource.ObjectId != "only" {
				t.Errorf("the watch of another key got %v, %v", got, err)
			}
		})
	}
}

func TestKeyFileMetrics(t *testing.T) {
	k := startKeyedServer(t, server.RoleCheck)
	for _, step := range []struct {
		text          string
		valid, expiry float64
	}{
		{k.line + " until=1970-01-01", 1, 86400},
		{k.line + " until=soon", 0, 0},
		{k.line, 1, 0},
	} {
		k.replace(t, step.text)
		got := servertest.Series(servertest.Scrape(t, k.Port))
		if valid, expiry := got["pemba_key_file_valid{}"], got["pemba_key_expiry_timestamp_seconds{app}"]; valid != step.valid || expiry != step.expiry {
			t.Errorf("%+v: valid %v, expiry %v", step, valid, expiry)
		}
	}
}

func TestRecheckClientCertificate(t *testing.T) {
	f, a := newFiles(t), newAuthority(t)
	cert, key := a.issue(t, "both ends")
	f.write(t, cert, key)
	if err := os.WriteFile(f.ca, a.pem, 0o600); err != nil {
		t.Fatal(err)
	}
	loaded, err := server.LoadTLS(server.TLSConfig{Cert: f.cert, Key: f.key, ClientCA: f.ca, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	p := servertest.Listen(t, func(c *server.Config) { c.Auth = servertest.MustAuth(t, server.AuthConfig{Certificates: true}) }, grpc.Creds(credentials.NewTLS(loaded.Config)))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	stream := acceptedWatch(ctx, t, p.Dial(t, trusting(t, a, cert, key)))
	if err := os.WriteFile(f.ca, append(newAuthority(t).pem, "# another authority\n"...), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Recv(); status.Code(err) != codes.Unavailable {
		t.Errorf("the watch ended with %v", err)
	}
}

func TestTracesNeedReadRole(t *testing.T) {
	for role, want := range map[server.Role]bool{server.RoleCheck: false, server.RoleRead: true} {
		k := startKeyedServer(t, role)
		client, q := v1.NewPermissionsServiceClient(k.conn), servertest.ViewRequest("plan", "ana")
		byHeader, err := client.CheckPermission(metadata.AppendToOutgoingContext(k.ctx, string(requestmeta.RequestDebugInformation), "1"), q)
		if err != nil {
			t.Fatal(err)
		}
		q.WithTracing = true
		byField, err := client.CheckPermission(k.ctx, q)
		if err != nil {
			t.Fatal(err)
		}
		bulk, err := client.CheckBulkPermissions(k.ctx, &v1.CheckBulkPermissionsRequest{
			WithTracing: true, Items: []*v1.CheckBulkPermissionsRequestItem{{Resource: q.Resource, Permission: q.Permission, Subject: q.Subject}},
		})
		if err != nil {
			t.Fatal(err)
		}
		for i, trace := range []*v1.DebugInformation{byHeader.DebugTrace, byField.DebugTrace, bulk.Pairs[0].GetItem().DebugTrace} {
			if (trace != nil) != want {
				t.Errorf("role %s, request %d: trace %v", role, i, trace)
			}
		}
	}
}
